// folder: CMocraXML
// sources: xpath.c parse.c path.c evaluate.c
// libraries: xml2 m
// libFuzzer entry for XPath. The input is parsed as an expression, and also drives the generation of a tree
// and of a valid expression, whose results from every node must equal those of libxml2's own evaluator.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mocra_xml.h"

enum { NODES_MAX = 48, TEXT_MAX = 1 << 16 };

static const uint8_t *input;
static size_t input_left;
static char text[TEXT_MAX];

static unsigned choose(unsigned count) {
    if (input_left == 0) return 0;
    input_left--;
    return *input++ % count;
}

#define PICK(...) \
    ((const char *[]){__VA_ARGS__})[choose(sizeof((const char *[]){__VA_ARGS__}) / sizeof(const char *))]

static void put(const char *piece) {
    strncat(text, piece, TEXT_MAX - 1 - strlen(text));
}

// In a pattern, "P" stands for a path, "E" for an expression and "S" for a step.
static void expand(const char *pattern, unsigned depth) {
    for (; *pattern != '\0'; pattern++) {
        if (*pattern == 'S') {
            put(PICK("", "", "self::", "descendant::", "descendant-or-self::", "following-sibling::",
                     "following::", "preceding-sibling::", "preceding::", "parent::", "ancestor::",
                     "ancestor-or-self::", "attribute::"));
            put(PICK("*", "a", "b", "node()", "text()", "id", "n:c", "n:*"));
            if (depth > 0)
                expand(PICK("", "", "[E]", "[1]", "[E][1]", "[2][E]", "[last()]", "[P]"), depth - 1);
        } else if (*pattern == 'P') {
            const char *path = PICK("S", "//S", "S/S", "//S/S", "//S//S", "../S", ".//S", "S/S/S", "/S",
                                    "//@*/S", "P | P", "(P)[E]", "(P)/S", "id('1 2')/S");
            expand(depth > 0 ? path : "S", depth - (depth > 0));
        } else if (*pattern == 'E') {
            const char *value =
                PICK("P", "2", "'1'", "count(P)", "not(P)", "(E or E)", "(E and E)", "(E = E)", "(E != E)",
                     "(E < E)", "(E >= E)", "(E + E * E)", "(E - E mod E)", "-(E)", "string(P)", "name(P)",
                     "sum(P)", "contains(E, E)", "concat(E, E)", "string-length()", "local-name()",
                     "self::node()[position() < 3]", "S[position() mod 2 = 1]", "S[position() <= 2]");
            expand(depth > 0 ? value : "1", depth - (depth > 0));
        } else {
            put((char[]){*pattern, '\0'});
        }
    }
}

static mocra_xml_tree *make_tree(uint32_t count, bool *is_text) {
    mocra_xml_tree *tree = mocra_xml_tree_new(count);
    uint32_t open[NODES_MAX] = {0}, depth = 0;
    for (uint32_t node = 1; node < count; node++) {
        for (unsigned closed = choose(3); closed > 0 && depth > 1; closed--) depth--;
        is_text[node] = node > 1 && !is_text[node - 1] && choose(4) == 0;
        if (is_text[node]) {
            mocra_xml_add_text(tree, node, open[depth], (const uint8_t *)PICK("1", "2", "x"), 1);
            continue;
        }
        mocra_xml_add_element(tree, node, open[depth], PICK("a", "a", "b", "n:c"));
        if (node == 1) mocra_xml_declare_namespace(tree, "n", "urn:n");
        for (unsigned left = choose(3); left > 0; left--)
            mocra_xml_add_attribute(tree, PICK("id", "a", "n:c"), (const uint8_t *)PICK("1", "2"), 1,
                                    4 * node + left);
        mocra_xml_resolve_namespaces(tree);
        open[++depth] = node;
    }
    mocra_xml_tree_finish(tree);
    mocra_xml_bind_prefix(tree, "n", "urn:n");
    return tree;
}

// A hash of the results that ignores their order; 0 on failure.
static uint64_t evaluate(mocra_xml_tree *tree, const char *expression, uint32_t node, bool wants_first,
                         uint64_t *first) {
    mocra_xml_status status = mocra_xml_evaluate(tree, expression, node, wants_first);
    uint64_t sum = status.error == NULL;
    *first = 0;
    for (size_t i = 0; i < status.results_count; i++) {
        mocra_xml_result result = mocra_xml_result_at(tree, i);
        uint64_t hash = 1 + result.node + (result.tag << 8);
        for (const char *at = result.text; at != NULL && *at != '\0'; at++) hash = hash * 31 + (uint8_t)*at;
        if (i == 0) *first = hash;
        sum += (hash * 0x9e3779b97f4a7c15u) >> 7;
    }
    return sum;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    input = data;
    input_left = size;
    text[0] = '\0';
    expand("E", 4);
    uint32_t count = 2 + choose(NODES_MAX - 2);
    bool is_text[NODES_MAX] = {0};
    mocra_xml_tree *tree = make_tree(count, is_text);
    // Only libxml2 evaluates an expression with this many parentheses.
    static char reference[TEXT_MAX + 128];
    memset(reference, '(', 48);
    memset(stpcpy(reference + 48, text), ')', 48);
    reference[96 + strlen(text)] = '\0';
    for (uint32_t node = 0; node < count; node++) {
        uint64_t first, only, unused;
        uint64_t ours = evaluate(tree, text, node, false, &first);
        if (ours == 0) break;
        uint64_t theirs = evaluate(tree, reference, node, false, &unused);
        if (theirs == 0 || evaluate(tree, text, node, true, &only) == 0) break;
        if (ours == theirs && first == only) continue;
        fprintf(stderr, "%s differs from node %u\n", text, node);
        abort();
    }
    char *raw = strndup((const char *)data, size);
    if (mocra_xml_check(raw).error == NULL) mocra_xml_evaluate(tree, raw, 0, false);
    free(raw);
    mocra_xml_tree_free(tree);
    return 0;
}
