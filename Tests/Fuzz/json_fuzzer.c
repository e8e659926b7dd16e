// folder: Parsing/CMocraJSON
// sources: json.c
// libFuzzer entry for the JSON reader. Checks what must hold for any bytes: nodes lie in one another as their
// values do, names and values alternate, and strings mean no more bytes than they have.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mocra_json.h"

#define REQUIRE(condition) require((condition), #condition, __LINE__)

static void require(bool holds, const char *condition, int line) {
    if (!holds) {
        fprintf(stderr, "json_fuzzer.c:%d: violated: %s\n", line, condition);
        abort();
    }
}

static void check_string(const mocra_json_tree *tree, uint32_t number) {
    const mocra_json_node *node = &tree->nodes[number];
    size_t length = node->end - node->start;
    uint8_t *meaning = malloc(length + 1);
    size_t count = mocra_json_decode(tree->data + node->start, length, meaning);
    REQUIRE(count <= length && (node->has_escapes || count == length));
    REQUIRE(mocra_json_equals(tree, number, meaning, count));
    REQUIRE(!mocra_json_equals(tree, number, meaning, count + 1));
    free(meaning);
}

static void check_children(const mocra_json_tree *tree, uint32_t number) {
    const mocra_json_node *parent = &tree->nodes[number];
    bool is_object = parent->kind == MOCRA_JSON_OBJECT;
    uint32_t children = 0;
    uint32_t behind = parent->start;
    for (uint32_t at = number + 1; at < parent->next; at = tree->nodes[at].next, children++) {
        const mocra_json_node *child = &tree->nodes[at];
        REQUIRE(child->start > behind && child->end < parent->end && child->next <= parent->next);
        REQUIRE(child->is_name == (is_object && children % 2 == 0));
        behind = child->end;
    }
    REQUIRE(children == parent->count * (is_object ? 2 : 1));
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t size) {
    // Of exactly this size, so that AddressSanitizer sees a read behind it.
    uint8_t *data = malloc(size + (size == 0));
    memcpy(data, input, size);
    mocra_json_tree tree;
    mocra_json_fault fault;
    if (mocra_json_tree_init(&tree, data, size, &fault) == 0) {
        REQUIRE(tree.nodes[0].next == tree.count && tree.count <= size / 2 + 1);
        for (uint32_t number = 0; number < tree.count; number++) {
            const mocra_json_node *node = &tree.nodes[number];
            REQUIRE(node->start <= node->end && node->end <= size && node->next > number);
            if (node->kind == MOCRA_JSON_STRING) check_string(&tree, number);
            if (node->kind >= MOCRA_JSON_ARRAY) check_children(&tree, number);
        }
        mocra_json_tree_free(&tree);
    } else {
        REQUIRE(fault.offset <= size && fault.reason != NULL);
    }
    free(data);
    return 0;
}
