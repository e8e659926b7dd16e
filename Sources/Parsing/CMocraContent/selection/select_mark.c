// Extends a choice of blocks to the nodes without text: images, rules, empty cells and white space.
#include <errno.h>
#include <stdlib.h>

#include "mocra_content_select.h"
#include "select_bytes.h"
#include "select_choice.h"

// An element without text is dropped if it has one of these hints, even amid content.
static const uint64_t DECORATION = MOCRA_HINT(NAV) | MOCRA_HINT(MENU) | MOCRA_HINT(SHARE) |
                                   MOCRA_HINT(ADVERT) | MOCRA_HINT(RELATED) | MOCRA_HINT(SUBSCRIBE) |
                                   MOCRA_HINT(CONTROL) | MOCRA_HINT(DIALOG) | MOCRA_HINT(AUTHOR) |
                                   MOCRA_HINT(FOOTER);

// Less hidden text than this is a message or label for another state of the page, and stays hidden.
enum { HIDDEN_SIZE_MIN = 100 };

typedef struct marker {
    const select_choice *choice;
    const select_outline *outline;
    // By box: whether elements without text belong to the content here.
    bool *is_amid_content;
    uint8_t *keep;
} marker;

static void keep_with_ancestors(const marker *marker, uint32_t node) {
    for (; !marker->keep[node]; node = marker->outline->tree->nodes[node].parent) marker->keep[node] = 1;
}

// A figure stays when only its caption was left out.
static bool is_figure(const select_box *box) {
    const select_totals *totals = &box->totals;
    return totals->images > 0 && totals->blocks <= 2 && totals->link_size <= totals->size / 2 &&
           (box->hints & (MOCRA_HINT(FIGURE) | MOCRA_HINT(CAPTION))) != 0;
}

static bool is_amid_content(const marker *marker, uint32_t index) {
    const select_choice *choice = marker->choice;
    const select_box *box = &marker->outline->boxes[index], *parent = &marker->outline->boxes[box->parent];
    bool is_parent_content = marker->is_amid_content[box->parent];
    uint32_t chosen_size = select_chosen_size(choice, box);
    if (chosen_size > 0) return chosen_size >= box->totals.size / 2;
    if (box->totals.blocks > 0 && !is_figure(box)) return false;
    if (box->element == MOCRA_HTML_TD || box->element == MOCRA_HTML_TH) return marker->keep[parent->node];
    if (parent->element == MOCRA_HTML_TD && box->is_inline) return is_parent_content;
    if (box->is_inline && parent->totals.blocks <= 1 && box->totals.images == 0) return is_parent_content;
    if ((box->hints & DECORATION) != 0) return false;
    if (select_chosen_size(choice, parent) == 0) return is_parent_content;
    uint32_t previous = box->previous_block, next = previous + 1 + box->totals.blocks;
    bool follows = select_is_chosen(choice, previous), precedes = select_is_chosen(choice, next);
    if (follows && precedes) return true;
    if (!is_parent_content || choice->states[index].is_frame) return false;
    return (follows && select_box_has(parent, previous)) || (precedes && select_box_has(parent, next)) ||
           is_figure(box);
}

// MathJax keeps a formula's source in a script.
static bool is_formula(const mocra_html_tree *tree, const select_box *box) {
    return box->element == MOCRA_HTML_SCRIPT &&
           span_starts(span_of_value(tree, box->node, MOCRA_NAME_TYPE), "math/tex");
}

// A writer links to what these play.
static bool is_player(const mocra_html_tree *tree, const select_box *box) {
    byte_span name = span_of(tree, tree->nodes[box->node].content);
    return box->element == MOCRA_HTML_IFRAME || span_is(name, "video") || span_is(name, "audio");
}

static void mark_elements(const marker *marker) {
    const select_outline *outline = marker->outline;
    const mocra_html_tree *tree = outline->tree;
    for (uint32_t index = 1; index < outline->box_count; index++) {
        const select_box *box = &outline->boxes[index];
        marker->is_amid_content[index] = is_amid_content(marker, index);
        if (marker->is_amid_content[index] && box->totals.blocks == 0 &&
            (!box->is_opaque || box->element == MOCRA_HTML_SVG || is_formula(tree, box) ||
             is_player(tree, box)))
            keep_with_ancestors(marker, box->node);
        if ((box->hints & MOCRA_HINT(HIDDEN)) == 0) continue;
        uint32_t size_min = marker->choice->states[index].is_disclosure ? 1 : HIDDEN_SIZE_MIN;
        // A rendered page has hidden="css" on what the browser found to be no tab or collapsed section.
        if (select_chosen_size(marker->choice, box) >= size_min &&
            !span_is(span_of_value(tree, box->node, MOCRA_NAME_HIDDEN), "css"))
            marker->keep[box->node] = MOCRA_CONTENT_KEEP_HIDDEN;
    }
}

int mocra_select_mark(select_choice *choice, uint8_t *keep) {
    const select_outline *outline = choice->outline;
    const mocra_html_tree *tree = outline->tree;
    select_sum_chosen(choice);
    if (choice->chosen_before[outline->block_count] == 0) return 0;
    marker marker = {choice, outline, calloc(outline->box_count, sizeof *marker.is_amid_content), keep};
    if (marker.is_amid_content == NULL) return -ENOMEM;
    // A store to `keep` could change any other value, so these are read once.
    const mocra_html_node *nodes = tree->nodes;
    const uint32_t *block_of = outline->block_of, count = tree->count;
    for (uint32_t node = 1; node < count; node++)
        if (block_of[node] != MOCRA_SELECT_NONE && choice->chosen[block_of[node]])
            keep_with_ancestors(&marker, node);
    mark_elements(&marker);
    // White space, line breaks and a formula's source go with their parent.
    for (uint32_t node = 1; node < count; node++) {
        const mocra_html_node *item = &nodes[node];
        if (item->is_text ? block_of[node] == MOCRA_SELECT_NONE : item->element == MOCRA_HTML_BR)
            keep[node] = keep[item->parent] != 0;
    }
    free(marker.is_amid_content);
    return 0;
}
