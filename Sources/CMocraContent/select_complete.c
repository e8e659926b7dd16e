// Completes a choice of blocks, so that the content reads as a document.
#include "select_choice.h"

enum { COPY_SIZE_MIN = 30, HEADLINE_DISTANCE_MAX = 30 };

// What may interrupt running text without being part of it.
static const uint64_t INSERTS =
    MOCRA_FRAME_TAGS | MOCRA_FRAME_NAMES | MOCRA_HINT(RELATED) | MOCRA_HINT(SUBSCRIBE) | MOCRA_HINT(BYLINE) |
    MOCRA_HINT(AUTHOR) | MOCRA_HINT(SIGNATURE) | MOCRA_HINT(TAGS) | MOCRA_HINT(COMMENT) | MOCRA_HINT(ACTION) |
    MOCRA_HINT(WIDGET) | MOCRA_HINT(FORM) | MOCRA_HINT(CARD) | MOCRA_HINT(CAROUSEL) | MOCRA_HINT(PRODUCT) |
    MOCRA_HINT(REVIEW) | MOCRA_HINT(INVISIBLE) | MOCRA_HINT(HIDDEN) | MOCRA_HINT(ARIA_HIDDEN) |
    MOCRA_HINT(LEGAL) | MOCRA_HINT(HEADER);

static bool has_chosen_share(const select_choice *choice, const select_box *box, float share) {
    return (float)select_chosen_size(choice, box) >= share * (float)box->totals.size;
}

static void find_bodies(select_choice *choice) {
    for (uint32_t index = 1; index < choice->outline->box_count; index++) {
        const select_box *box = &choice->outline->boxes[index];
        select_box_state *state = &choice->states[index], *parent = &choice->states[box->parent];
        if (box->totals.blocks == 0) continue;
        state->is_in_body = (box->totals.blocks > 2 && has_chosen_share(choice, box, 0.85f)) ||
                            (parent->is_in_body && ((box->hints & INSERTS) == 0 || box->is_inline));
        state->is_in_document =
            parent->is_in_document ||
            ((box->hints & MOCRA_HINT(MAIN)) != 0 &&
             select_strengths(choice->layout, index)[HINT_TECHNICAL] != 0 &&
             select_chosen_size(choice, box) > box->totals.prose_size - box->totals.prose_size / 3);
    }
}

static bool is_text_element(uint8_t element) {
    return element == MOCRA_HTML_P || element == MOCRA_HTML_LI || element == MOCRA_HTML_DT ||
           element == MOCRA_HTML_DD || element == MOCRA_HTML_PRE || element == MOCRA_HTML_BLOCKQUOTE ||
           element == MOCRA_HTML_CAPTION || select_is_heading(element);
}

static bool fills_gap(const select_choice *choice, uint32_t index) {
    const select_block *block = &choice->outline->blocks[index];
    const select_box_state *state = &choice->states[block->box];
    const uint8_t *strengths = select_strengths(choice->layout, block->box);
    if (state->is_in_document && !state->is_frame)
        return strengths[HINT_HIDDEN] == 0 && strengths[HINT_INVISIBLE] == 0 && strengths[HINT_ACTION] == 0;
    if (!state->is_in_body) return false;
    uint32_t before = choice->chosen_before[index];
    bool is_inside = before > 0 && before < choice->chosen_before[choice->outline->block_count];
    bool is_text = is_text_element(choice->outline->boxes[block->container].element);
    if (strengths[HINT_CODE] != 0 || strengths[HINT_TECHNICAL] != 0) return is_text || is_inside;
    return is_inside && is_text && choice->probabilities[index] > 0.05f;
}

// Pages repeat text in variants for other screens, in dialogs and in carousels.
static bool is_variant(const select_choice *choice, uint32_t index) {
    static const select_hint variants[] = {HINT_HIDDEN, HINT_ARIA_HIDDEN, HINT_INVISIBLE, HINT_CAROUSEL,
                                           HINT_POPUP,  HINT_DIALOG,      HINT_ACCORDION, HINT_PRODUCT};
    const select_block *block = &choice->outline->blocks[index];
    uint32_t first = choice->layout->blocks[index].first_copy;
    const uint8_t *own = select_strengths(choice->layout, block->box);
    const uint8_t *other = select_strengths(choice->layout, choice->outline->blocks[first].box);
    if (first == index || !choice->chosen[first] || block->text.size < COPY_SIZE_MIN ||
        block->text.size != choice->outline->blocks[first].text.size || own[HINT_CODE] != 0 ||
        choice->states[block->box].is_in_document)
        return false;
    for (size_t at = 0; at < sizeof variants / sizeof *variants; at++)
        if (own[variants[at]] != other[variants[at]]) return true;
    return false;
}

static void measure_structures(select_choice *choice) {
    for (uint32_t index = choice->outline->box_count; index-- > 1;) {
        const select_box *box = &choice->outline->boxes[index];
        select_box_state *state = &choice->states[index], *parent = &choice->states[box->parent];
        uint8_t element = box->element;
        parent->cells += state->cells + (element == MOCRA_HTML_TD || element == MOCRA_HTML_TH);
        parent->items += state->items + (element == MOCRA_HTML_LI);
        parent->has_header_cell |= state->has_header_cell || element == MOCRA_HTML_TH;
        parent->has_table |= state->has_table || element == MOCRA_HTML_TABLE;
    }
}

// A data table or a plain list. Those that lay out a page or its posts have much in each cell or item.
static bool is_unit(const select_box *box, const select_box_state *state) {
    const select_totals *totals = &box->totals;
    if (totals->blocks < 2 || state->has_table) return false;
    if (box->element == MOCRA_HTML_UL || box->element == MOCRA_HTML_OL)
        return totals->blocks <= state->items + state->items / 2;
    if (box->element != MOCRA_HTML_TABLE) return false;
    if (state->has_header_cell) return totals->blocks / 3 <= state->cells;
    return state->cells >= 4 && totals->blocks <= state->cells + state->cells / 4 &&
           totals->size / state->cells < 150;
}

// A list or table without a class name, between two chosen blocks of its parent, is the author's own.
static bool is_embedded(const select_choice *choice, const select_box *box) {
    const select_box *parent = &choice->outline->boxes[box->parent];
    uint32_t previous = box->first_block - 1, next = box->first_block + box->totals.blocks;
    return box->signature == box->element && (box->hints & INSERTS) == 0 &&
           select_box_has(parent, previous) && select_box_has(parent, next) && choice->chosen[previous] &&
           choice->chosen[next];
}

static void complete_structures(select_choice *choice) {
    measure_structures(choice);
    select_sum_chosen(choice);
    uint32_t end = 0;
    for (uint32_t index = 1; index < choice->outline->box_count; index++) {
        const select_box *box = &choice->outline->boxes[index];
        if (!is_unit(box, &choice->states[index]) || box->first_block < end) continue;
        end = box->first_block + box->totals.blocks;
        bool is_chosen = has_chosen_share(choice, box, 0.35f) || is_embedded(choice, box);
        for (uint32_t block = box->first_block; block < end; block++) choice->chosen[block] = is_chosen;
    }
}

// A heading belongs to the text that follows it, and the headline to the page.
static void add_headings(select_choice *choice) {
    const select_outline *outline = choice->outline;
    uint32_t next = MOCRA_SELECT_NONE;
    for (uint32_t index = outline->block_count; index-- > 0;) {
        const select_block *block = &outline->blocks[index];
        const select_box *container = &outline->boxes[block->container];
        if (select_is_heading(container->element) && next != MOCRA_SELECT_NONE &&
            !choice->states[block->box].is_frame &&
            select_strengths(choice->layout, block->box)[HINT_HIDDEN] == 0) {
            bool is_headline = index == choice->layout->headline && next - index < HEADLINE_DISTANCE_MAX &&
                               (block->text.title_words > 0 || outline->title_words == 0);
            choice->chosen[index] |=
                is_headline || (next == index + 1 && select_box_has(&outline->boxes[container->outer], next));
        }
        if (choice->chosen[index]) next = index;
    }
}

void mocra_select_complete(select_choice *choice) {
    select_sum_chosen(choice);
    find_bodies(choice);
    for (uint32_t index = 0; index < choice->outline->block_count; index++)
        choice->chosen[index] =
            (choice->chosen[index] || fills_gap(choice, index)) && !is_variant(choice, index);
    complete_structures(choice);
    add_headings(choice);
}
