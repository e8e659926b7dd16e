// A document as a tree that refers to its bytes: nodes are numbers in one array, names, attributes and texts
// are ranges. Knows no selectors.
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

// A number of 0 is no node: the document itself is nobody's child or neighbour.
typedef struct mocra_html_node {
    uint32_t parent;
    uint32_t first_child;
    uint32_t last_child;
    uint32_t previous;
    uint32_t next;
    // Of an element its name as written, empty where no tag stands for it; of a text the text.
    mocra_html_range content;
    // Of an element.
    mocra_html_range attributes;
    // A byte each: mocra_html_element, mocra_html_space, mocra_html_form of a text.
    uint8_t element;
    uint8_t space;
    uint8_t form;
    bool is_text;
    // Of a text: it goes on from the one before it, since nothing came of the tag that stood between them.
    bool continues;
} mocra_html_node;

typedef struct mocra_html_tree {
    const uint8_t *data;
    mocra_html_node *nodes;
    uint32_t count;
    uint32_t capacity;
    uint32_t count_max;
    // Bytes of attributes that more elements may have; behind that they have none. It takes elements that are
    // opened again and again to come there: each has the attributes of the first.
    uint64_t attributes_left;
    // The rest of the document is missing: memory ran out, or there were more nodes than half the bytes. Few
    // bytes can ask for many, since what is left open is opened again and again.
    bool is_cut;
    // Numbers follow the order of the document: no node was moved.
    bool is_ordered;
    // XML only: tags were mismatched, left open or nested too deeply, and the parser recovered.
    bool is_malformed;
} mocra_html_tree;

// Reads UTF-8 from `data`, which has to stay as long as the tree. 0, or -ENOMEM with nothing to free.
//
// - is_xml: XHTML, where any tag may close itself and CDATA sections stand anywhere.
int mocra_html_tree_init(mocra_html_tree *tree, const uint8_t *data, size_t length, bool is_xml);

// The same for an XML document: no element is implied, moved or read as raw text.
int mocra_html_tree_init_xml(mocra_html_tree *tree, const uint8_t *data, size_t length);

// The name of the element that follows the XML prolog; empty if something else does.
mocra_html_range mocra_html_xml_root(const uint8_t *data, size_t length);

void mocra_html_tree_free(mocra_html_tree *tree);

// The node behind this one in the order of the document, within `root`; 0 at the end.
uint32_t mocra_html_tree_next(const mocra_html_tree *tree, uint32_t node, uint32_t root);

// The node behind this one and all that is in it, within `root`; 0 at the end.
uint32_t mocra_html_tree_skip(const mocra_html_tree *tree, uint32_t node, uint32_t root);

// The value of an attribute, whose name is in lower case; false where it is missing. Of two with one name the
// first counts.
bool mocra_html_tree_attribute(const mocra_html_tree *tree, uint32_t node, const char *name, size_t length,
                               mocra_html_range *out);

#endif
