// See mocra_html_tree.h.
#include "mocra_html_tree.h"

#include <errno.h>
#include <stdlib.h>

#include "attributes.h"
#include "builder.h"
#include "bytes.h"
#include "mocra_html_tags.h"

bool html_tree_grow(mocra_html_tree *tree) {
    // Add nothing after a failure, so that the tree is truncated and has no gaps.
    if (tree->is_cut) return false;
    uint32_t capacity = tree->capacity * 2 < tree->count_max ? tree->capacity * 2 : tree->count_max;
    mocra_html_node *nodes = tree->count < capacity ? realloc(tree->nodes, capacity * sizeof(*nodes)) : NULL;
    tree->is_cut = nodes == NULL;
    if (tree->is_cut) return false;
    tree->nodes = nodes;
    tree->capacity = capacity;
    return true;
}

void html_tree_link(mocra_html_tree *tree, uint32_t number, uint32_t parent, uint32_t sibling) {
    tree->is_ordered = false;
    mocra_html_node *nodes = tree->nodes;
    mocra_html_node *node = &nodes[number];
    // If the sibling has been detached, append to `parent` instead.
    if (sibling != 0 && nodes[sibling].parent == 0 && nodes[0].first_child != sibling) sibling = 0;
    if (sibling != 0) parent = nodes[sibling].parent;
    node->parent = parent;
    node->next = sibling;
    node->previous = sibling != 0 ? nodes[sibling].previous : nodes[parent].last_child;
    if (node->previous != 0)
        nodes[node->previous].next = number;
    else
        nodes[parent].first_child = number;
    if (sibling != 0)
        nodes[sibling].previous = number;
    else
        nodes[parent].last_child = number;
}

static void unlink_node(mocra_html_tree *tree, uint32_t number) {
    mocra_html_node *nodes = tree->nodes;
    mocra_html_node *node = &nodes[number];
    if (node->previous != 0)
        nodes[node->previous].next = node->next;
    else if (nodes[node->parent].first_child == number)
        nodes[node->parent].first_child = node->next;
    if (node->next != 0)
        nodes[node->next].previous = node->previous;
    else if (nodes[node->parent].last_child == number)
        nodes[node->parent].last_child = node->previous;
    node->parent = node->previous = node->next = 0;
}

void html_tree_move(mocra_html_tree *tree, uint32_t node, uint32_t parent, uint32_t sibling) {
    tree->is_ordered = false;
    if (tree->is_cut) return;
    unlink_node(tree, node);
    html_tree_link(tree, node, parent, sibling);
}

void html_tree_move_children(mocra_html_tree *tree, uint32_t from, uint32_t to) {
    mocra_html_node *nodes = tree->nodes;
    if (tree->is_cut || nodes[from].first_child == 0) return;
    for (uint32_t child = nodes[from].first_child; child != 0; child = nodes[child].next)
        nodes[child].parent = to;
    nodes[nodes[from].first_child].previous = nodes[to].last_child;
    if (nodes[to].last_child != 0)
        nodes[nodes[to].last_child].next = nodes[from].first_child;
    else
        nodes[to].first_child = nodes[from].first_child;
    nodes[to].last_child = nodes[from].last_child;
    nodes[from].first_child = nodes[from].last_child = 0;
}

void html_tree_add_attributes(mocra_html_tree *tree, uint32_t node, mocra_html_range attributes) {
    mocra_html_range *known = &tree->nodes[node].attributes;
    mocra_html_attribute first;
    uint32_t at = known->start;
    if (node == 0) return;
    if (!mocra_html_attribute_next(tree->data, &at, known->end, &first)) {
        *known = attributes;
        return;
    }
    at = attributes.start;
    if (tree->late_count < sizeof(tree->late) / sizeof(tree->late[0]) &&
        mocra_html_attribute_next(tree->data, &at, attributes.end, &first))
        tree->late[tree->late_count++] = (mocra_html_late_attributes){node, attributes};
}

static int init_empty(mocra_html_tree *tree, const uint8_t *data, size_t length) {
    uint32_t count_max = (uint32_t)(length < UINT32_MAX ? length / 2 : UINT32_MAX / 2) + 4096;
    // Small pages have up to a node per 16 bytes. Large ones have long scripts and attributes.
    uint32_t per_32 = (uint32_t)(length < UINT32_MAX ? length / 32 : 0);
    uint32_t capacity = per_32 + (per_32 < 4096 ? per_32 : 4096) + 64;
    *tree = (mocra_html_tree){
        .data = data,
        .count = 1,
        .capacity = capacity,
        .count_max = count_max,
        .attributes_left = (32u << 20) + 16 * (uint64_t)length,
        .is_ordered = true,
    };
    tree->nodes = malloc(capacity * sizeof(*tree->nodes));
    if (tree->nodes == NULL) return -ENOMEM;
    tree->nodes[0] = (mocra_html_node){0};
    return 0;
}

int mocra_html_tree_init(mocra_html_tree *tree, const uint8_t *data, size_t length, bool is_xml) {
    int result = init_empty(tree, data, length);
    if (result == 0) builder_build(tree, length, is_xml, NULL);
    return result;
}

int mocra_html_tree_init_with_links(mocra_html_tree *tree, const uint8_t *data, size_t length, bool is_xml,
                                    mocra_html_link_tokens *out) {
    link_recorder recorder;
    link_recorder_init(&recorder, data, length, is_xml, out);
    int result = init_empty(tree, data, length);
    if (result == 0) builder_build(tree, length, is_xml, &recorder);
    return result;
}

int mocra_html_tree_init_xml(mocra_html_tree *tree, const uint8_t *data, size_t length) {
    int result = init_empty(tree, data, length);
    if (result == 0) html_tree_build_xml(tree, length);
    return result;
}

void mocra_html_tree_free(mocra_html_tree *tree) {
    free(tree->nodes);
    mocra_html_tags_free(tree->tags);
    *tree = (mocra_html_tree){0};
}

bool mocra_html_tree_attribute(const mocra_html_tree *tree, uint32_t node, const char *name, size_t length,
                               mocra_html_range *out) {
    mocra_html_range range = tree->nodes[node].attributes;
    mocra_html_attribute found;
    uint32_t at = range.start;
    while (take_attribute(tree->data, &at, range.end, &found)) {
        if (found.name.end - found.name.start != length ||
            !equals_lower(tree->data + found.name.start, name, length))
            continue;
        *out = found.value;
        return true;
    }
    return false;
}
