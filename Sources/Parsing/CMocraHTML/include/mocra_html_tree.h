// A document tree. Nodes are indices into one array, and their names, attributes and text are ranges of the
// source bytes. mocra_html_link_tokens.h builds the same tree, and finds the links in the same pass.
#ifndef MOCRA_HTML_TREE_H
#define MOCRA_HTML_TREE_H

#include "mocra_html_elements.h"
#include "mocra_html_tokenizer.h"

typedef enum mocra_html_space {
    MOCRA_HTML_SPACE_HTML = 0,
    MOCRA_HTML_SPACE_SVG,
    MOCRA_HTML_SPACE_MATHML,
    // Any element of an XML document.
    MOCRA_HTML_SPACE_XML,
} mocra_html_space;

// Node 0 is the document. It is never a child or sibling, so 0 in those links means none.
typedef struct mocra_html_node {
    uint32_t parent;
    uint32_t first_child;
    uint32_t last_child;
    uint32_t previous;
    uint32_t next;
    // A text node's text, or an element's name as written. Empty for an implied element.
    mocra_html_range content;
    // Only for elements.
    mocra_html_range attributes;
    // A byte each: mocra_html_element, mocra_html_space, mocra_html_form of a text.
    uint8_t element;
    uint8_t space;
    uint8_t form;
    bool is_text;
    // This text node continues the previous one, because the tag between them produced no node.
    bool continues;
    // Known to be ASCII white space alone, like most texts of an indented page. Others may be too.
    bool is_space;
} mocra_html_node;

// The attributes of a repeated <html> or <body> tag, whose element already had some.
typedef struct mocra_html_late_attributes {
    uint32_t node;
    mocra_html_range attributes;
} mocra_html_late_attributes;

typedef struct mocra_html_tree {
    const uint8_t *data;
    mocra_html_node *nodes;
    uint32_t count;
    uint32_t capacity;
    uint32_t count_max;
    // The remaining budget of attribute bytes. Elements that exceed it get no attributes. Only reopened
    // formatting elements can exhaust it, since each repeats the original's attributes.
    uint64_t attributes_left;
    // The tree is truncated: memory ran out, or it reached `count_max`, about one node per two bytes.
    bool is_cut;
    // Node indices are in document order.
    bool is_ordered;
    // XML only: tags were mismatched, left open or nested too deeply, and the parser recovered.
    bool is_malformed;
    // A node has one range of attributes, so the owner of `data` merges these. Further ones are ignored.
    mocra_html_late_attributes late[16];
    uint8_t late_count;
    // See mocra_html_tags.h. It is set on first use, so a tree must not be used through a copy.
    struct mocra_html_tags *tags;
} mocra_html_tree;

// Parses `data`, which is UTF-8 and must outlive the tree. Returns 0, or -ENOMEM with nothing to free.
//
// - is_xml: XHTML, where any tag may close itself and CDATA sections stand anywhere.
int mocra_html_tree_init(mocra_html_tree *tree, const uint8_t *data, size_t length, bool is_xml);

// The same for an XML document: no element is implied, moved or read as raw text.
int mocra_html_tree_init_xml(mocra_html_tree *tree, const uint8_t *data, size_t length);

// The name of the element that follows the XML prolog; empty if something else does.
mocra_html_range mocra_html_xml_root(const uint8_t *data, size_t length);

void mocra_html_tree_free(mocra_html_tree *tree);

// The first node after this one's subtree within `root`; 0 at the end.
static inline uint32_t mocra_html_tree_skip(const mocra_html_tree *tree, uint32_t node, uint32_t root) {
    const mocra_html_node *nodes = tree->nodes;
    while (node != root && nodes[node].next == 0) node = nodes[node].parent;
    return node == root ? 0 : nodes[node].next;
}

// The next node in document order within `root`; 0 at the end.
static inline uint32_t mocra_html_tree_next(const mocra_html_tree *tree, uint32_t node, uint32_t root) {
    uint32_t child = tree->nodes[node].first_child;
    return child != 0 ? child : mocra_html_tree_skip(tree, node, root);
}

// Finds an attribute's value, or returns false. `name` must be in lower case. The first duplicate wins.
bool mocra_html_tree_attribute(const mocra_html_tree *tree, uint32_t node, const char *name, size_t length,
                               mocra_html_range *out);

#endif
