// Finds tabs, accordions and collapsed answers, which are content although they are controls or hidden.
#include "select_bytes.h"
#include "select_choice.h"

enum { CONTROL_SIZE_MAX = 40 };

// For a control. Tabs that work without scripts are the labels of radio buttons.
static bool is_tab(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const mocra_html_tree *tree = choice->outline->tree;
    if (span_is(span_of_value(tree, box->node, MOCRA_NAME_ROLE), "tab")) return true;
    return select_strengths(choice->layout, index)[HINT_FORM] == 0 &&
           span_of_value(tree, box->node, MOCRA_NAME_FOR).length > 0;
}

// A control that opens or names a part of the content, and a part that it opens.
static bool is_disclosure(const select_choice *choice, uint32_t index) {
    const select_outline *outline = choice->outline;
    const select_box *box = &outline->boxes[index];
    const mocra_html_tree *tree = outline->tree;
    if ((box->hints & (MOCRA_HINT(CONTROL) | MOCRA_HINT(HIDDEN) | MOCRA_HINT(ARIA_HIDDEN))) == 0)
        return false;
    if (box->hints & (MOCRA_FRAME_TAGS & ~MOCRA_HINT(CONTROL))) return false;
    byte_span role = span_of_value(tree, box->node, MOCRA_NAME_ROLE);
    const uint8_t *strengths = select_strengths(choice->layout, index);
    if (box->hints & MOCRA_HINT(CONTROL)) {
        if (box->hints & MOCRA_HINT(HIDDEN)) return false;
        bool expands = span_of_value(tree, box->node, MOCRA_NAME_ARIA_EXPANDED).length > 0 &&
                       span_of_attribute(tree, box->node, "aria-haspopup").length == 0 &&
                       box->totals.words > 2;
        if (expands || is_tab(choice, index) || strengths[HINT_HEADING] != 0) return true;
        // An icon's label for screen readers can be as long as a question.
        const select_box *label = &outline->boxes[outline->blocks[box->first_block].box];
        if (box->totals.blocks == 1 && label != box && label->hints & MOCRA_HINT(INVISIBLE)) return false;
        return choice->states[index].text_size > 0 || box->totals.size > CONTROL_SIZE_MAX;
    }
    if (span_is(role, "region") || span_is(span_of_value(tree, box->node, MOCRA_NAME_HIDDEN), "until-found"))
        return true;
    // A script expands the rows of a table by their identifiers.
    if (box->element == MOCRA_HTML_TR) return span_of_value(tree, box->node, MOCRA_NAME_ID).length > 0;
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
        if (box->hints & MOCRA_HINT(CONTROL) && is_tab(choice, index)) {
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
