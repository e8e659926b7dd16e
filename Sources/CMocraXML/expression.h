// An XPath expression as a tree, and the index of a document that it is evaluated on.
//
// libxml2 merges node-sets by comparing every pair of nodes, which is quadratic for "//tr//a", ".." and "|",
// and its operation limit does not count that work. So location paths are evaluated here, on sorted indexes.
// libxml2 still supplies the tree, the function library, comparisons and conversions.
#ifndef MOCRA_EXPRESSION_H
#define MOCRA_EXPRESSION_H

#if !__has_include(<libxml/xpath.h>)
#error "this product needs libxml2-dev, and mocra's package trait Full"
#endif

#include <libxml/xpath.h>
#include <libxml/xpathInternals.h>
#include <stdbool.h>
#include <stdint.h>

// The index

// Entries are in document order. The document is entry 0, and an element's attributes directly follow it.
typedef struct entry {
    xmlNode *node;
    const xmlChar *name;
    // The cost of reading the text of all entries before this one.
    uint64_t weight;
    uint32_t parent;
    // The previous sibling, or 0.
    uint32_t previous;
    // The first entry after this one's attributes and descendants.
    uint32_t end;
    uint8_t type;
} entry;

typedef struct evaluator {
    // A last, extra entry has the total weight.
    entry *entries;
    uint32_t count;
    // The entry of an element or text, by the number in its `_private`.
    uint32_t *indexes;
    xmlXPathContext *context;
    // The stack on which libxml2 takes arguments.
    xmlXPathParserContext *stack;
    uint64_t steps_left;
    // An xmlXPathError. Once it is set, results and cached values are void.
    int error;
} evaluator;

// Entries in ascending order, shared by reference counting.
typedef struct node_set {
    uint32_t references;
    uint32_t count;
    uint32_t capacity;
    uint32_t items[];
} node_set;

// Expressions

typedef enum axis {
    AXIS_SELF,
    AXIS_ATTRIBUTE,
    AXIS_CHILD,
    AXIS_DESCENDANT,
    AXIS_DESCENDANT_OR_SELF,
    AXIS_FOLLOWING_SIBLING,
    AXIS_FOLLOWING,
    AXIS_PRECEDING_SIBLING,
    AXIS_PRECEDING,
    AXIS_PARENT,
    AXIS_ANCESTOR,
    AXIS_ANCESTOR_OR_SELF,
    // Predicates on a whole node-set, as in "(//a)[1]".
    AXIS_FILTER,
} axis;

typedef struct expression expression;

typedef struct step {
    struct step *next;
    axis axis;
    // An xmlElementType, or 0 for node(). A NULL name is "*".
    uint8_t type;
    const xmlChar *name;
    const xmlChar *namespace_uri;
    expression *predicates;
    // The first predicate that depends on a position. Those before it are tested node by node.
    expression *positional;
    // How many nodes of the axis can matter.
    uint32_t limit;
    // A node matches only if the following steps select something from it.
    bool needs_rest;
    // The last evaluation, because the rows of a table reach the same ancestors.
    node_set *last_input;
    node_set *last_output;
    // By entry, allocated on demand: results of the predicates, the next entry on the axis that may match,
    // and the number of matches from an entry on.
    uint8_t *verdicts;
    uint32_t *skips;
    uint32_t *counts;
} step;

typedef enum operation {
    OP_STRING,
    OP_NUMBER,
    OP_ROOT,
    OP_CONTEXT,
    OP_PATH,
    OP_UNION,
    OP_OR,
    OP_AND,
    OP_EQUAL,
    OP_UNEQUAL,
    OP_LESS,
    OP_LESS_OR_EQUAL,
    OP_GREATER,
    OP_GREATER_OR_EQUAL,
    OP_ADD,
    OP_SUBTRACT,
    OP_MULTIPLY,
    OP_DIVIDE,
    OP_MODULO,
    OP_NEGATE,
    OP_NOT,
    OP_BOOLEAN,
    OP_POSITION,
    OP_LAST,
    OP_COUNT,
    // Functions of libxml2, by what they read of a node-set: its first node's text or name, or all its text.
    OP_CALL,
    OP_CALL_ON_NAME,
    OP_CALL_ON_ALL,
} operation;

struct expression {
    operation operation;
    xmlXPathObjectType type;
    // A list of operands or arguments. A path starts at its only operand.
    expression *operands;
    // The next operand or predicate.
    expression *next;
    step *steps;
    xmlXPathFunction function;
    bool uses_node;
    bool uses_position;
    // An expression that uses neither the context node nor its position is evaluated once and cached here.
    bool has_value;
    double number;
    xmlChar *string;
    node_set *nodes;
};

typedef struct focus {
    uint32_t node;
    uint32_t position;
    uint32_t size;
} focus;

// Aborts if `pointer` is NULL.
void *xml_allocated(const void *pointer);

// NULL for what only libxml2 evaluates: the namespace axis, very deep nesting, and its extensions of the
// grammar. With `wants_first`, a node-set may lack all but its first node.
expression *xpath_parse(const char *text, xmlXPathContext *context, bool wants_first);
void xpath_free(expression *expression);

// These convert as XPath does. The caller releases a node-set and frees a string.
node_set *xpath_nodes(evaluator *evaluator, expression *expression, focus focus);
xmlChar *xpath_string(evaluator *evaluator, expression *expression, focus focus);
double xpath_number(evaluator *evaluator, expression *expression, focus focus);
bool xpath_boolean(evaluator *evaluator, expression *expression, focus focus);

// Consumes `input`.
node_set *xpath_follow(evaluator *evaluator, step *steps, node_set *input);
// Counts what a path selects, without listing it. False if the path has no such shortcut.
bool xpath_count(evaluator *evaluator, expression *path, uint32_t node, uint32_t *count);

node_set *xpath_set_new(uint32_t capacity);
node_set *xpath_set_of(uint32_t node);
// The set must not be shared yet.
void xpath_set_add(node_set **set, uint32_t node);
void xpath_set_sort(evaluator *evaluator, node_set *set);
node_set *xpath_set_retain(node_set *set);
void xpath_set_release(node_set *set);

// Whether the evaluation may go on after this much more work.
static inline bool xpath_spend(evaluator *evaluator, uint64_t steps) {
    if (evaluator->error == 0 && evaluator->steps_left < steps) {
        evaluator->error = XPATH_OP_LIMIT_EXCEEDED;
        evaluator->steps_left = 0;
    }
    if (evaluator->error == 0) evaluator->steps_left -= steps;
    return evaluator->error == 0;
}

#endif
