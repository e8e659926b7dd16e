// How the boxes and blocks of an outline relate: repetition, enclosing regions and the place of the headline.
#ifndef MOCRA_SELECT_LAYOUT_H
#define MOCRA_SELECT_LAYOUT_H

#include <string.h>

#include "select_outline.h"

enum { SELECT_REGIONS = 3, SELECT_CARDS_MIN = 4 };

// For each hint, how specific the nearest box that has it is: 0 without such a box, 2 if the box is the whole
// page, and more the smaller it is. That tells a sidebar from a wrapper named "with-sidebar".
typedef struct select_scope {
    uint8_t strengths[HINT_COUNT];
} select_scope;

// What a short title says about the text under it.
typedef enum select_subject {
    // These three begin an appendix to the page's own text.
    SUBJECT_REVIEWS,
    SUBJECT_COMMENTS,
    SUBJECT_RELATED,
    SUBJECT_DETAILS,
    SUBJECT_NOTICE,
    SUBJECT_COUNT,
} select_subject;

enum { SELECT_APPENDIX_SUBJECTS = SUBJECT_RELATED + 1 };

// "Nearest" means the box itself or else its closest ancestor, and is the document if none qualifies.
typedef struct select_box_layout {
    uint32_t scope;
    // The number of siblings that look the same, including the box. A wrapper passes its number down.
    uint32_t twins;
    // The nearest box of several blocks that has twins, such as a post or a product card.
    uint32_t item;
    // The nearest boxes with at least 3, 15 and 50 % of the page's text.
    uint32_t regions[SELECT_REGIONS];
    // The nearest boxes that have the headline, the core and the lead.
    uint32_t with_headline;
    uint32_t with_core;
    uint32_t with_lead;
    // The size of the prose one level below the box, and half of that two levels below.
    uint32_t near_prose;
    // The number of `outer` steps to the document.
    uint32_t depth;
    // A bit for the subject of each title that begins the box or an ancestor without the headline.
    uint8_t subjects;
} select_box_layout;

typedef struct select_block_layout {
    // The sizes of all earlier blocks.
    uint32_t size_before;
    uint32_t prose_before;
    uint32_t links_before;
    // The first block with the same markup around it, and the first with the same words.
    uint32_t first_alike;
    uint32_t first_copy;
    // Valid in those first blocks: sums over the blocks that refer to them.
    uint32_t alike_count;
    uint32_t alike_size;
    uint32_t alike_link_size;
    uint32_t alike_prose_size;
    uint32_t alike_copies;
    uint32_t alike_first_person_words;
    uint32_t copy_count;
    // The last heading up to this block, or MOCRA_SELECT_NONE.
    uint32_t heading;
    // Likewise the last `h1` or `h2`, and the last heading of an appendix that the headline has not ended.
    uint32_t section;
    uint32_t appendix;
    // If the block is a short title, a bit for each of its subjects.
    uint8_t subjects;
} select_block_layout;

typedef struct select_layout {
    const select_outline *outline;
    select_box_layout *boxes;
    // One more than the outline has, for the sums over all blocks.
    select_block_layout *blocks;
    select_scope *scopes;
    // The block most like the page's title, or MOCRA_SELECT_NONE.
    uint32_t headline;
    // The box with the most prose near it.
    uint32_t core;
    // Likewise, but prose counts less far from the headline, and little in dialogs, comments and the frame.
    uint32_t lead;
    // The size of the prose outside those parts.
    uint32_t open_prose_size;
    // The most prose that blocks with the same markup have.
    uint32_t alike_prose_max;
    // The size of the text outside menus, headers and footers, and of the largest kind of block found there.
    uint32_t free_size;
    uint32_t alike_free_max;
    // The parts of that text in repeated boxes with a link and a price, and with a link and an image or
    // heading.
    uint32_t offers_size;
    uint32_t cards_size;
    // Whether a price, a word of shopping, a date or a filter comes soon after the headline.
    bool has_price;
    bool has_shop_word;
    bool has_date;
    bool has_filter;
    // For each hint, the size of the text in boxes that have it.
    uint32_t hint_sizes[HINT_COUNT];
} select_layout;

// The outline has at least one block. Returns 0, or -ENOMEM with nothing to free.
int mocra_select_layout_init(select_layout *layout, const select_outline *outline);

void mocra_select_layout_free(select_layout *layout);

static inline const uint8_t *select_strengths(const select_layout *layout, uint32_t box) {
    return layout->scopes[layout->boxes[box].scope].strengths;
}

// Eight steps for each doubling: the exponent of a double and the first three bits of its fraction.
static inline uint8_t select_logarithm(uint32_t value) {
    double exact = (double)((int64_t)value + 1);
    uint64_t bits;
    memcpy(&bits, &exact, sizeof bits);
    uint64_t steps = (bits >> 49) - 8 * 1023;
    return steps < UINT8_MAX ? (uint8_t)steps : UINT8_MAX;
}

// A fraction from 0 to 255.
static inline uint8_t select_ratio(float part, float whole) {
    return part <= 0 ? 0 : part >= whole ? UINT8_MAX : (uint8_t)(UINT8_MAX * part / whole);
}

#endif
