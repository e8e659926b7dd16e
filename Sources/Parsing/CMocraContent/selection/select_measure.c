// Measures what each box holds: running text, code and tables of data.
#include "select_bytes.h"
#include "select_choice.h"

enum { PAGER_BLOCKS_MAX = 8, LIST_LINES_MIN = 3, WRAPPERS_MAX = 4 };

static bool is_text_element(uint8_t element) {
    return element == MOCRA_HTML_P || element == MOCRA_HTML_LI || element == MOCRA_HTML_DT ||
           element == MOCRA_HTML_DD || element == MOCRA_HTML_PRE || element == MOCRA_HTML_BLOCKQUOTE ||
           element == MOCRA_HTML_CAPTION || element == MOCRA_HTML_TD || element == MOCRA_HTML_TH ||
           element == MOCRA_HTML_UL || element == MOCRA_HTML_SUMMARY || select_is_heading(element);
}

// Some manuals begin and end each page with a small table of links to its neighbours.
static bool is_pager(const select_choice *choice, uint32_t index) {
    const select_box *table = &choice->outline->boxes[index];
    const select_totals *totals = &table->totals;
    if (totals->links < 2 || totals->blocks > PAGER_BLOCKS_MAX) return false;
    if (table->first_block == 0 || table->first_block + totals->blocks == choice->outline->block_count)
        return true;
    uint64_t names = table->hints | choice->outline->boxes[table->parent].hints;
    return names & (MOCRA_HINT(MENU) | MOCRA_HINT(PAGER)) && 2 * totals->links >= totals->blocks;
}

static bool is_data(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_box_state *state = &choice->states[index];
    if (box->element == MOCRA_HTML_PRE) return true;
    if (box->element != MOCRA_HTML_TABLE || state->rows < 2 || !select_is_unit(box, state)) return false;
    // A table that lays out a form has one text in a row, the field's label.
    bool has_values = box->totals.controls == 0 || state->free_blocks >= 2 * state->rows;
    return !is_pager(choice, index) && (state->has_header_cell || has_values);
}

// Whether a box is marked as a note, a warning or the like. A wrapper of the page can have any name.
static bool is_notice(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    return box->names_notice && !box->is_inline && box->totals.controls <= 1 &&
           !select_box_has(box, choice->layout->headline);
}

// A line with a link must be a sentence or a list item, which a byline or a row of tags is not.
static bool is_paragraph(const select_choice *choice, uint32_t index) {
    const select_block *block = &choice->outline->blocks[index];
    uint8_t element = choice->outline->boxes[block->container].element;
    if (block->text.words == 0 || select_is_linked(block) || select_is_title(choice, index)) return false;
    if (block->link_size > 0) return element == MOCRA_HTML_LI || select_is_sentence(block);
    return is_text_element(element) || select_is_statement(block);
}

static bool is_invitation(const select_text *text) {
    return text->topics[TOPIC_SUBSCRIBE] > 0 || text->topics[TOPIC_ACCOUNT] > 0 ||
           text->topics[TOPIC_COMMENT] > 0 || text->topics[TOPIC_LEGAL] > 0;
}

static void count_control(const mocra_html_tree *tree, const select_box *box, select_box_state *state) {
    if (box->element == MOCRA_HTML_TEXTAREA) state->fields = state->text_fields = 1;
    if (box->element != MOCRA_HTML_INPUT) return;
    byte_span type = span_of_value(tree, box->node, MOCRA_NAME_TYPE);
    state->fields = span_is(type, "email") || span_is(type, "password");
    state->text_fields =
        state->fields > 0 || type.length == 0 || span_is(type, "text") || span_is(type, "tel");
    state->checkboxes = span_is(type, "checkbox");
}

// The box that a label shares with its control. Each may have wrappers of its own.
static uint32_t line_of_label(const select_outline *outline, const select_box *label) {
    uint32_t line = label->parent;
    for (unsigned depth = 0; depth < WRAPPERS_MAX && line != label->outer; depth++) {
        if (outline->boxes[line].totals.controls > 0) break;
        line = outline->boxes[line].parent;
    }
    return line;
}

// Whether a line belongs to a form to fill in, and not to a list of checkboxes within that form.
static bool is_form_line(const select_choice *choice, uint32_t index) {
    for (unsigned depth = 0; depth <= WRAPPERS_MAX && index != 0; depth++) {
        const select_box_state *state = &choice->states[index];
        if (state->checkboxes >= LIST_LINES_MIN && state->checkboxes > state->text_fields) return false;
        if (choice->outline->boxes[index].hints & MOCRA_HINT(FORM)) return state->text_fields > 0;
        index = choice->outline->boxes[index].parent;
    }
    return false;
}

// The checkbox is in the label or beside it. A single such line is an option, as in "Remember me", and
// so are the lines of a search filter.
static bool is_checklist_label(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_box_layout *places = choice->layout->boxes;
    uint32_t line = line_of_label(choice->outline, box);
    uint32_t lines = choice->states[line].checkboxes;
    const uint8_t *strengths = select_strengths(choice->layout, index);
    if (lines == 0 || box->element != MOCRA_HTML_OTHER || strengths[HINT_FILTER] != 0) return false;
    if (is_form_line(choice, line)) return false;
    return lines > 1 || places[index].twins > 1 || strengths[HINT_ITEM] != 0;
}

// Adjacent labels form one block, which can be as long as a paragraph.
static bool labels_fields(const select_choice *choice, const select_block *block) {
    return block->inline_hints & MOCRA_HINT(CONTROL) && !select_is_sentence(block) &&
           is_form_line(choice, block->box);
}

static bool is_plain_list(const select_box *box, const select_box_state *state) {
    if (box->totals.link_size > box->totals.size / 4) return false;
    bool has_pairs = box->element == MOCRA_HTML_TABLE && state->is_data && state->cells <= 2 * state->rows &&
                     state->cells + 1 >= 2 * state->rows;  // One row may be a title.
    if (box->element == MOCRA_HTML_DL || has_pairs)
        return state->paragraphs > LIST_LINES_MIN && box->totals.controls == 0;
    return (box->element == MOCRA_HTML_UL || box->element == MOCRA_HTML_OL) &&
           state->items >= LIST_LINES_MIN && state->paragraphs >= LIST_LINES_MIN &&
           box->totals.blocks <= 3 * state->items && box->totals.words >= 2 * state->items;
}

static void count_controls(select_choice *choice) {
    for (uint32_t index = choice->outline->box_count; index-- > 1;) {
        const select_box *box = &choice->outline->boxes[index];
        if (box->totals.controls == 0) continue;
        count_control(choice->outline->tree, box, &choice->states[index]);
        choice->states[box->parent].fields += choice->states[index].fields;
        choice->states[box->parent].text_fields += choice->states[index].text_fields;
        choice->states[box->parent].checkboxes += choice->states[index].checkboxes;
    }
}

// All attributes must match, since pictures that load lazily share their `src`.
static void find_icons(select_choice *choice) {
    const select_outline *outline = choice->outline;
    byte_span last = {0};
    for (uint32_t index = 1, previous = 0; index < outline->box_count; index++) {
        if (outline->boxes[index].element != MOCRA_HTML_IMG) continue;
        byte_span own = span_of(outline->tree, outline->tree->nodes[outline->boxes[index].node].attributes);
        if (own.length > 0 && own.length == last.length && memcmp(own.data, last.data, own.length) == 0)
            choice->states[index].icons = choice->states[previous].icons = 1;
        last = own;
        previous = index;
    }
}

static void add_measures(select_box_state *restrict sum, const select_box_state *restrict part) {
    sum->text_size += part->text_size;
    sum->data_size += part->data_size;
    sum->plain_list_size += part->plain_list_size;
    sum->document_size += part->document_size;
    sum->icons += part->icons;
    sum->sentences += part->sentences;
    sum->statement_size += part->statement_size;
    sum->free_blocks += part->free_blocks;
    sum->paragraphs += part->paragraphs;
    sum->invitations += part->invitations;
    sum->link_blocks += part->link_blocks;
    sum->rows += part->rows;
    sum->cells += part->cells;
    sum->items += part->items;
    sum->has_code |= part->has_code;
    sum->has_table |= part->has_table;
    sum->has_header_cell |= part->has_header_cell;
}

// The elements for which `measure_structure` does something.
static const bool is_structure[MOCRA_HTML_ELEMENTS_END] = {
    [MOCRA_HTML_PRE] = true, [MOCRA_HTML_TABLE] = true, [MOCRA_HTML_TR] = true,
    [MOCRA_HTML_TD] = true,  [MOCRA_HTML_TH] = true,    [MOCRA_HTML_DL] = true,
    [MOCRA_HTML_UL] = true,  [MOCRA_HTML_OL] = true,    [MOCRA_HTML_LI] = true,
};

// Judges a listing, a table or a list by its descendants, and counts it or its part in its parent.
static void measure_structure(select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    select_box_state *state = &choice->states[index], *parent = &choice->states[box->parent];
    uint8_t element = box->element;
    state->is_data = is_data(choice, index);
    if (state->is_data) state->data_size = box->totals.size;
    state->is_in_plain_list = is_plain_list(box, state);
    if (state->is_in_plain_list) state->plain_list_size = box->totals.size;
    state->has_code |= element == MOCRA_HTML_PRE && box->totals.blocks > 0;
    parent->rows += element == MOCRA_HTML_TR;
    parent->cells += element == MOCRA_HTML_TD || element == MOCRA_HTML_TH;
    parent->items += element == MOCRA_HTML_LI;
    parent->has_header_cell |= element == MOCRA_HTML_TH;
    parent->has_table |= element == MOCRA_HTML_TABLE;
}

void mocra_select_measure(select_choice *choice) {
    const select_outline *outline = choice->outline;
    count_controls(choice);
    find_icons(choice);
    for (uint32_t index = 0; index < outline->block_count; index++) {
        const select_block *block = &outline->blocks[index];
        if (is_text_element(outline->boxes[block->container].element) || select_is_sentence(block))
            choice->states[block->box].text_size += block->text.size - block->link_size;
        choice->states[block->box].sentences += select_is_sentence(block);
        if (select_is_statement(block) && !select_is_title(choice, index))
            choice->states[block->box].statement_size += block->text.size;
        choice->states[block->box].link_blocks += block->link_size == block->text.size;
        choice->states[block->box].document_size += block->document_size;
        bool is_free = block->text.words > 0 && block->link_size < block->text.size &&
                       !select_is_title(choice, index) && !(block->inline_hints & MOCRA_HINT(CONTROL));
        choice->states[block->box].free_blocks += is_free;
        choice->states[block->box].invitations += is_free && is_invitation(&block->text);
        choice->states[block->box].paragraphs += is_paragraph(choice, index) && !labels_fields(choice, block);
    }
    for (uint32_t index = outline->box_count; index-- > 1;) {
        const select_box *box = &outline->boxes[index];
        select_box_state *state = &choice->states[index], *parent = &choice->states[box->parent];
        if (box->hints & MOCRA_HINT(CONTROL)) {
            state->is_checklist_label = is_checklist_label(choice, index);
            if (state->is_checklist_label)
                state->paragraphs = box->totals.blocks;
            else
                state->free_blocks = state->paragraphs = state->invitations = state->statement_size = 0;
        }
        if (is_structure[box->element]) measure_structure(choice, index);
        add_measures(parent, state);
    }
    for (uint32_t index = 1; index < outline->box_count; index++) {
        if (outline->boxes[index].totals.blocks == 0) continue;
        select_box_state *state = &choice->states[index];
        const select_box_state *parent = &choice->states[outline->boxes[index].parent];
        state->is_data |= parent->is_data;
        state->is_in_plain_list |= parent->is_in_plain_list;
        state->is_in_notice = parent->is_in_notice || is_notice(choice, index);
    }
}

bool mocra_select_is_authored(const select_choice *choice, uint32_t index) {
    const select_totals *totals = &choice->outline->boxes[index].totals;
    const select_box_state *state = &choice->states[index];
    // A landmark may list other pages in a table.
    bool lists_pages = choice->outline->boxes[index].hints & MOCRA_HINT(ASIDE) && !state->has_code &&
                       totals->link_size > totals->size / 2;
    if (state->data_size > totals->size / 2) return !lists_pages;
    return state->text_size > totals->size / 2 && state->fields + totals->teasers == 0;
}
