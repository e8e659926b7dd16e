// The choice of blocks. The model's choice locates the content, and rules on the page's structure then decide
// what belongs to it.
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
    // The hints of the box and of its ancestors, up to those that enclose the content.
    uint64_t names;
    // In the site's frame: navigation, banner, sidebar or footer.
    bool is_frame;
    // In such a part that stands directly in the page, and not in any part of its content.
    bool is_page_frame;
    bool is_in_main;
    // In the main landmark, an article or a section.
    bool is_in_section;
    // In a note, a warning or the like.
    bool is_in_notice;
    // An aside or footer with an article's or section's own notes; and whether the box is inside one.
    bool is_remark;
    bool is_in_remark;
    // In a part that interrupts the content, such as a row of links, a button or a landmark.
    bool is_insert;
    // In a part that has both boilerplate and unlinked text. That text stays if the region reaches it.
    bool is_mixed;
    // In an insert that is only a piece of an element that microdata names as content.
    bool interrupts_declared;
    // In another page's product, or in a copy for search engines.
    bool ignores_microdata;
    // In the readers' comments or reviews.
    bool is_in_comments;
    // In the comments or the teasers that follow an article, which are never content.
    bool is_under_article;
    // Whether it is the post of a forum or a comment.
    bool is_post;
    // The last post among its children, or 0.
    uint32_t child_post;
    // The nearest post that does not enclose the content, or 0.
    uint32_t post;
    // The nearest post or box with the posts' class, such as an opening post that stands apart, or 0.
    uint32_t entry;
    // The box around it that holds what a post's author wrote, or 0.
    uint32_t message;
    // A code block or a table of data, or a part of one.
    bool is_data;
    // A question or tab name, or the collapsed part that it opens.
    bool is_disclosure;
    bool is_in_disclosure_control;
    // The text of a checklist's line, which is marked up as the label of its checkbox.
    bool is_checklist_label;
    // In a list of several unlinked lines, such as ingredients, features or labelled facts.
    bool is_in_plain_list;
    // A row of tab names.
    bool has_tabs;
    // In a hidden box that no such control opens.
    bool is_concealed;
    // Its blocks were dropped as a closed dialog or a hidden copy.
    bool is_unseen;
    // These describe the descendants. The sizes are of unlinked running text, code and tables, and plain
    // lists.
    uint32_t text_size;
    uint32_t data_size;
    uint32_t plain_list_size;
    // The size of the links to documents.
    uint32_t document_size;
    // Images that equal the one before or after them.
    uint32_t icons;
    uint32_t sentences;
    // The size of the statements outside buttons and labels.
    uint32_t statement_size;
    // Blocks with unlinked words that are no heading and stand outside buttons and labels.
    uint32_t free_blocks;
    // Those of them that are paragraphs, list items or statements, and not mostly links.
    uint32_t paragraphs;
    // The free blocks that speak of signing up, signing in, commenting or legal terms.
    uint32_t invitations;
    // Blocks whose text is all in links.
    uint32_t link_blocks;
    uint32_t rows;
    uint32_t cells;
    uint32_t items;
    // Fields for an email address, a password or a message.
    uint32_t fields;
    // Those, and all other fields for text.
    uint32_t text_fields;
    uint32_t checkboxes;
    bool has_code;
    bool has_table;
    bool has_header_cell;
} select_box_state;

typedef struct select_choice {
    const select_layout *layout;
    const select_outline *outline;
    // Leaves out the rules that keep doubtful blocks.
    bool is_precise;
    float *probabilities;
    bool *chosen;
    select_box_state *states;
    // By block: the size of the chosen blocks before it, as of the last `select_sum_chosen`.
    uint32_t *chosen_before;
    // The blocks of the region, which is empty until it has been found.
    uint32_t region_start;
    uint32_t region_end;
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

static inline bool select_is_in_region(const select_choice *choice, uint32_t block) {
    return block >= choice->region_start && block < choice->region_end;
}

// Links and next to nothing else.
static inline bool select_is_linked(const select_block *block) {
    return block->link_size >= block->text.size - block->text.size / 4;
}

static inline bool select_is_insert(const select_choice *choice, uint32_t index) {
    const select_box_state *state = &choice->states[choice->outline->blocks[index].box];
    return state->is_insert || (state->is_mixed && !select_is_in_region(choice, index));
}

// Whether a block is a heading.
static inline bool select_is_title(const select_choice *choice, uint32_t block) {
    return choice->layout->blocks[block].heading == block;
}

// Prose, or a shorter text that ends as a sentence does.
static inline bool select_is_sentence(const select_block *block) {
    const select_text *text = &block->text;
    bool is_closed = (text->last == '.' && !text->ends_in_ellipsis) || text->last == '!' || text->last == '?';
    return select_is_prose(block) || (is_closed && block->link_size < text->size);
}

// A sentence, or a few unlinked words that are not a label. Copyright lines are excluded.
static inline bool select_is_statement(const select_block *block) {
    const select_text *text = &block->text;
    if (text->topics[TOPIC_LEGAL] > 1 || block->link_size > text->size / 2) return false;
    return select_is_sentence(block) || (text->words >= 3 && block->link_size == 0 && text->last != ':');
}

// Whether a box is a data table or a plain list. Layout tables and lists have far more in each cell or item.
static inline bool select_is_unit(const select_box *box, const select_box_state *state) {
    const select_totals *totals = &box->totals;
    if (totals->blocks < 2 || state->has_table) return false;
    if (box->element == MOCRA_HTML_UL || box->element == MOCRA_HTML_OL)
        return totals->blocks <= state->items + state->items / 2;
    if (box->element != MOCRA_HTML_TABLE) return false;
    if (state->has_header_cell) return totals->blocks / 3 <= state->cells;
    return state->cells >= 4 && totals->blocks <= state->cells + state->cells / 4 &&
           totals->size / state->cells < 150;
}

// These two fill in the states: what describes a box's descendants, and then the disclosures.
void mocra_select_measure(select_choice *choice);
void mocra_select_find_disclosures(select_choice *choice);

// Whether a box holds mostly running text, code or tables, and nothing that marks a widget or teaser.
bool mocra_select_is_authored(const select_choice *choice, uint32_t box);

// Adds the price and the specifications to a product's description.
void mocra_select_complete_product(select_choice *choice);

// Marks the posts and their messages in the states.
void mocra_select_find_posts(select_choice *choice);

static inline void select_set_under_article(select_box_state *state) {
    state->is_under_article = state->is_frame = state->is_page_frame = true;
}

// The first two set `is_under_article`, and the third leaves the blocks of those boxes out.
void mocra_select_find_comments(select_choice *choice);
void mocra_select_find_teasers(select_choice *choice);
void mocra_select_drop_under_article(select_choice *choice);

// Whether the page declares an article, or has a box that is marked up as one from the headline up to `end`.
bool mocra_select_has_article(const select_choice *choice, uint32_t end);

// Adds the signed notes that follow a ticket.
void mocra_select_keep_notes(select_choice *choice);

// Leaves out closed dialogs, and hidden copies of chosen text. Returns 0 or -ENOMEM.
int mocra_select_drop_unseen(select_choice *choice);

// Adds the answers to a ticket or a thread, even if the model has chosen none of them.
void mocra_select_keep_discussion(select_choice *choice);

// Adds the remaining messages of a discussion, and its opening post.
void mocra_select_keep_messages(select_choice *choice);

// Sets `is_insert` and `is_mixed` in the states. `bulk` is the box that has the bulk of the chosen text.
void mocra_select_find_inserts(select_choice *choice, uint32_t bulk);

// Finds the region that spans the chosen blocks, and chooses all of it but its inserts. A precise choice
// adds only its code and tables.
void mocra_select_keep_region(select_choice *choice);

// Adds the text under each chosen heading or term, without its inserts.
void mocra_select_keep_sections(select_choice *choice);

// Adds the notes that the chosen text refers to, and reveals them in `keep`. Returns 0 or -ENOMEM.
int mocra_select_add_footnotes(select_choice *choice, uint8_t *keep);

// Adds the visible text that the page's JSON-LD or microdata names as content. Returns 0 or -ENOMEM.
int mocra_select_keep_declared(select_choice *choice);

// Returns `size` if leaving out that much deserves a warning, and otherwise 0. `has_data` says whether code
// or a table is among it.
int mocra_select_reported_size(uint64_t size, uint64_t kept, bool has_data);

// The reported size of the text that was left out although it may be content, or -ENOMEM.
int mocra_select_count_left_out(const select_choice *choice);

// Chooses blocks by their probabilities, which it smooths in place, and marks their nodes in a zeroed `keep`.
// Returns as `mocra_content_select` does.
int mocra_select_choose(const select_layout *layout, float *probabilities, bool is_precise, uint8_t *keep);

// Adds headings and their text, drops copies, and makes tables and lists whole.
void mocra_select_complete(select_choice *choice);

// Marks the chosen blocks' nodes, the images among them and their ancestors. Returns 0 or -ENOMEM.
int mocra_select_mark(select_choice *choice, uint8_t *keep);

#endif
