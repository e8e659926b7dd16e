// Completes a choice of blocks, so that the content reads as a document.
#include "select_bytes.h"
#include "select_choice.h"

enum { COPY_SIZE_MIN = 30, LONG_COPY_SIZE_MIN = 60, HEADLINE_DISTANCE_MAX = 30, TITLE_BLOCKS_MAX = 8 };
enum { CONTROL_WORDS_MAX = 2 };

// A quotation of an earlier post, or a paragraph of a box that only repeats. A refrain stands beside its
// original, and the entries of a reference and notices mean something in each place.
static bool is_stray_copy(const select_choice *choice, const select_block *copy, const select_block *first) {
    const select_box *boxes = choice->outline->boxes;
    const uint8_t *strengths = select_strengths(choice->layout, copy->box);
    uint32_t outer = boxes[copy->box].outer;
    if (copy->text.size < LONG_COPY_SIZE_MIN || outer == boxes[first->box].outer) return false;
    if (strengths[HINT_TABLE] + strengths[HINT_DEFINITIONS] + strengths[HINT_TECHNICAL] != 0) return false;
    if (mocra_select_is_notice(choice, copy->container) || mocra_select_is_notice(choice, outer))
        return false;
    return strengths[HINT_QUOTE] != 0 ||
           boxes[outer].totals.repeated_words > boxes[outer].totals.words * 0.7f;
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
    // In a body, a notice may well apply to several sections.
    const select_block_layout *blocks = choice->layout->blocks;
    if (choice->states[block->box].is_in_body && blocks[index].heading != blocks[first].heading &&
        blocks[blocks[index].heading].first_copy == blocks[index].heading &&
        own[HINT_HIDDEN] == other[HINT_HIDDEN])
        return false;
    for (size_t at = 0; at < sizeof variants / sizeof *variants; at++)
        if (own[variants[at]] != other[variants[at]]) return true;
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
    byte_span url = span_of_attribute(outline->tree, outline->boxes[block->box].node, "href");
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

// A list or table without a class name, between two chosen blocks of its parent, is the author's own.
static bool is_embedded(const select_choice *choice, const select_box *box) {
    const select_box *parent = &choice->outline->boxes[box->parent];
    uint32_t previous = box->first_block - 1, next = box->first_block + box->totals.blocks;
    return box->signature == box->element && select_box_has(parent, previous) &&
           select_box_has(parent, next) && choice->chosen[previous] && choice->chosen[next];
}

static void complete_structures(select_choice *choice) {
    select_sum_chosen(choice);
    uint32_t end = 0;
    for (uint32_t index = 1; index < choice->outline->box_count; index++) {
        const select_box *box = &choice->outline->boxes[index];
        if (!select_is_unit(box, &choice->states[index]) || box->first_block < end) continue;
        end = box->first_block + box->totals.blocks;
        bool is_chosen = (float)select_chosen_size(choice, box) >= 0.35f * (float)box->totals.size ||
                         is_embedded(choice, box);
        for (uint32_t block = box->first_block; block < end; block++) choice->chosen[block] = is_chosen;
    }
}

// The largest box around a headline that ends before the main landmark begins, or 0.
static uint32_t find_introduction(const select_choice *choice, uint32_t headline) {
    const select_box *boxes = choice->outline->boxes;
    uint32_t count = choice->outline->block_count, landmark = boxes[headline].first_block;
    while (landmark < count && !choice->states[choice->outline->blocks[landmark].box].is_in_main) landmark++;
    if (landmark == count || select_box_has(&boxes[headline], landmark)) return 0;
    uint32_t index = headline;
    while (!select_box_has(&boxes[boxes[index].parent], landmark)) index = boxes[index].parent;
    return index;
}

static bool is_rendered(const mocra_html_tree *tree) {
    static const char name[] = "data-mocra-dom";
    mocra_html_range value;
    uint32_t root = tree->nodes[0].last_child;
    return root != 0 && !tree->nodes[root].is_text &&
           mocra_html_tree_attribute(tree, root, name, sizeof name - 1, &value);
}

// Some applications begin their main landmark after the headline and its description, as Swagger UI does. In
// other pages, that place more often has the site's own header. A manual puts its summary into the title's
// box.
static void add_introduction(select_choice *choice) {
    const select_outline *outline = choice->outline;
    if (choice->layout->headline == MOCRA_SELECT_NONE) return;
    uint32_t headline = outline->blocks[choice->layout->headline].container;
    const select_box *heading = &outline->boxes[headline];
    // A headline that is a link names the site.
    if (heading->element != MOCRA_HTML_H1 || heading->totals.link_size > 0) return;
    uint32_t index = is_rendered(outline->tree) ? find_introduction(choice, headline) : 0;
    if (index == 0 && outline->is_manual && outline->boxes[heading->outer].totals.blocks <= TITLE_BLOCKS_MAX)
        index = heading->outer;
    if (index == 0 || choice->states[headline].is_frame) return;
    uint32_t block = heading->first_block + heading->totals.blocks;
    for (; select_box_has(&outline->boxes[index], block); block++) {
        const select_box_state *state = &choice->states[outline->blocks[block].box];
        choice->chosen[block] |= state->text_size > 0 && !state->is_frame && !state->is_concealed;
    }
}

// Outside a body, a heading with only links under it goes if they do. A linked heading is itself an entry.
static void drop_link_headings(select_choice *choice) {
    const select_outline *outline = choice->outline;
    uint32_t size = 0, link_size = 0;
    // Whether nothing is chosen up to the next heading, and the tag of the next chosen heading.
    bool is_empty = true;
    uint8_t next = MOCRA_HTML_H1;
    for (uint32_t index = outline->block_count; index-- > 0;) {
        const select_block *block = &outline->blocks[index];
        if (choice->layout->blocks[index].heading != index) {
            size += block->text.size;
            link_size += block->link_size;
            is_empty &= !choice->chosen[index];
            continue;
        }
        const select_box_state *state = &choice->states[block->box];
        uint8_t element = outline->boxes[block->container].element;
        bool is_own = state->is_in_body || state->is_in_document || index == choice->layout->headline;
        if (is_empty && next <= element && link_size > size - size / 5 && block->link_size == 0 && !is_own)
            choice->chosen[index] = false;
        if (choice->chosen[index]) next = element;
        size = link_size = 0;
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
    add_introduction(choice);
    for (uint32_t index = 0; index < choice->outline->block_count; index++)
        choice->chosen[index] =
            choice->chosen[index] && !is_variant(choice, index) && !is_control(choice, index);
    complete_structures(choice);
    drop_link_headings(choice);
    add_headings(choice);
}
