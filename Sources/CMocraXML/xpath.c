// See mocra_xml.h.
#include <libxml/parser.h>
#include <libxml/tree.h>
#include <libxml/valid.h>
#include <libxml/xpath.h>
#include <libxml/xpathInternals.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mocra_xml.h"

// About a second's work.
enum { STEPS_MAX = 20 * 1000 * 1000 };

#if LIBXML_VERSION >= 21200
typedef const xmlError reported_error;
#else
typedef xmlError reported_error;
#endif

struct mocra_xml_tree {
    xmlDoc *document;
    xmlXPathContext *context;
    xmlNode **nodes;
    xmlNode *last_element;
    xmlXPathObject *result;
    bool is_number;
};

static void *allocated(const void *pointer) {
    if (pointer != NULL) return (void *)pointer;
    fputs("mocra: out of memory while building an XPath tree\n", stderr);
    abort();
}

// Without a handler libxml2 writes to standard error.
static void ignore_error(void *user, reported_error *error) {
    (void)user;
    (void)error;
}

mocra_xml_tree *mocra_xml_tree_new(uint32_t nodes_count) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, xmlInitParser);
    mocra_xml_tree *tree = allocated(calloc(1, sizeof(*tree)));
    tree->document = allocated(xmlNewDoc(NULL));
    tree->document->dict = allocated(xmlDictCreate());
    tree->context = allocated(xmlXPathNewContext(tree->document));
    tree->context->error = ignore_error;
    tree->context->opLimit = STEPS_MAX;
    tree->nodes = allocated(calloc(nodes_count, sizeof(*tree->nodes)));
    tree->nodes[0] = (xmlNode *)tree->document;
    return tree;
}

void mocra_xml_tree_free(mocra_xml_tree *tree) {
    xmlXPathFreeObject(tree->result);
    xmlXPathFreeContext(tree->context);
    xmlFreeDoc(tree->document);
    free(tree->nodes);
    free(tree);
}

// Building

static const xmlChar *interned(mocra_xml_tree *tree, const char *name, int length) {
    return allocated(xmlDictLookup(tree->document->dict, (const xmlChar *)name, length));
}

static xmlNode *new_text(mocra_xml_tree *tree, const uint8_t *text, size_t length) {
    if (length == 0) text = (const uint8_t *)"";
    return allocated(xmlNewDocTextLen(tree->document, text, length < INT_MAX ? (int)length : INT_MAX));
}

// xmlAddChild would merge adjacent text nodes.
static void append(mocra_xml_tree *tree, uint32_t number, uint32_t parent_number, xmlNode *node) {
    xmlNode *parent = tree->nodes[parent_number];
    node->_private = (void *)(uintptr_t)number;
    node->parent = parent;
    node->prev = parent->last;
    *(parent->last != NULL ? &parent->last->next : &parent->children) = node;
    parent->last = tree->nodes[number] = node;
}

void mocra_xml_add_element(mocra_xml_tree *tree, uint32_t node, uint32_t parent, const char *name) {
    tree->last_element = allocated(xmlNewDocNode(tree->document, NULL, (const xmlChar *)name, NULL));
    append(tree, node, parent, tree->last_element);
}

void mocra_xml_add_text(mocra_xml_tree *tree, uint32_t node, uint32_t parent, const uint8_t *text,
                        size_t length) {
    append(tree, node, parent, new_text(tree, text, length));
}

void mocra_xml_add_attribute(mocra_xml_tree *tree, const char *name, const uint8_t *value, size_t length,
                             uint64_t tag) {
    _Static_assert(sizeof(void *) >= sizeof(tag), "a tag is stored in a pointer");
    xmlNode *element = tree->last_element;
    const xmlChar *key = interned(tree, name, -1);
    xmlAttr *last = NULL;
    for (xmlAttr *other = element->properties; other != NULL; last = other, other = other->next)
        if (other->name == key) return;
    xmlAttr *attribute = allocated(xmlNewDocProp(tree->document, key, NULL));
    xmlNode *content = new_text(tree, value, length);
    content->parent = (xmlNode *)attribute;
    attribute->children = attribute->last = content;
    attribute->_private = (void *)(uintptr_t)tag;
    attribute->parent = element;
    attribute->prev = last;
    *(last != NULL ? &last->next : &element->properties) = attribute;
    // For id().
    if (strcmp(name, "id") == 0) xmlAddID(NULL, tree->document, content->content, attribute);
}

void mocra_xml_declare_namespace(mocra_xml_tree *tree, const char *prefix, const char *uri) {
    // libxml2 refuses a repeated prefix, so the first declaration counts.
    xmlNewNs(tree->last_element, (const xmlChar *)uri, *prefix != '\0' ? (const xmlChar *)prefix : NULL);
}

// The namespace of a name, which loses its prefix if that is declared.
static xmlNs *resolve(mocra_xml_tree *tree, const xmlChar **name, bool takes_default) {
    const char *text = (const char *)*name;
    const char *colon = strchr(text, ':');
    if (colon == NULL && !takes_default) return NULL;
    const xmlChar *prefix = colon != NULL ? interned(tree, text, (int)(colon - text)) : NULL;
    xmlNs *space = xmlSearchNs(tree->document, tree->last_element, prefix);
    if (space == NULL || space->href == NULL || *space->href == '\0') return NULL;
    if (colon != NULL) *name = interned(tree, colon + 1, -1);
    return space;
}

void mocra_xml_resolve_namespaces(mocra_xml_tree *tree) {
    xmlNode *element = tree->last_element;
    element->ns = resolve(tree, &element->name, true);
    for (xmlAttr *attribute = element->properties; attribute != NULL; attribute = attribute->next)
        attribute->ns = resolve(tree, &attribute->name, false);
}

void mocra_xml_tree_finish(mocra_xml_tree *tree) {
    // Otherwise libxml2 counts siblings to find out which of two nodes comes first.
    xmlXPathOrderDocElems(tree->document);
}

// Evaluating

// The wording is ours because libxml2's differs between versions.
static const char *error_text(int code) {
    switch (code) {
    case XPATH_UNFINISHED_LITERAL_ERROR:
        return "unterminated string";
    case XPATH_INVALID_PREDICATE_ERROR:
        return "invalid predicate";
    case XPATH_INVALID_OPERAND:
    case XPATH_INVALID_TYPE:
        return "invalid type of operand or argument";
    default:
        return "invalid expression";
    }
}

static mocra_xml_status failure(const mocra_xml_tree *tree) {
    const xmlError *error = &tree->context->lastError;
    int code = error->code - XML_XPATH_EXPRESSION_OK;
    return (mocra_xml_status){
        .error = error_text(code),
        .offset = error->int1 > 0 ? (size_t)error->int1 : 0,
        .is_too_costly =
            code == XPATH_OP_LIMIT_EXCEEDED || code == XPATH_MEMORY_ERROR || error->code == XML_ERR_NO_MEMORY,
    };
}

mocra_xml_status mocra_xml_check(const char *expression) {
    mocra_xml_tree *tree = mocra_xml_tree_new(1);
    xmlXPathCompExpr *compiled = xmlXPathCtxtCompile(tree->context, (const xmlChar *)expression);
    mocra_xml_status status = compiled != NULL ? (mocra_xml_status){0} : failure(tree);
    xmlXPathFreeCompExpr(compiled);
    mocra_xml_tree_free(tree);
    return status;
}

void mocra_xml_bind_prefix(mocra_xml_tree *tree, const char *prefix, const char *uri) {
    xmlXPathRegisterNs(tree->context, (const xmlChar *)prefix, (const xmlChar *)uri);
}

mocra_xml_status mocra_xml_evaluate(mocra_xml_tree *tree, const char *expression, uint32_t node) {
    if (tree->nodes[node] == NULL)
        return (mocra_xml_status){.error = "XPath cannot start inside a <template> element"};
    xmlXPathFreeObject(tree->result);
    xmlResetError(&tree->context->lastError);
    tree->context->opCount = 0;
    tree->result = xmlXPathNodeEval(tree->nodes[node], (const xmlChar *)expression, tree->context);
    if (tree->result == NULL) return failure(tree);
    tree->is_number = tree->result->type == XPATH_NUMBER;
    if (tree->result->type != XPATH_NODESET) {
        tree->result = allocated(xmlXPathConvertString(tree->result));
        return (mocra_xml_status){.results_count = tree->result->stringval != NULL};
    }
    xmlNodeSet *set = tree->result->nodesetval;
    xmlXPathNodeSetSort(set);
    return (mocra_xml_status){.results_count = set != NULL ? (size_t)set->nodeNr : 0};
}

mocra_xml_result mocra_xml_result_at(const mocra_xml_tree *tree, size_t index) {
    if (tree->result->type != XPATH_NODESET)
        return (mocra_xml_result){.text = (const char *)tree->result->stringval,
                                  .is_number = tree->is_number};
    const xmlNode *node = tree->result->nodesetval->nodeTab[index];
    if (node->type == XML_NAMESPACE_DECL)
        return (mocra_xml_result){.text = (const char *)((const xmlNs *)node)->href};
    if (node->type != XML_ATTRIBUTE_NODE)
        return (mocra_xml_result){.node = (uint32_t)(uintptr_t)node->_private};
    return (mocra_xml_result){
        .is_attribute = true,
        .node = (uint32_t)(uintptr_t)node->parent->_private,
        .tag = (uintptr_t)node->_private,
    };
}
