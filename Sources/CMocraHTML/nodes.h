// How a tree grows: what the builder does to its nodes. Knows no tags.
#ifndef MOCRA_NODES_H
#define MOCRA_NODES_H

#include "mocra_html_tree.h"

// What an element begins with.
typedef struct mocra_html_start {
    mocra_html_element element;
    mocra_html_space space;
    // As written; empty for an element that no tag stands for (html, head, body, tbody, tr, colgroup, p),
    // whose name is that of `element`.
    mocra_html_range name;
    mocra_html_range attributes;
} mocra_html_start;

// Once there is no room for a node, its number is 0, which is the document's and which nothing is done to.

// A new element as the last child of `parent`, or before `sibling` where that is not 0.
uint32_t html_tree_add_element(mocra_html_tree *tree, uint32_t parent, uint32_t sibling,
                               const mocra_html_start *start);
// A text, at a place as above. Behind another one it goes on with that, unless a comment is between them.
void html_tree_add_text(mocra_html_tree *tree, uint32_t parent, uint32_t sibling, mocra_html_range content,
                        mocra_html_form form, bool follows_comment);
// A node becomes the last child of `parent`, or stands before `sibling`.
void html_tree_move(mocra_html_tree *tree, uint32_t node, uint32_t parent, uint32_t sibling);
// All children of a node become those of another, behind those it has.
void html_tree_move_children(mocra_html_tree *tree, uint32_t from, uint32_t to);
// The element has a second tag, whose attributes count where it has none.
void html_tree_add_attributes(mocra_html_tree *tree, uint32_t node, mocra_html_range attributes);

// Fills an empty tree from XML.
void html_tree_build_xml(mocra_html_tree *tree, size_t length);

#endif
