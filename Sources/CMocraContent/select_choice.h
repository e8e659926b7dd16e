// The choice of blocks, as the rules refine it. The rules cover what a score on words does not value: whole
// tables, lists and sections, and pages too plain for the model.
#ifndef MOCRA_SELECT_CHOICE_H
#define MOCRA_SELECT_CHOICE_H

#include "select_layout.h"

// Tags and class names of a site's frame.
#define MOCRA_FRAME_TAGS \
    (MOCRA_HINT(NAV) | MOCRA_HINT(FOOTER) | MOCRA_HINT(ASIDE) | MOCRA_HINT(DIALOG) | MOCRA_HINT(CONTROL))
#define MOCRA_FRAME_NAMES                                                                   \
    (MOCRA_HINT(MENU) | MOCRA_HINT(BREADCRUMB) | MOCRA_HINT(BOTTOM) | MOCRA_HINT(SIDEBAR) | \
     MOCRA_HINT(CONSENT) | MOCRA_HINT(POPUP) | MOCRA_HINT(PAGER) | MOCRA_HINT(ADVERT) | MOCRA_HINT(SHARE))

typedef struct select_box_state {
    // In the site's frame: navigation, banner, sidebar or footer.
    bool is_frame;
    bool is_in_main;
    // In a box that is nearly all content, with nothing like an insert on the way down.
    bool is_in_body;
    // In the main landmark of a technical document, whose prose is mostly content.
    bool is_in_document;
    // These describe the descendants.
    bool has_table;
    bool has_header_cell;
    uint32_t cells;
    uint32_t items;
} select_box_state;

typedef struct select_choice {
    const select_layout *layout;
    const select_outline *outline;
    float *probabilities;
    bool *chosen;
    select_box_state *states;
    // By block: the size of the chosen blocks before it, as of the last `select_sum_chosen`.
    uint32_t *chosen_before;
} select_choice;

static inline void select_sum_chosen(select_choice *choice) {
    for (uint32_t block = 0; block < choice->outline->block_count; block++)
        choice->chosen_before[block + 1] =
            choice->chosen_before[block] +
            (choice->chosen[block] ? choice->outline->blocks[block].text.size : 0);
}

static inline uint32_t select_chosen_size(const select_choice *choice, const select_box *box) {
    if (box->totals.blocks == 0) return 0;
    const uint32_t *first = &choice->chosen_before[box->first_block];
    return first[box->totals.blocks] - first[0];
}

// False for MOCRA_SELECT_NONE and other numbers of no block.
static inline bool select_is_chosen(const select_choice *choice, uint32_t block) {
    return block < choice->outline->block_count && choice->chosen[block];
}

// Chooses blocks by their probabilities, which it smooths in place, and marks their nodes in a zeroed `keep`.
// Returns 0 or -ENOMEM.
int mocra_select_choose(const select_layout *layout, float *probabilities, uint8_t *keep);

// Fills gaps in running text, makes tables and lists whole and adds headings.
void mocra_select_complete(select_choice *choice);

// Marks the chosen blocks' nodes, the images among them and their ancestors. Returns 0 or -ENOMEM.
int mocra_select_mark(select_choice *choice, uint8_t *keep);

#endif
