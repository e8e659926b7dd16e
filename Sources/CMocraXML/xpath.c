// See mocra_xml.h.
#if !__has_include(<libxml/xpath.h>)
#error "this product needs libxml2-dev, and mocra's package trait Full"
#endif

#include <libxml/parser.h>
#include <libxml/tree.h>
#include <libxml/valid.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "expression.h"
#include "mocra_xml.h"

// The limit of one evaluation is about a second's work, plus some passes over the tree. All evaluations on a
// tree together may take a few times that.
enum { STEPS_MAX = 20 * 1000 * 1000, STEPS_PER_NODE = 64, TREE_STEPS_FACTOR = 3, TREE_STEPS_PER_NODE = 1024 };
// The steps charged for the caller's handling of each result.
enum { RESULT_STEPS = 4 };
enum { PARSED_MAX = 128, STACK_CAPACITY = 16 };

#if LIBXML_VERSION >= 21200
typedef const xmlError reported_error;
#else
typedef xmlError reported_error;
#endif

// A parsed expression with its caches for this tree. A module evaluates the same ones for every row.
typedef struct parsed {
    char *text;
    bool wants_first;
    expression *expression;
} parsed;

struct mocra_xml_tree {
    xmlDoc *document;
    xmlXPathContext *context;
    xmlNode **nodes;
    xmlNode *last_element;
    // Its attributes, by open addressing on their interned names. A slot of another element counts as free.
    xmlAttr **slots;
    size_t slot_count;
    size_t attribute_count;
    xmlAttr *last_attribute;
    evaluator evaluator;
    uint64_t steps_left;
    parsed parsed[PARSED_MAX];
    size_t parsed_count;
    // The last result is one of these two.
    node_set *result_nodes;
    xmlXPathObject *result;
    bool is_number;
};

void *xml_allocated(const void *pointer) {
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
    mocra_xml_tree *tree = xml_allocated(calloc(1, sizeof(*tree)));
    tree->document = xml_allocated(xmlNewDoc(NULL));
    tree->document->dict = xml_allocated(xmlDictCreate());
    tree->context = xml_allocated(xmlXPathNewContext(tree->document));
    tree->context->error = ignore_error;
    tree->nodes = xml_allocated(calloc(nodes_count, sizeof(*tree->nodes)));
    tree->nodes[0] = (xmlNode *)tree->document;
    tree->evaluator = (evaluator){.count = 1, .context = tree->context};
    tree->evaluator.indexes = xml_allocated(calloc(nodes_count, sizeof(*tree->evaluator.indexes)));
    return tree;
}

static void forget_expressions(mocra_xml_tree *tree) {
    while (tree->parsed_count > 0) {
        parsed *last = &tree->parsed[--tree->parsed_count];
        xpath_free(last->expression);
        free(last->text);
    }
}

void mocra_xml_tree_free(mocra_xml_tree *tree) {
    forget_expressions(tree);
    if (tree->evaluator.stack != NULL) xmlXPathFreeParserContext(tree->evaluator.stack);
    free(tree->evaluator.entries);
    free(tree->evaluator.indexes);
    xpath_set_release(tree->result_nodes);
    xmlXPathFreeObject(tree->result);
    xmlXPathFreeContext(tree->context);
    xmlFreeDoc(tree->document);
    free(tree->slots);
    free(tree->nodes);
    free(tree);
}

// Building

static const xmlChar *interned(mocra_xml_tree *tree, const char *name, int length) {
    return xml_allocated(xmlDictLookup(tree->document->dict, (const xmlChar *)name, length));
}

static xmlNode *new_text(mocra_xml_tree *tree, const uint8_t *text, size_t length) {
    if (length == 0) text = (const uint8_t *)"";
    return xml_allocated(xmlNewDocTextLen(tree->document, text, length < INT_MAX ? (int)length : INT_MAX));
}

// xmlAddChild would merge adjacent text nodes.
static void append(mocra_xml_tree *tree, uint32_t number, uint32_t parent_number, xmlNode *node) {
    xmlNode *parent = tree->nodes[parent_number];
    node->_private = (void *)(uintptr_t)number;
    node->parent = parent;
    node->prev = parent->last;
    *(parent->last != NULL ? &parent->last->next : &parent->children) = node;
    parent->last = tree->nodes[number] = node;
    tree->evaluator.indexes[number] = tree->evaluator.count++;
}

void mocra_xml_add_element(mocra_xml_tree *tree, uint32_t node, uint32_t parent, const char *name) {
    tree->last_element = xml_allocated(xmlNewDocNode(tree->document, NULL, (const xmlChar *)name, NULL));
    tree->attribute_count = 0;
    tree->last_attribute = NULL;
    append(tree, node, parent, tree->last_element);
}

void mocra_xml_add_text(mocra_xml_tree *tree, uint32_t node, uint32_t parent, const uint8_t *text,
                        size_t length) {
    append(tree, node, parent, new_text(tree, text, length));
}

// The slot of the last element's attribute with this name, or a free one.
static xmlAttr **slot_of(const mocra_xml_tree *tree, const xmlChar *key) {
    for (size_t index = (uint64_t)(uintptr_t)key * 0x9E3779B97F4A7C15u >> 32;; index++) {
        xmlAttr **slot = &tree->slots[index & (tree->slot_count - 1)];
        if (*slot == NULL || (*slot)->parent != tree->last_element || (*slot)->name == key) return slot;
    }
}

static void reserve_slot(mocra_xml_tree *tree) {
    if (2 * tree->attribute_count < tree->slot_count) return;
    free(tree->slots);
    tree->slot_count = tree->slot_count == 0 ? 32 : 4 * tree->slot_count;
    tree->slots = xml_allocated(calloc(tree->slot_count, sizeof(*tree->slots)));
    for (xmlAttr *known = tree->last_element->properties; known != NULL; known = known->next)
        *slot_of(tree, known->name) = known;
}

void mocra_xml_add_attribute(mocra_xml_tree *tree, const char *name, const uint8_t *value, size_t length,
                             uint64_t tag) {
    _Static_assert(sizeof(void *) >= sizeof(tag), "a tag is stored in a pointer");
    xmlNode *element = tree->last_element;
    const xmlChar *key = interned(tree, name, -1);
    reserve_slot(tree);
    xmlAttr **slot = slot_of(tree, key), *last = tree->last_attribute;
    // Of two attributes with one name, the first counts.
    if (*slot != NULL && (*slot)->parent == element) return;
    xmlAttr *attribute = xml_allocated(xmlNewDocProp(tree->document, key, NULL));
    xmlNode *content = new_text(tree, value, length);
    content->parent = (xmlNode *)attribute;
    attribute->children = attribute->last = content;
    attribute->_private = (void *)(uintptr_t)tag;
    attribute->parent = element;
    attribute->prev = last;
    *(last != NULL ? &last->next : &element->properties) = attribute;
    *slot = tree->last_attribute = attribute;
    tree->attribute_count++;
    tree->evaluator.count++;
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

static uint32_t index_of(const evaluator *evaluator, const xmlNode *node) {
    return node != NULL ? evaluator->indexes[(uintptr_t)node->_private] : 0;
}

static void add_entry(evaluator *evaluator, uint32_t at, xmlNode *node, const xmlChar *text) {
    bool is_attribute = node->type == XML_ATTRIBUTE_NODE;
    evaluator->entries[at] = (entry){
        .node = node,
        .name = node->name,
        .weight = evaluator->entries[at].weight,
        .parent = index_of(evaluator, node->parent),
        .previous = is_attribute ? 0 : index_of(evaluator, node->prev),
        .end = at + 1,
        .type = (uint8_t)node->type,
    };
    evaluator->entries[at + 1].weight = evaluator->entries[at].weight + 1 + (uint64_t)xmlStrlen(text) / 64;
}

static void build_index(evaluator *evaluator, xmlNode *node) {
    entry *entries = evaluator->entries = xml_allocated(calloc(evaluator->count + 1, sizeof(*entries)));
    for (uint32_t at = 0; node != NULL;) {
        add_entry(evaluator, at++, node, node->type == XML_TEXT_NODE ? node->content : NULL);
        xmlAttr *attribute = node->type == XML_ELEMENT_NODE ? node->properties : NULL;
        for (; attribute != NULL; attribute = attribute->next)
            add_entry(evaluator, at++, (xmlNode *)attribute, attribute->children->content);
        xmlNode *next = node->children;
        for (; next == NULL && node != NULL; node = node->parent) {
            entries[index_of(evaluator, node)].end = at;
            next = node->next;
        }
        node = next;
    }
}

void mocra_xml_tree_finish(mocra_xml_tree *tree) {
    build_index(&tree->evaluator, (xmlNode *)tree->document);
    tree->steps_left = TREE_STEPS_FACTOR * STEPS_MAX + TREE_STEPS_PER_NODE * (uint64_t)tree->evaluator.count;
    xmlXPathParserContext *stack =
        xml_allocated(xmlXPathNewParserContext((const xmlChar *)"", tree->context));
    tree->evaluator.stack = stack;
    // libxml2 2.9 allocates this only when it evaluates an expression itself.
    if (stack->valueTab == NULL) {
        stack->valueTab = xml_allocated(xmlMalloc(STACK_CAPACITY * sizeof(*stack->valueTab)));
        stack->valueMax = STACK_CAPACITY;
    }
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

mocra_xml_status mocra_xml_check(const char *text) {
    mocra_xml_tree *tree = mocra_xml_tree_new(1);
    xmlXPathCompExpr *compiled = xmlXPathCtxtCompile(tree->context, (const xmlChar *)text);
    mocra_xml_status status = compiled != NULL ? (mocra_xml_status){0} : failure(tree);
    expression *parsed = xpath_parse(text, tree->context, false);
    status.is_absolute = parsed != NULL && !parsed->uses_node;
    xpath_free(parsed);
    xmlXPathFreeCompExpr(compiled);
    mocra_xml_tree_free(tree);
    return status;
}

void mocra_xml_bind_prefix(mocra_xml_tree *tree, const char *prefix, const char *uri) {
    const xmlChar *bound = xmlXPathNsLookup(tree->context, (const xmlChar *)prefix);
    if (xmlStrEqual(bound, (const xmlChar *)uri)) return;
    // Parsed expressions point to the URI that is replaced.
    if (bound != NULL) forget_expressions(tree);
    xmlXPathRegisterNs(tree->context, (const xmlChar *)prefix, (const xmlChar *)uri);
}

static expression *parse_once(mocra_xml_tree *tree, const char *text, bool wants_first) {
    for (size_t i = 0; i < tree->parsed_count; i++)
        if (tree->parsed[i].wants_first == wants_first && strcmp(tree->parsed[i].text, text) == 0)
            return tree->parsed[i].expression;
    expression *fresh = xpath_parse(text, tree->context, wants_first);
    if (fresh == NULL) return NULL;
    if (tree->parsed_count == PARSED_MAX) forget_expressions(tree);
    tree->parsed[tree->parsed_count++] = (parsed){xml_allocated(strdup(text)), wants_first, fresh};
    return fresh;
}

static mocra_xml_status evaluate(mocra_xml_tree *tree, expression *expression, uint32_t node) {
    evaluator *evaluator = &tree->evaluator;
    focus focus = {evaluator->indexes[node], 1, 1};
    tree->is_number = expression->type == XPATH_NUMBER;
    size_t count = 1;
    if (expression->type == XPATH_NODESET) {
        tree->result_nodes = xpath_nodes(evaluator, expression, focus);
        count = tree->result_nodes->count;
    } else {
        tree->result = xml_allocated(xmlXPathWrapString(xpath_string(evaluator, expression, focus)));
    }
    if (xpath_spend(evaluator, RESULT_STEPS * count)) return (mocra_xml_status){.results_count = count};
    forget_expressions(tree);
    return (mocra_xml_status){
        .error = error_text(evaluator->error),
        .is_too_costly =
            evaluator->error == XPATH_OP_LIMIT_EXCEEDED || evaluator->error == XPATH_MEMORY_ERROR,
    };
}

static mocra_xml_status evaluate_in_libxml2(mocra_xml_tree *tree, const char *text, uint32_t node) {
    xmlResetError(&tree->context->lastError);
    // Add one, because libxml2 treats 0 as unlimited.
    tree->context->opLimit = tree->evaluator.steps_left + 1;
    tree->context->opCount = 0;
    tree->result = xmlXPathNodeEval(tree->nodes[node], (const xmlChar *)text, tree->context);
    xpath_spend(&tree->evaluator, tree->context->opCount);
    if (tree->result == NULL) return failure(tree);
    tree->is_number = tree->result->type == XPATH_NUMBER;
    if (tree->result->type != XPATH_NODESET) {
        tree->result = xml_allocated(xmlXPathConvertString(tree->result));
        return (mocra_xml_status){.results_count = tree->result->stringval != NULL};
    }
    xmlNodeSet *set = tree->result->nodesetval;
    xmlXPathNodeSetSort(set);
    return (mocra_xml_status){.results_count = set != NULL ? (size_t)set->nodeNr : 0};
}

mocra_xml_status mocra_xml_evaluate(mocra_xml_tree *tree, const char *text, uint32_t node, bool wants_first) {
    if (tree->nodes[node] == NULL)
        return (mocra_xml_status){.error = "XPath cannot start inside a <template> element"};
    xmlXPathFreeObject(tree->result);
    xpath_set_release(tree->result_nodes);
    tree->result = NULL;
    tree->result_nodes = NULL;
    uint64_t steps = STEPS_MAX + STEPS_PER_NODE * (uint64_t)tree->evaluator.count;
    if (steps > tree->steps_left) steps = tree->steps_left;
    tree->evaluator.steps_left = steps;
    tree->evaluator.error = 0;
    expression *parsed = parse_once(tree, text, wants_first);
    mocra_xml_status status =
        parsed != NULL ? evaluate(tree, parsed, node) : evaluate_in_libxml2(tree, text, node);
    tree->steps_left -= steps - tree->evaluator.steps_left;
    return status;
}

mocra_xml_result mocra_xml_result_at(const mocra_xml_tree *tree, size_t index) {
    if (tree->result_nodes == NULL && tree->result->type != XPATH_NODESET)
        return (mocra_xml_result){.text = (const char *)tree->result->stringval,
                                  .is_number = tree->is_number};
    const xmlNode *node = tree->result_nodes != NULL
                              ? tree->evaluator.entries[tree->result_nodes->items[index]].node
                              : tree->result->nodesetval->nodeTab[index];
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
