// folder: Parsing/CMocraHTML
// sources: all
// libFuzzer entry for trees and selectors: the first line is a selector, the rest a page. Checks what must
// hold for any bytes: each node is a child of its parent once, and what is found lies in the tree. Recorded
// link tokens are those of a reader.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mocra_html_link_tokens.h"
#include "mocra_html_reader.h"
#include "mocra_html_selector.h"
#include "mocra_html_tags.h"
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

static bool is_same(mocra_html_range left, mocra_html_range right) {
    return left.start == right.start && left.end == right.end;
}

static bool is_link_element(mocra_html_element element) {
    return element == MOCRA_HTML_A || element == MOCRA_HTML_AREA || element == MOCRA_HTML_BASE ||
           element == MOCRA_HTML_FRAME || element == MOCRA_HTML_IFRAME || element == MOCRA_HTML_LINK ||
           element == MOCRA_HTML_META || element == MOCRA_HTML_TITLE;
}

static void check_link_tokens(const uint8_t *data, size_t size, bool is_xml) {
    mocra_html_tree tree;
    mocra_html_link_tokens recorded;
    REQUIRE(mocra_html_tree_init_with_links(&tree, data, size, is_xml, &recorded) == 0);
    mocra_html_reader reader;
    mocra_html_reader_init(&reader, data, size);
    reader.is_xml = is_xml;
    uint32_t count = 0;
    for (bool is_in_title = false; recorded.is_complete;) {
        mocra_html_link_token read;
        mocra_html_reader_next(&reader, &read.token, &read.element, &read.is_foreign);
        mocra_html_kind kind = read.token.kind;
        if (kind == MOCRA_HTML_END) break;
        bool is_start =
            kind == MOCRA_HTML_START_TAG && is_link_element(read.element) && reader.templates == 0;
        bool ends_title = kind == MOCRA_HTML_END_TAG && read.element == MOCRA_HTML_TITLE;
        if (!is_start && !ends_title && !(kind == MOCRA_HTML_TEXT && is_in_title)) continue;
        if (read.element == MOCRA_HTML_TITLE && !read.is_foreign) is_in_title = is_start;
        REQUIRE(count < recorded.count);
        mocra_html_link_token found = recorded.tokens[count++];
        REQUIRE(found.element == read.element && found.is_foreign == read.is_foreign);
        REQUIRE(found.token.kind == kind && is_same(found.token.content, read.token.content));
        REQUIRE(kind == MOCRA_HTML_TEXT ? found.token.form == read.token.form
                                        : is_same(found.token.attributes, read.token.attributes));
    }
    REQUIRE(!recorded.is_complete || count == recorded.count);
    mocra_html_link_tokens_free(&recorded);
    mocra_html_tree_free(&tree);
}

// Identical tags share their entry, so a value may be the same bytes in another place.
static void check_tags(const mocra_html_tree *tree) {
    REQUIRE(mocra_html_tree_tags(tree) != NULL);
    for (uint32_t node = 0; node < tree->count; node++) {
        for (mocra_html_name name = 0; !tree->nodes[node].is_text && name < MOCRA_NAME_DATA_TEST; name++) {
            mocra_html_range indexed = mocra_html_tree_value(tree, node, name);
            mocra_html_range direct = mocra_html_tree_read_value(tree, node, name);
            uint32_t length = direct.end - direct.start;
            REQUIRE((indexed.start == 0) == (direct.start == 0) && indexed.end - indexed.start == length);
            REQUIRE(memcmp(tree->data + indexed.start, tree->data + direct.start, length) == 0);
        }
    }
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
    check_tags(&tree);
    check_collapsed(data, size - start);
    check_link_tokens(data, size - start, start % 2 == 1);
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
