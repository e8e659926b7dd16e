// The operations with which the builder adds and moves nodes.
#ifndef MOCRA_NODES_H
#define MOCRA_NODES_H

#include "bytes.h"
#include "mocra_html_tree.h"

// The data of an element's start tag.
typedef struct mocra_html_start {
    mocra_html_element element;
    mocra_html_space space;
    // The name as written. Empty for an implied element (html, head, body, tbody, tr, colgroup, p), whose
    // name comes from `element`.
    mocra_html_range name;
    mocra_html_range attributes;
} mocra_html_start;

// Once the tree is truncated (`is_cut`), adding an element returns 0 and moves do nothing.

// Makes room for another node. False if the tree is truncated.
bool html_tree_grow(mocra_html_tree *tree);
// Links a node that has no parent, as the last child of `parent`, or before `sibling` where that is not 0.
void html_tree_link(mocra_html_tree *tree, uint32_t number, uint32_t parent, uint32_t sibling);

// Adds a node that has only its links, positioned as above. NULL if there is no room for one.
MOCRA_INLINE mocra_html_node *add_node(mocra_html_tree *tree, uint32_t parent, uint32_t sibling) {
    uint32_t number = tree->count;
    if (__builtin_expect(number == tree->capacity, false) && !html_tree_grow(tree)) return NULL;
    tree->count = number + 1;
    mocra_html_node *nodes = tree->nodes, *node = nodes + number;
    *node = (mocra_html_node){.parent = parent};
    if (__builtin_expect(sibling != 0, false)) {
        html_tree_link(tree, number, parent, sibling);
        return node;
    }
    // The order holds if the last node is within `parent`. Amortized O(1), since the walks pass each node
    // once.
    if (parent != number - 1 && tree->is_ordered) {
        uint32_t above = node[-1].parent;
        while (above > parent) above = nodes[above].parent;
        if (above != parent) tree->is_ordered = false;
    }
    uint32_t previous = node->previous = nodes[parent].last_child;
    nodes[parent].last_child = number;
    if (previous != 0)
        nodes[previous].next = number;
    else
        nodes[parent].first_child = number;
    return node;
}

MOCRA_INLINE uint32_t html_tree_add_element(mocra_html_tree *tree, uint32_t parent, uint32_t sibling,
                                            const mocra_html_start *start) {
    uint32_t number = tree->count;
    mocra_html_node *node = add_node(tree, parent, sibling);
    if (node == NULL) return 0;
    node->content = start->name;
    node->element = (uint8_t)start->element;
    node->space = (uint8_t)start->space;
    uint32_t bytes = start->attributes.end - start->attributes.start;
    if (bytes <= tree->attributes_left) {
        tree->attributes_left -= bytes;
        node->attributes = start->attributes;
    }
    return number;
}

// The text continues a preceding text node unless `follows_comment`.
MOCRA_INLINE void html_tree_add_text(mocra_html_tree *tree, uint32_t parent, uint32_t sibling,
                                     mocra_html_range content, mocra_html_form form, bool follows_comment,
                                     bool is_space) {
    mocra_html_node *node = add_node(tree, parent, sibling);
    if (node == NULL) return;
    node->content = content;
    node->form = (uint8_t)form;
    node->is_text = true;
    node->is_space = is_space;
    // Node 0, which stands for none, is no text.
    node->continues = tree->nodes[node->previous].is_text && !follows_comment;
}

// A node becomes the last child of `parent`, or stands before `sibling`.
void html_tree_move(mocra_html_tree *tree, uint32_t node, uint32_t parent, uint32_t sibling);
// Appends all children of `from` to those of `to`.
void html_tree_move_children(mocra_html_tree *tree, uint32_t from, uint32_t to);
// Applies the attributes of a repeated <html> or <body> tag, if the element has none yet.
void html_tree_add_attributes(mocra_html_tree *tree, uint32_t node, mocra_html_range attributes);

// Fills an empty tree from XML.
void html_tree_build_xml(mocra_html_tree *tree, size_t length);

#endif
