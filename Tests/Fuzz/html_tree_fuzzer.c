// folder: CMocraHTML
// sources: all but reader.c
// libFuzzer entry for trees and selectors: the first line is a selector, the rest a page. Checks what must
// hold for any bytes: each node is a child of its parent once, and what is found lies in the tree.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mocra_html_selector.h"
#include "mocra_html_text.h"

#define REQUIRE(condition) require((condition), #condition, __LINE__)

static void require(bool holds, const char *condition, int line) {
    if (!holds) {
        fprintf(stderr, "html_tree_fuzzer.c:%d: violated: %s\n", line, condition);
        abort();
    }
}

static uint32_t check_tree(const mocra_html_tree *tree, size_t size) {
    uint32_t count = 0;
    for (uint32_t node = 0; (node = mocra_html_tree_next(tree, node, 0)) != 0; count++) {
        const mocra_html_node *item = &tree->nodes[node];
        REQUIRE(count < tree->count && node < tree->count);
        REQUIRE(item->content.start <= item->content.end && item->content.end <= size);
        REQUIRE(item->attributes.start <= item->attributes.end && item->attributes.end <= size);
        REQUIRE(item->next == 0 ||
                (tree->nodes[item->next].previous == node && tree->nodes[item->next].parent == item->parent));
        REQUIRE(item->next != 0 || tree->nodes[item->parent].last_child == node);
        REQUIRE(item->previous != 0 || tree->nodes[item->parent].first_child == node);
        REQUIRE(!item->is_text || item->first_child == 0);
    }
    return count;
}

// White space collapsed, in two parts: of exactly the room that is asked for.
static void check_collapsed(const uint8_t *data, size_t size) {
    uint8_t *out = malloc(size + 1);
    bool gap = false;
    size_t written = mocra_html_text_collapse(data, size / 2, out, 0, &gap);
    REQUIRE(written <= size / 2);
    written = mocra_html_text_collapse(data + size / 2, size - size / 2, out, written, &gap);
    REQUIRE(written <= size + 1);
    REQUIRE(written == 0 || (out[0] != ' ' && out[written - 1] != ' '));
    for (size_t at = 1; at < written; at++) REQUIRE(out[at] != ' ' || out[at - 1] != ' ');
    free(out);
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t size) {
    const uint8_t *line_end = size > 0 ? memchr(input, '\n', size) : NULL;
    size_t length = line_end != NULL ? (size_t)(line_end - input) : 0;
    size_t start = line_end != NULL ? length + 1 : 0;
    // Of exactly these sizes, so that AddressSanitizer sees a read behind them.
    char *text = malloc(length + (length == 0));
    uint8_t *data = malloc(size - start + (size == start));
    memcpy(text, input, length);
    memcpy(data, input + start, size - start);
    mocra_html_tree tree;
    mocra_html_range root = mocra_html_xml_root(data, size - start);
    REQUIRE(root.start <= root.end && root.end <= size - start);
    if (size - start >= 2 && memcmp(data, "<?", 2) == 0)
        REQUIRE(mocra_html_tree_init_xml(&tree, data, size - start) == 0);
    else
        REQUIRE(mocra_html_tree_init(&tree, data, size - start, start % 2 == 1) == 0);
    uint32_t count = check_tree(&tree, size - start);
    check_collapsed(data, size - start);
    mocra_html_selector *selector;
    mocra_html_selector_fault fault;
    if (mocra_html_selector_compile(text, length, &selector, &fault) == 0) {
        mocra_html_search search;
        mocra_html_search_init(&search, &tree);
        search.steps_left = 100000;
        mocra_html_match match = {0};
        uint32_t found = 0;
        while (mocra_html_search_next(&search, selector, 0, &match)) {
            REQUIRE(match.node != 0 && match.node < tree.count);
            REQUIRE(tree.nodes[match.node].is_text == (match.selects == MOCRA_HTML_SELECTS_TEXT));
            REQUIRE(match.value.start <= match.value.end && match.value.end <= size - start);
            // An element of each of its alternatives.
            REQUIRE(++found <= count * (length + 1));
        }
        mocra_html_search_free(&search);
        mocra_html_selector_free(selector);
    } else {
        REQUIRE(fault.offset <= length && fault.reason != NULL);
    }
    mocra_html_tree_free(&tree);
    free(text);
    free(data);
    return 0;
}
