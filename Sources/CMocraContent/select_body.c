// Finds the body of a page, and keeps what is in it. Class names and wording lead the model to the body.
// Inside it they drop only what also has the shape of an insert, such as a row of links or a form.
#include "select_bytes.h"
#include "select_choice.h"

enum { CONTROL_SIZE_MAX = 40, EDGE_BLOCKS_MAX = 8, STORY_TITLE_WORDS_MIN = 4, STORY_BLOCKS_MAX = 64 };

// The end of a URL, which has its file's extension.
enum { EXTENSION_BYTES_MAX = 6 };

// A tag is read again for each of its blocks.
enum { NOTICE_TAG_BYTES_MAX = 512 };

// Elements that interrupt running text without being part of it.
static const uint64_t INSERT_TAGS = MOCRA_FRAME_TAGS | MOCRA_HINT(FORM) | MOCRA_HINT(HIDDEN) |
                                    MOCRA_HINT(ARIA_HIDDEN) | MOCRA_HINT(NOSCRIPT) | MOCRA_HINT(HEADER);

// Class names that such inserts often have.
static const uint64_t INSERT_NAMES =
    MOCRA_FRAME_NAMES | MOCRA_HINT(RELATED) | MOCRA_HINT(SUBSCRIBE) | MOCRA_HINT(BYLINE) |
    MOCRA_HINT(AUTHOR) | MOCRA_HINT(SIGNATURE) | MOCRA_HINT(TAGS) | MOCRA_HINT(COMMENT) | MOCRA_HINT(ACTION) |
    MOCRA_HINT(WIDGET) | MOCRA_HINT(CARD) | MOCRA_HINT(CAROUSEL) | MOCRA_HINT(PRODUCT) | MOCRA_HINT(REVIEW) |
    MOCRA_HINT(INVISIBLE) | MOCRA_HINT(LEGAL);

static bool is_text_element(uint8_t element) {
    return element == MOCRA_HTML_P || element == MOCRA_HTML_LI || element == MOCRA_HTML_DT ||
           element == MOCRA_HTML_DD || element == MOCRA_HTML_PRE || element == MOCRA_HTML_BLOCKQUOTE ||
           element == MOCRA_HTML_CAPTION || element == MOCRA_HTML_TD || element == MOCRA_HTML_TH ||
           element == MOCRA_HTML_UL || element == MOCRA_HTML_SUMMARY || select_is_heading(element);
}

void mocra_select_measure(select_choice *choice) {
    const select_outline *outline = choice->outline;
    for (uint32_t index = 0; index < outline->block_count; index++) {
        const select_block *block = &outline->blocks[index];
        if (is_text_element(outline->boxes[block->container].element) || select_is_prose(block))
            choice->states[block->box].text_size += block->text.size - block->link_size;
    }
    for (uint32_t index = outline->box_count; index-- > 1;) {
        const select_box *box = &outline->boxes[index];
        select_box_state *state = &choice->states[index], *parent = &choice->states[box->parent];
        uint8_t element = box->element;
        if (element == MOCRA_HTML_PRE || (element == MOCRA_HTML_TABLE && select_is_unit(box, state)))
            state->data_size = box->totals.size;
        parent->text_size += state->text_size;
        parent->data_size += state->data_size;
        parent->cells += state->cells + (element == MOCRA_HTML_TD || element == MOCRA_HTML_TH);
        parent->items += state->items + (element == MOCRA_HTML_LI);
        parent->has_header_cell |= state->has_header_cell || element == MOCRA_HTML_TH;
        parent->has_table |= state->has_table || element == MOCRA_HTML_TABLE;
    }
}

// Sums up the paragraphs that stand directly in each box, or in wrappers of their own.
static void measure_flows(select_choice *choice) {
    const select_outline *outline = choice->outline;
    for (uint32_t index = 0; index < outline->block_count; index++) {
        const select_block *block = &outline->blocks[index];
        const select_box *box = &outline->boxes[block->box];
        if (!select_is_prose(block) || outline->boxes[block->container].element != MOCRA_HTML_P) continue;
        select_box_state *state = &choice->states[box->totals.blocks > 1 ? block->box : box->outer];
        state->paragraphs++;
        state->chosen_paragraphs += choice->chosen[index];
    }
}

static bool has_chosen_share(const select_choice *choice, const select_box *box, float share) {
    return (float)select_chosen_size(choice, box) >= share * (float)box->totals.size;
}

// One of the like sections of a technical text. The model doubts some for their wording or repetition.
static bool is_section(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_block_layout *first = &choice->layout->blocks[box->first_block];
    return (box->inner_hints & MOCRA_HINT(CODE)) != 0 && choice->layout->boxes[index].twins > 1 &&
           box->totals.blocks > 2 && first->heading == box->first_block && first->subjects == 0 &&
           !choice->states[index].is_frame && !choice->states[index].is_concealed &&
           mocra_select_is_authored(choice, index) &&
           has_chosen_share(choice, &choice->outline->boxes[box->outer], 0.5f);
}

static bool is_body(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_box_state *state = &choice->states[index];
    if (box->totals.blocks > 2 && has_chosen_share(choice, box, 0.85f)) return true;
    if (is_section(choice, index)) return true;
    if (state->is_frame || state->paragraphs == 0) return false;
    bool is_landmark = (box->hints & (MOCRA_HINT(MAIN) | MOCRA_HINT(ARTICLE))) != 0;
    bool has_headline = select_box_has(box, choice->layout->headline);
    if (is_landmark && has_headline && (state->paragraphs > 1 || has_chosen_share(choice, box, 0.6f)))
        return true;
    return 2 * state->chosen_paragraphs > state->paragraphs && (state->paragraphs > 1 || has_headline) &&
           select_chosen_size(choice, box) >= (box->totals.size - state->data_size) / 3;
}

// Whether chosen text of an ancestor comes both before and after the box.
static bool is_amid_text(const select_choice *choice, const select_box *box, uint32_t ancestor) {
    const select_box *outer = &choice->outline->boxes[ancestor];
    const uint32_t *before = choice->chosen_before;
    return before[outer->first_block] < before[box->first_block] &&
           before[box->first_block + box->totals.blocks] < before[outer->first_block + outer->totals.blocks];
}

bool mocra_select_is_authored(const select_choice *choice, uint32_t index) {
    const select_totals *totals = &choice->outline->boxes[index].totals;
    const select_box_state *state = &choice->states[index];
    if (state->data_size > totals->size / 2) return true;
    return state->text_size > totals->size / 2 && totals->controls + totals->teasers == 0;
}

bool mocra_select_is_notice(const select_choice *choice, uint32_t index) {
    static const char *const words[] = {"admonition", "alert",      "attention", "callout", "caution",
                                        "danger",     "deprecated", "important", "note",    "stab",
                                        "stability",  "tip",        "warning"};
    const select_box *box = &choice->outline->boxes[index];
    mocra_html_range attributes = choice->outline->tree->nodes[box->node].attributes;
    if (box->totals.controls > 1 || attributes.end - attributes.start > NOTICE_TAG_BYTES_MAX) return false;
    byte_span classes = span_of_attribute(choice->outline->tree, box->node, "class");
    for (size_t start = 0, end = 0; start < classes.length; start = ++end) {
        while (end < classes.length && classes.data[end] >= 'A' && classes.data[end] != '_') end++;
        for (size_t word = 0; word < sizeof words / sizeof *words; word++)
            if (span_is((byte_span){classes.data + start, end - start}, words[word])) return true;
    }
    return span_is(span_of_attribute(choice->outline->tree, box->node, "role"), "note");
}

// Whether the box offers a download, and so lists no other stories.
static bool links_to_file(const select_outline *outline, uint32_t index) {
    static const char *const extensions[] = {".csv", ".doc", ".epub", ".gz", ".od",
                                             ".pdf", ".ppt", ".xls",  ".zip"};
    const select_box *box = &outline->boxes[index];
    for (uint32_t at = box->first_block; at < box->first_block + box->totals.blocks; at++) {
        byte_span url =
            span_of_attribute(outline->tree, outline->boxes[outline->blocks[at].box].node, "href");
        if (url.length > EXTENSION_BYTES_MAX)
            url = (byte_span){url.data + url.length - EXTENSION_BYTES_MAX, EXTENSION_BYTES_MAX};
        for (size_t i = 0; i < sizeof extensions / sizeof *extensions; i++)
            if (span_contains(url, extensions[i])) return true;
    }
    return false;
}

// A site puts boxes of its own into an article: a form with its invitation, and at either end a biography or
// the titles of other stories. The model has rejected all of such a box.
static bool is_promotion(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_totals *totals = &box->totals;
    const select_box_state *state = &choice->states[index];
    if (totals->blocks < 2 || box->signature == box->element || select_chosen_size(choice, box) > 0 ||
        state->is_in_document || state->data_size > 0 || state->has_tabs ||
        select_strengths(choice->layout, index)[HINT_TECHNICAL] != 0 || mocra_select_is_notice(choice, index))
        return false;
    if (box->inner_hints & MOCRA_HINT(FORM)) return state->items == 0;
    uint32_t body = choice->states[box->parent].body;
    if (is_amid_text(choice, box, body) ||
        totals->size > select_chosen_size(choice, &choice->outline->boxes[body]) / 2)
        return false;
    if (totals->link_size > totals->size / 2)
        return totals->words >= STORY_TITLE_WORDS_MIN * totals->links && totals->blocks <= STORY_BLOCKS_MAX &&
               !links_to_file(choice->outline, index);
    if (totals->controls > 0 && (box->inner_hints & (MOCRA_HINT(SHARE) | MOCRA_HINT(SUBSCRIBE)))) return true;
    // A biography links to a profile or has a portrait, whereas the steps of a how-to may have any name.
    bool is_biography = totals->links + totals->controls > 0 && (box->inner_hints & MOCRA_HINT(AUTHOR)) != 0;
    return is_biography && (totals->headings == 0 || totals->images > 0);
}

static bool is_insert(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_totals *totals = &box->totals;
    const select_box_state *state = &choice->states[index];
    uint8_t parent = choice->outline->boxes[box->parent].element;
    if (box->is_inline && totals->blocks == 1 && !(box->hints & MOCRA_HINT(HIDDEN))) return false;
    uint64_t tags = box->hints & INSERT_TAGS;
    // This is the source of a quotation.
    if (parent == MOCRA_HTML_BLOCKQUOTE || parent == MOCRA_HTML_FIGURE) tags &= ~MOCRA_HINT(FOOTER);
    if (state->has_tabs && totals->prose_size == 0) return (tags & MOCRA_HINT(HIDDEN)) != 0;
    if (tags == MOCRA_HINT(ASIDE) && (state->data_size > 0 || mocra_select_is_notice(choice, index)))
        return false;
    if (tags != 0) return !state->is_disclosure;
    // A table of links to other pages starts or ends each page of some manuals.
    bool is_at_edge =
        box->first_block == 0 || box->first_block + totals->blocks == choice->outline->block_count;
    if (state->is_frame && is_at_edge && totals->links > 1 && totals->blocks <= EDGE_BLOCKS_MAX) return true;
    if (box->element == MOCRA_HTML_LI || state->data_size > totals->size / 2) return false;
    bool is_list = state->items > 0 && totals->blocks <= state->items + 1 && totals->images == 0;
    if (is_list && (state->text_size > totals->size / 2 || is_amid_text(choice, box, box->outer)) &&
        totals->words > 2 * totals->blocks)
        return false;
    if (is_promotion(choice, index)) return true;
    if ((box->hints & INSERT_NAMES) == 0) return totals->teasers > 1 && totals->images > 1;
    // Posts, teasers and biographies come with dates or pictures.
    return !mocra_select_is_authored(choice, index) ||
           (totals->dates + totals->images > 0 && !is_list && !is_amid_text(choice, box, box->outer));
}

// Tabs that work without scripts are the labels of radio buttons.
static bool is_tab(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const mocra_html_tree *tree = choice->outline->tree;
    if ((box->hints & MOCRA_HINT(CONTROL)) == 0) return false;
    if (span_is(span_of_attribute(tree, box->node, "role"), "tab")) return true;
    return select_strengths(choice->layout, index)[HINT_FORM] == 0 &&
           span_of_attribute(tree, box->node, "for").length > 0;
}

// A control that opens or names a part of the content, and a part that it opens.
static bool is_disclosure(const select_choice *choice, uint32_t index) {
    const select_outline *outline = choice->outline;
    const select_box *box = &outline->boxes[index];
    const mocra_html_tree *tree = outline->tree;
    if ((box->hints & (MOCRA_HINT(CONTROL) | MOCRA_HINT(HIDDEN) | MOCRA_HINT(ARIA_HIDDEN))) == 0)
        return false;
    if (box->hints & (MOCRA_FRAME_TAGS & ~MOCRA_HINT(CONTROL))) return false;
    byte_span role = span_of_attribute(tree, box->node, "role");
    const uint8_t *strengths = select_strengths(choice->layout, index);
    if (box->hints & MOCRA_HINT(CONTROL)) {
        if (box->hints & MOCRA_HINT(HIDDEN)) return false;
        bool expands = span_of_attribute(tree, box->node, "aria-expanded").length > 0 &&
                       span_of_attribute(tree, box->node, "aria-haspopup").length == 0 &&
                       box->totals.words > 2;
        return expands || is_tab(choice, index) || strengths[HINT_HEADING] != 0 ||
               choice->states[index].text_size > 0 || box->totals.size > CONTROL_SIZE_MAX;
    }
    if (span_is(role, "region") || span_is(span_of_attribute(tree, box->node, "hidden"), "until-found"))
        return true;
    if (box->first_block == 0 || box->is_inline) return false;
    // Otherwise it follows its question.
    const select_block *previous = &outline->blocks[box->first_block - 1];
    return select_box_has(&outline->boxes[box->outer], box->first_block - 1) &&
           (choice->states[previous->box].is_in_disclosure_control || previous->text.last == '?' ||
            outline->boxes[previous->container].element == MOCRA_HTML_DT ||
            (strengths[HINT_ACCORDION] != 0 && box->totals.controls == 0));
}

void mocra_select_find_disclosures(select_choice *choice) {
    for (uint32_t index = 1; index < choice->outline->box_count; index++) {
        const select_box *box = &choice->outline->boxes[index];
        select_box_state *state = &choice->states[index], *parent = &choice->states[box->parent];
        if (is_tab(choice, index)) {
            const select_box *row = &choice->outline->boxes[box->parent];
            parent->has_tabs = true;
            if (row->element == MOCRA_HTML_LI) choice->states[row->parent].has_tabs = true;
        }
        if (box->totals.blocks == 0) continue;
        state->is_disclosure = is_disclosure(choice, index);
        state->is_in_disclosure_control =
            parent->is_in_disclosure_control || (state->is_disclosure && box->hints & MOCRA_HINT(CONTROL));
        state->is_concealed =
            parent->is_concealed || (box->hints & MOCRA_HINT(HIDDEN) && !state->is_disclosure);
    }
}

// Without a main landmark, a manual's main part is the largest box around its core that has no navigation.
static uint32_t find_manual(select_choice *choice) {
    const select_outline *outline = choice->outline;
    if (!outline->is_manual || choice->layout->hint_sizes[HINT_MAIN] > 0) return MOCRA_SELECT_NONE;
    for (uint32_t index = outline->box_count; index-- > 1;) {
        const select_box *box = &outline->boxes[index];
        const select_box_state *state = &choice->states[index];
        choice->states[box->parent].has_frame |=
            state->has_frame || (state->is_frame && box->totals.links > 1 && !box->is_inline);
    }
    uint32_t box = choice->layout->core;
    while (box != 0 && !choice->states[outline->boxes[box].parent].has_frame &&
           outline->boxes[outline->boxes[box].parent].element != MOCRA_HTML_BODY)
        box = outline->boxes[box].parent;
    return box;
}

static bool is_document(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    if ((box->hints & MOCRA_HINT(MAIN)) == 0) return false;
    return choice->outline->is_manual ||
           (select_strengths(choice->layout, index)[HINT_TECHNICAL] != 0 &&
            select_chosen_size(choice, box) > box->totals.prose_size - box->totals.prose_size / 3);
}

static void find_bodies(select_choice *choice) {
    uint32_t manual = find_manual(choice);
    for (uint32_t index = 1; index < choice->outline->box_count; index++) {
        const select_box *box = &choice->outline->boxes[index];
        select_box_state *state = &choice->states[index], *parent = &choice->states[box->parent];
        if (box->totals.blocks == 0) continue;
        state->is_in_document = parent->is_in_document || index == manual || is_document(choice, index);
        state->is_in_body = is_body(choice, index) || (parent->is_in_body && !is_insert(choice, index));
        // A manual sets remarks beside its text.
        if (parent->is_in_document && box->hints & MOCRA_HINT(ASIDE) && box->totals.prose_size > 0 &&
            parent->paragraphs > 0)
            state->is_in_body = true;
        state->body = parent->is_in_body ? parent->body : index;
    }
}

static bool belongs_to_body(const select_choice *choice, uint32_t index) {
    const select_block *block = &choice->outline->blocks[index];
    const select_box_state *state = &choice->states[block->box];
    const uint8_t *strengths = select_strengths(choice->layout, block->box);
    if (state->is_in_document && !state->is_frame && !state->is_concealed && strengths[HINT_INVISIBLE] == 0 &&
        strengths[HINT_ACTION] == 0)
        return true;
    if (!state->is_in_body) return false;
    uint32_t before = choice->chosen_before[index];
    bool is_inside = before > 0 && before < choice->chosen_before[choice->outline->block_count];
    if (strengths[HINT_CONTROL] != 0) return state->is_in_disclosure_control;
    if (is_text_element(choice->outline->boxes[block->container].element) || strengths[HINT_QUOTE] != 0 ||
        state->has_tabs)
        return true;
    if (mocra_select_is_notice(choice, block->container)) return true;
    if (index > 0 && choice->layout->blocks[index].heading == index - 1 &&
        index - 1 != choice->layout->headline && block->link_size == 0)
        return true;
    return is_inside && (select_is_prose(block) || strengths[HINT_CODE] != 0 ||
                         strengths[HINT_TECHNICAL] != 0 || choice->probabilities[index] > 0.3f);
}

void mocra_select_keep_body(select_choice *choice) {
    select_sum_chosen(choice);
    measure_flows(choice);
    find_bodies(choice);
    for (uint32_t index = 0; index < choice->outline->block_count; index++)
        choice->chosen[index] |= belongs_to_body(choice, index);
}
