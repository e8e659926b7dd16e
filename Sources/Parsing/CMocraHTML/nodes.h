// The operations with which the builder adds and moves nodes.
#ifndef MOCRA_NODES_H
#define MOCRA_NODES_H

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

// A new element as the last child of `parent`, or before `sibling` where that is not 0.
uint32_t html_tree_add_element(mocra_html_tree *tree, uint32_t parent, uint32_t sibling,
                               const mocra_html_start *start);
// Adds a text node, positioned as above. It continues a preceding text node unless `follows_comment`.
void html_tree_add_text(mocra_html_tree *tree, uint32_t parent, uint32_t sibling, mocra_html_range content,
                        mocra_html_form form, bool follows_comment);
// A node becomes the last child of `parent`, or stands before `sibling`.
void html_tree_move(mocra_html_tree *tree, uint32_t node, uint32_t parent, uint32_t sibling);
// Appends all children of `from` to those of `to`.
void html_tree_move_children(mocra_html_tree *tree, uint32_t from, uint32_t to);
// Applies the attributes of a repeated <html> or <body> tag, if the element has none yet.
void html_tree_add_attributes(mocra_html_tree *tree, uint32_t node, mocra_html_range attributes);

// Fills an empty tree from XML.
void html_tree_build_xml(mocra_html_tree *tree, size_t length);

#endif
