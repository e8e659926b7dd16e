// Completes a choice of blocks, so that the content reads as a document.
#include "select_bytes.h"
#include "select_choice.h"

enum { COPY_SIZE_MIN = 30, LONG_COPY_SIZE_MIN = 60, HEADLINE_DISTANCE_MAX = 30 };
enum { CONTROL_WORDS_MAX = 2 };

// Whether a duplicate is redundant, such as a quotation of an earlier post. Refrains, reference entries and
// notices are not, since they are meaningful in each place.
static bool is_stray_copy(const select_choice *choice, const select_block *copy, const select_block *first) {
    const select_box *boxes = choice->outline->boxes;
    const uint8_t *strengths = select_strengths(choice->layout, copy->box);
    uint32_t outer = boxes[copy->box].outer;
    if (copy->text.size < LONG_COPY_SIZE_MIN || outer == boxes[first->box].outer) return false;
    if (strengths[HINT_TABLE] + strengths[HINT_DEFINITIONS] + strengths[HINT_TECHNICAL] != 0) return false;
    if (strengths[HINT_QUOTE] != 0) return true;
    const select_block_layout *blocks = choice->layout->blocks;
    return blocks[copy - choice->outline->blocks].heading ==
               blocks[first - choice->outline->blocks].heading &&
           boxes[outer].totals.repeated_words > boxes[outer].totals.words * 0.7f;
}

// Pages repeat text in variants for other screens, in dialogs and in carousels.
static bool is_variant(const select_choice *choice, uint32_t index) {
    static const select_hint variants[] = {HINT_HIDDEN, HINT_ARIA_HIDDEN, HINT_INVISIBLE, HINT_CAROUSEL,
                                           HINT_POPUP,  HINT_DIALOG,      HINT_PRODUCT};
    const select_block *block = &choice->outline->blocks[index];
    uint32_t first = choice->layout->blocks[index].first_copy;
    const uint8_t *own = select_strengths(choice->layout, block->box);
    const uint8_t *other = select_strengths(choice->layout, choice->outline->blocks[first].box);
    if (first == index || !choice->chosen[first] || block->text.size < COPY_SIZE_MIN ||
        block->text.size != choice->outline->blocks[first].text.size || own[HINT_CODE] != 0 ||
        block->inline_hints & MOCRA_HINT(CODE) || block->links > 1 || choice->states[block->box].is_data ||
        choice->states[block->box].is_in_notice)
        return false;
    // The same words may well apply to several sections.
    const select_block_layout *blocks = choice->layout->blocks;
    if (blocks[index].heading != blocks[first].heading && own[HINT_HIDDEN] == other[HINT_HIDDEN] &&
        (blocks[blocks[index].heading].first_copy == blocks[index].heading || choice->states[0].has_code))
        return false;
    for (size_t at = 0; at < sizeof variants / sizeof *variants; at++)
        if (own[variants[at]] != other[variants[at]]) return true;
    // Two tabs or answers may have a step in common.
    if (own[HINT_ACCORDION] + other[HINT_ACCORDION] != 0)
        return own[HINT_ACCORDION] == 0 || other[HINT_ACCORDION] == 0;
    return is_stray_copy(choice, block, &choice->outline->blocks[first]);
}

// A bare link that shares a wrapper with a code block, and sends the code to a playground.
static bool is_run_link(const select_outline *outline, uint32_t index) {
    const select_block *block = &outline->blocks[index];
    const select_box *wrapper = &outline->boxes[block->container];
    if (block->link_size != block->text.size || block->host_links != 1 || wrapper->totals.blocks != 2 ||
        wrapper->first_block == index ||
        outline->boxes[outline->blocks[index - 1].container].element != MOCRA_HTML_PRE)
        return false;
    byte_span url = span_of_value(outline->tree, outline->boxes[block->box].node, MOCRA_NAME_HREF);
    return span_contains(url, "//play") && span_contains(url, "code=");
}

// A few words that only operate the page, such as "Run" or "Expand description".
static bool is_control(const select_choice *choice, uint32_t index) {
    const select_block *block = &choice->outline->blocks[index];
    const select_box *container = &choice->outline->boxes[block->container];
    if (block->text.words > CONTROL_WORDS_MAX) return false;
    if (container->element != MOCRA_HTML_SUMMARY) return is_run_link(choice->outline, index);
    // The label of an open section is shown only once the reader has closed it.
    mocra_html_range value;
    uint32_t section = choice->outline->boxes[container->parent].node;
    return (container->hints & MOCRA_HINT(INVISIBLE)) != 0 &&
           mocra_html_tree_attribute(choice->outline->tree, section, "open", strlen("open"), &value);
}

// A table or list that the region cuts through, or that lies beyond it, is kept whole.
static void complete_structures(select_choice *choice) {
    select_sum_chosen(choice);
    uint32_t end = 0;
    for (uint32_t index = 1; index < choice->outline->box_count; index++) {
        const select_box *box = &choice->outline->boxes[index];
        if (!select_is_unit(box, &choice->states[index]) || box->first_block < end) continue;
        end = box->first_block + box->totals.blocks;
        if ((float)select_chosen_size(choice, box) < 0.35f * (float)box->totals.size) continue;
        for (uint32_t block = box->first_block; block < end; block++) choice->chosen[block] = true;
    }
}

// Drops a heading if nothing under it is chosen. A linked heading is content in itself.
static void drop_bare_headings(select_choice *choice) {
    const select_outline *outline = choice->outline;
    bool has_text = false;
    // Whether nothing is chosen up to the next heading, and the tag of the next chosen heading.
    bool is_empty = true;
    uint8_t next = MOCRA_HTML_H1;
    for (uint32_t index = outline->block_count; index-- > 0;) {
        const select_block *block = &outline->blocks[index];
        if (choice->layout->blocks[index].heading != index) {
            has_text = true;
            is_empty &= !choice->chosen[index];
            continue;
        }
        uint8_t element = outline->boxes[block->container].element;
        if (is_empty && next <= element && has_text && block->link_size == 0 &&
            index != choice->layout->headline)
            choice->chosen[index] = false;
        if (choice->chosen[index]) next = element;
        has_text = false;
        is_empty = true;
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
            !choice->states[block->box].is_frame && !choice->states[block->box].is_concealed) {
            bool is_headline = index == choice->layout->headline && next - index < HEADLINE_DISTANCE_MAX &&
                               (block->text.title_words > 0 || outline->title_words == 0);
            choice->chosen[index] |=
                is_headline || (next == index + 1 && select_box_has(&outline->boxes[container->outer], next));
        }
        // Some pages set their title in a plain element.
        if (index == choice->layout->headline && next == index + 1 && block->link_size == 0 &&
            block->text.words == outline->title_words && !choice->states[block->box].is_frame &&
            !choice->states[block->box].is_concealed)
            choice->chosen[index] = true;
        if (choice->chosen[index]) next = index;
    }
}

void mocra_select_complete(select_choice *choice) {
    add_headings(choice);
    if (!choice->is_precise) mocra_select_keep_sections(choice);
    for (uint32_t index = 0; index < choice->outline->block_count; index++)
        choice->chosen[index] =
            choice->chosen[index] && !is_variant(choice, index) && !is_control(choice, index);
    complete_structures(choice);
    drop_bare_headings(choice);
}
