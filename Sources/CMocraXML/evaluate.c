// Operators and function calls: XPath 1.0, sections 3 and 4. See expression.h.
#include <math.h>
#include <string.h>

#include "expression.h"

// Costs in steps, where one step is a visit to a node.
enum { CALL_COST = 4, BYTES_PER_STEP = 16 };

static bool is_constant(const expression *expression) {
    return !expression->uses_node && !expression->uses_position;
}

static uint64_t text_cost(const evaluator *evaluator, uint32_t node) {
    const entry *entries = evaluator->entries;
    return 2 + entries[entries[node].end].weight - entries[node].weight;
}

// Values for libxml2

// Pushes at most `count_max` nodes, and returns how many.
static uint64_t push_nodes(evaluator *evaluator, expression *operand, focus focus, uint32_t count_max,
                           bool reads_text) {
    node_set *set = xpath_nodes(evaluator, operand, focus);
    xmlXPathObject *object = xml_allocated(xmlXPathNewNodeSet(NULL));
    uint32_t count = 0;
    for (; count < set->count && count < count_max; count++) {
        if (!xpath_spend(evaluator, reads_text ? text_cost(evaluator, set->items[count]) : 1)) break;
        if (xmlXPathNodeSetAddUnique(object->nodesetval, evaluator->entries[set->items[count]].node) < 0)
            evaluator->error = XPATH_MEMORY_ERROR;
    }
    xpath_set_release(set);
    valuePush(evaluator->stack, object);
    return count;
}

// Pushes a node-set as a string. Returns the length of a string.
static uint64_t push_scalar(evaluator *evaluator, expression *operand, focus focus) {
    xmlXPathObject *object;
    if (operand->type == XPATH_BOOLEAN)
        object = xmlXPathNewBoolean(xpath_boolean(evaluator, operand, focus));
    else if (operand->type == XPATH_NUMBER)
        object = xmlXPathNewFloat(xpath_number(evaluator, operand, focus));
    else
        object = xmlXPathWrapString(xpath_string(evaluator, operand, focus));
    valuePush(evaluator->stack, xml_allocated(object));
    return object->stringval != NULL ? strlen((const char *)object->stringval) : 0;
}

// Restores the stack's height after libxml2 has run or was not called.
static void unwind(evaluator *evaluator, int height) {
    if (evaluator->error == 0) evaluator->error = evaluator->stack->error;
    evaluator->stack->error = 0;
    while (evaluator->stack->valueNr > height) xmlXPathFreeObject(valuePop(evaluator->stack));
}

// NULL after an error.
static xmlXPathObject *call(evaluator *evaluator, expression *call, focus focus) {
    int height = evaluator->stack->valueNr;
    int count = 0;
    uint64_t first_length = 0;
    for (expression *argument = call->operands; argument != NULL; argument = argument->next, count++) {
        if (argument->type == XPATH_NODESET && call->operation != OP_CALL) {
            bool reads_all = call->operation == OP_CALL_ON_ALL;
            uint64_t nodes = push_nodes(evaluator, argument, focus, reads_all ? UINT32_MAX : 1, reads_all);
            // id() merges its results pairwise.
            if (call->type == XPATH_NODESET) xpath_spend(evaluator, nodes * nodes / 16);
            continue;
        }
        uint64_t length = push_scalar(evaluator, argument, focus);
        if (count == 0) first_length = length;
        // Searching one string for another can take the product of their lengths.
        xpath_spend(evaluator, length / BYTES_PER_STEP + (count == 1 ? first_length * length / 1024 : 0));
    }
    xmlXPathObject *result = NULL;
    evaluator->context->node = evaluator->entries[focus.node].node;
    if (xpath_spend(evaluator, CALL_COST)) {
        call->function(evaluator->stack, count);
        if (evaluator->stack->error == 0) result = valuePop(evaluator->stack);
    }
    unwind(evaluator, height);
    return result;
}

static bool compare(evaluator *evaluator, expression *comparison, focus focus) {
    int height = evaluator->stack->valueNr;
    uint64_t pairs = 1;
    for (expression *operand = comparison->operands; operand != NULL; operand = operand->next) {
        if (operand->type == XPATH_NODESET)
            pairs *= push_nodes(evaluator, operand, focus, UINT32_MAX, true);
        else
            push_scalar(evaluator, operand, focus);
    }
    operation operation = comparison->operation;
    bool holds = false;
    if (xpath_spend(evaluator, CALL_COST + pairs / 4)) {
        if (operation == OP_EQUAL)
            holds = xmlXPathEqualValues(evaluator->stack);
        else if (operation == OP_UNEQUAL)
            holds = xmlXPathNotEqualValues(evaluator->stack);
        else
            holds = xmlXPathCompareValues(evaluator->stack, operation <= OP_LESS_OR_EQUAL,
                                          operation == OP_LESS || operation == OP_GREATER);
    }
    unwind(evaluator, height);
    return holds;
}

// Expressions by their own type

static node_set *merge(evaluator *evaluator, node_set *left, node_set *right) {
    xpath_spend(evaluator, (uint64_t)left->count + right->count);
    node_set *both = xpath_set_new(left->count + right->count);
    for (uint32_t i = 0, j = 0; i < left->count || j < right->count;) {
        uint32_t one = i < left->count ? left->items[i] : UINT32_MAX;
        uint32_t other = j < right->count ? right->items[j] : UINT32_MAX;
        both->items[both->count++] = one < other ? one : other;
        i += one <= other;
        j += other <= one;
    }
    xpath_set_release(left);
    xpath_set_release(right);
    return both;
}

static node_set *compute_nodes(evaluator *evaluator, expression *expression, focus focus) {
    if (expression->operation == OP_ROOT) return xpath_set_of(0);
    if (expression->operation == OP_CONTEXT) return xpath_set_of(focus.node);
    if (expression->operation == OP_PATH)
        return xpath_follow(evaluator, expression->steps,
                            xpath_nodes(evaluator, expression->operands, focus));
    if (expression->operation == OP_UNION) {
        node_set *left = xpath_nodes(evaluator, expression->operands, focus);
        return merge(evaluator, left, xpath_nodes(evaluator, expression->operands->next, focus));
    }
    xmlXPathObject *result = call(evaluator, expression, focus);
    const xmlNodeSet *elements = result != NULL ? result->nodesetval : NULL;
    node_set *set = xpath_set_new(1);
    for (int i = 0; elements != NULL && i < elements->nodeNr; i++)
        xpath_set_add(&set, evaluator->indexes[(uintptr_t)elements->nodeTab[i]->_private]);
    xmlXPathFreeObject(result);
    xpath_set_sort(evaluator, set);
    return set;
}

static double count_nodes(evaluator *evaluator, expression *operand, focus focus) {
    uint32_t count;
    if (xpath_count(evaluator, operand, focus.node, &count)) return count;
    node_set *set = xpath_nodes(evaluator, operand, focus);
    count = set->count;
    xpath_set_release(set);
    return count;
}

static double calculate(operation operation, double left, double right) {
    if (operation == OP_ADD) return left + right;
    if (operation == OP_SUBTRACT) return left - right;
    if (operation == OP_MULTIPLY) return left * right;
    return operation == OP_DIVIDE ? left / right : fmod(left, right);
}

// Evaluates a numeric expression, or a Boolean one as 0 or 1.
static double compute_number(evaluator *evaluator, expression *expression, focus focus) {
    struct expression *first = expression->operands;
    switch (expression->operation) {
    case OP_OR:
        return xpath_boolean(evaluator, first, focus) || xpath_boolean(evaluator, first->next, focus);
    case OP_AND:
        return xpath_boolean(evaluator, first, focus) && xpath_boolean(evaluator, first->next, focus);
    case OP_NOT:
        return !xpath_boolean(evaluator, first, focus);
    case OP_BOOLEAN:
        return xpath_boolean(evaluator, first, focus);
    case OP_EQUAL ... OP_GREATER_OR_EQUAL:
        return compare(evaluator, expression, focus);
    case OP_ADD ... OP_MODULO: {
        double left = xpath_number(evaluator, first, focus);
        return calculate(expression->operation, left, xpath_number(evaluator, first->next, focus));
    }
    case OP_NEGATE:
        return -xpath_number(evaluator, first, focus);
    case OP_POSITION:
        return focus.position;
    case OP_LAST:
        return focus.size;
    case OP_COUNT:
        return count_nodes(evaluator, first, focus);
    default: {
        xmlXPathObject *result = call(evaluator, expression, focus);
        double number = xmlXPathCastToNumber(result);
        xmlXPathFreeObject(result);
        return number;
    }
    }
}

// Conversions

node_set *xpath_nodes(evaluator *evaluator, expression *expression, focus focus) {
    if (expression->type != XPATH_NODESET && evaluator->error == 0) evaluator->error = XPATH_INVALID_TYPE;
    if (!xpath_spend(evaluator, 1)) return xpath_set_new(0);
    if (!is_constant(expression)) return compute_nodes(evaluator, expression, focus);
    if (!expression->has_value) expression->nodes = compute_nodes(evaluator, expression, focus);
    expression->has_value = true;
    return xpath_set_retain(expression->nodes);
}

xmlChar *xpath_string(evaluator *evaluator, expression *expression, focus focus) {
    xmlChar *string = NULL;
    if (expression->type == XPATH_NUMBER) {
        string = xmlXPathCastNumberToString(xpath_number(evaluator, expression, focus));
    } else if (expression->type == XPATH_BOOLEAN) {
        string = xmlXPathCastBooleanToString(xpath_boolean(evaluator, expression, focus));
    } else if (expression->type == XPATH_NODESET) {
        node_set *set = xpath_nodes(evaluator, expression, focus);
        if (set->count > 0 && xpath_spend(evaluator, text_cost(evaluator, set->items[0])))
            string = xmlXPathCastNodeToString(evaluator->entries[set->items[0]].node);
        xpath_set_release(set);
    } else if (expression->has_value) {
        if (xpath_spend(evaluator, 1 + strlen((const char *)expression->string) / BYTES_PER_STEP))
            string = xmlStrdup(expression->string);
    } else {
        xmlXPathObject *result = call(evaluator, expression, focus);
        string = xml_allocated(xmlXPathCastToString(result));
        xmlXPathFreeObject(result);
        expression->has_value = is_constant(expression);
        if (expression->has_value) expression->string = xml_allocated(xmlStrdup(string));
    }
    return string != NULL ? string : xml_allocated(xmlStrdup((const xmlChar *)""));
}

double xpath_number(evaluator *evaluator, expression *expression, focus focus) {
    if (!xpath_spend(evaluator, 1)) return 0;
    if (expression->type == XPATH_NODESET || expression->type == XPATH_STRING) {
        xmlChar *string = xpath_string(evaluator, expression, focus);
        double number = xmlXPathCastStringToNumber(string);
        xmlFree(string);
        return number;
    }
    if (!expression->has_value) expression->number = compute_number(evaluator, expression, focus);
    expression->has_value = is_constant(expression);
    return expression->number;
}

bool xpath_boolean(evaluator *evaluator, expression *expression, focus focus) {
    if (expression->type == XPATH_NODESET) {
        node_set *set = xpath_nodes(evaluator, expression, focus);
        bool has_nodes = set->count > 0;
        xpath_set_release(set);
        return has_nodes;
    }
    if (expression->type == XPATH_STRING) {
        xmlChar *string = xpath_string(evaluator, expression, focus);
        bool has_text = string[0] != '\0';
        xmlFree(string);
        return has_text;
    }
    double number = xpath_number(evaluator, expression, focus);
    return number != 0 && !isnan(number);
}
