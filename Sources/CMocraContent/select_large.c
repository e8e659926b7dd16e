// See select_large.h.
#include "select_large.h"

#include "select_bytes.h"

static bool is_main(const mocra_html_tree *tree, uint32_t node) {
    return tree->nodes[node].element == MOCRA_HTML_MAIN ||
           span_is(span_of_attribute(tree, node, "role"), "main");
}

static bool is_frame(const mocra_html_tree *tree, uint32_t node, bool is_in_main) {
    uint8_t element = tree->nodes[node].element;
    if (element == MOCRA_HTML_NAV || span_is(span_of_attribute(tree, node, "role"), "navigation"))
        return true;
    return !is_in_main &&
           (element == MOCRA_HTML_HEADER || element == MOCRA_HTML_FOOTER || element == MOCRA_HTML_ASIDE);
}

void mocra_select_by_landmarks(const mocra_html_tree *tree, uint8_t *keep) {
    uint32_t root = mocra_html_tree_next(tree, 0, 0);
    while (root != 0 && !is_main(tree, root)) root = mocra_html_tree_next(tree, root, 0);
    for (uint32_t node = root; !keep[node]; node = tree->nodes[node].parent) keep[node] = 1;
    for (uint32_t node = mocra_html_tree_next(tree, root, root); node != 0;) {
        keep[node] = !is_frame(tree, node, root != 0);
        node = keep[node] ? mocra_html_tree_next(tree, node, root) : mocra_html_tree_skip(tree, node, root);
    }
}
