// XPath 1.0 over a tree that the caller builds node by node. libxml2 parses no document.
//
// This header must not include libxml2's. They include the system's ICU headers, which clash with
// Foundation's copy of ICU when Swift imports both.
#ifndef MOCRA_XML_H
#define MOCRA_XML_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// For one thread at a time. Running out of memory while building a tree aborts the process.
typedef struct mocra_xml_tree mocra_xml_tree;

// The caller numbers the nodes, below `nodes_count`. Node 0 is the document.
mocra_xml_tree *mocra_xml_tree_new(uint32_t nodes_count);
void mocra_xml_tree_free(mocra_xml_tree *tree);

// These append a last child to `parent`. Adjacent text nodes are not merged.
void mocra_xml_add_element(mocra_xml_tree *tree, uint32_t node, uint32_t parent, const char *name);
void mocra_xml_add_text(mocra_xml_tree *tree, uint32_t node, uint32_t parent, const uint8_t *text,
                        size_t length);

// These apply to the element added last. A repeated attribute is ignored. `tag` is returned in results.
void mocra_xml_add_attribute(mocra_xml_tree *tree, const char *name, const uint8_t *value, size_t length,
                             uint64_t tag);
// An empty prefix declares the default namespace.
void mocra_xml_declare_namespace(mocra_xml_tree *tree, const char *prefix, const char *uri);
// Puts the element and its attributes into their namespaces. An undeclared prefix stays part of the name.
void mocra_xml_resolve_namespaces(mocra_xml_tree *tree);

// Call once, after the last node.
void mocra_xml_tree_finish(mocra_xml_tree *tree);

typedef struct mocra_xml_status {
    // A static string, or NULL on success.
    const char *error;
    // The byte offset of the error in the expression.
    size_t offset;
    bool is_too_costly;
    // From mocra_xml_check: the result does not depend on the context node.
    bool is_absolute;
    size_t results_count;
} mocra_xml_status;

typedef struct mocra_xml_result {
    // A computed value, valid until the next evaluation; NULL for a node.
    const char *text;
    bool is_number;
    bool is_attribute;
    // For an attribute, its element.
    uint32_t node;
    uint64_t tag;
} mocra_xml_result;

// Checks the grammar of an expression.
mocra_xml_status mocra_xml_check(const char *text);

// Binds a prefix for later evaluations.
void mocra_xml_bind_prefix(mocra_xml_tree *tree, const char *prefix, const char *uri);
// With `wants_first`, a node-set may lack all but its first node. Each evaluation has a limit on its work,
// and all evaluations on one tree have another.
mocra_xml_status mocra_xml_evaluate(mocra_xml_tree *tree, const char *text, uint32_t node, bool wants_first);
// A result of the last evaluation, in document order.
mocra_xml_result mocra_xml_result_at(const mocra_xml_tree *tree, size_t index);

#endif
