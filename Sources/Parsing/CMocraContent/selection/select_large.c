// See select_large.h.
#include "select_large.h"

#include "select_choice.h"
#include "select_element.h"

static bool is_main(const mocra_html_tree *tree, uint32_t node) {
    return tree->nodes[node].element == MOCRA_HTML_MAIN ||
           span_is(span_of_value(tree, node, MOCRA_NAME_ROLE), "main");
}

static bool is_frame(const mocra_html_tree *tree, uint32_t node, bool is_in_main) {
    uint8_t element = tree->nodes[node].element;
    if (element == MOCRA_HTML_NAV || span_is(span_of_value(tree, node, MOCRA_NAME_ROLE), "navigation"))
        return true;
    return !is_in_main &&
           (element == MOCRA_HTML_HEADER || element == MOCRA_HTML_FOOTER || element == MOCRA_HTML_ASIDE);
}

// The size is in bytes, because nothing has counted the letters.
static int count_left_out(const mocra_html_tree *tree, const uint8_t *keep) {
    uint64_t kept = 0, left_out = 0;
    bool has_code = false;
    for (uint32_t node = mocra_html_tree_next(tree, 0, 0); node != 0;) {
        const mocra_html_node *item = &tree->nodes[node];
        if (item->is_text)
            *(keep[node] ? &kept : &left_out) += span_trimmed(span_of(tree, item->content)).length;
        has_code |= !keep[node] && item->element == MOCRA_HTML_PRE;
        bool is_apart = item->element == MOCRA_HTML_A || item->element == MOCRA_HTML_NAV ||
                        item->element == MOCRA_HTML_FOOTER;
        bool skips = !item->is_text && ((is_apart && !keep[node]) || mocra_select_is_opaque(tree, node));
        node = skips ? mocra_html_tree_skip(tree, node, 0) : mocra_html_tree_next(tree, node, 0);
    }
    return mocra_select_reported_size(left_out, kept, has_code);
}

int mocra_select_by_landmarks(const mocra_html_tree *tree, uint8_t *keep) {
    uint32_t root = mocra_html_tree_next(tree, 0, 0);
    while (root != 0 && !is_main(tree, root)) root = mocra_html_tree_next(tree, root, 0);
    for (uint32_t node = root; !keep[node]; node = tree->nodes[node].parent) keep[node] = 1;
    for (uint32_t node = mocra_html_tree_next(tree, root, root); node != 0;) {
        keep[node] = !is_frame(tree, node, root != 0);
        node = keep[node] ? mocra_html_tree_next(tree, node, root) : mocra_html_tree_skip(tree, node, root);
    }
    return count_left_out(tree, keep);
}
