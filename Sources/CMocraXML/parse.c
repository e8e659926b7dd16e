// From the text of an XPath 1.0 expression to its tree. libxml2 has reported any syntax error before.
#include <stdlib.h>
#include <string.h>

#include "expression.h"

// The limit covers both nesting and chains of operators, because evaluation recurses through both.
enum { DEPTH_MAX = 200, DEPTH_PER_NESTING = 5 };

typedef struct parser {
    const char *at;
    xmlXPathContext *context;
    unsigned depth;
    bool is_failed;
} parser;

static const char *const AXES[] = {
    "self",      "attribute",         "child",     "descendant", "descendant-or-self", "following-sibling",
    "following", "preceding-sibling", "preceding", "parent",     "ancestor",           "ancestor-or-self",
};

// Operators by ascending precedence. Each comes before any operator that is a prefix of it.
static const struct {
    const char *text;
    unsigned precedence;
    operation operation;
} OPERATORS[] = {
    {"or", 0, OP_OR},
    {"and", 1, OP_AND},
    {"=", 2, OP_EQUAL},
    {"!=", 2, OP_UNEQUAL},
    {"<=", 3, OP_LESS_OR_EQUAL},
    {"<", 3, OP_LESS},
    {">=", 3, OP_GREATER_OR_EQUAL},
    {">", 3, OP_GREATER},
    {"+", 4, OP_ADD},
    {"-", 4, OP_SUBTRACT},
    {"*", 5, OP_MULTIPLY},
    {"div", 5, OP_DIVIDE},
    {"mod", 5, OP_MODULO},
};

// Any other function is an OP_CALL that returns a string.
static const struct {
    const char *name;
    operation operation;
    xmlXPathObjectType type;
} FUNCTIONS[] = {
    {"not", OP_NOT, XPATH_BOOLEAN},
    {"boolean", OP_BOOLEAN, XPATH_BOOLEAN},
    {"position", OP_POSITION, XPATH_NUMBER},
    {"last", OP_LAST, XPATH_NUMBER},
    {"count", OP_COUNT, XPATH_NUMBER},
    {"sum", OP_CALL_ON_ALL, XPATH_NUMBER},
    {"id", OP_CALL_ON_ALL, XPATH_NODESET},
    {"name", OP_CALL_ON_NAME, XPATH_STRING},
    {"local-name", OP_CALL_ON_NAME, XPATH_STRING},
    {"namespace-uri", OP_CALL_ON_NAME, XPATH_STRING},
    {"starts-with", OP_CALL, XPATH_BOOLEAN},
    {"contains", OP_CALL, XPATH_BOOLEAN},
    {"true", OP_CALL, XPATH_BOOLEAN},
    {"false", OP_CALL, XPATH_BOOLEAN},
    {"lang", OP_CALL, XPATH_BOOLEAN},
    {"string-length", OP_CALL, XPATH_NUMBER},
    {"number", OP_CALL, XPATH_NUMBER},
    {"floor", OP_CALL, XPATH_NUMBER},
    {"ceiling", OP_CALL, XPATH_NUMBER},
    {"round", OP_CALL, XPATH_NUMBER},
};

#define COUNT(array) (sizeof(array) / sizeof(*(array)))

// Tokens

static const char *behind_spaces(const char *at) {
    return at + strspn(at, " \t\r\n");
}

static bool take(parser *parser, const char *text) {
    parser->at = behind_spaces(parser->at);
    if (parser->is_failed || strncmp(parser->at, text, strlen(text)) != 0) return false;
    parser->at += strlen(text);
    return true;
}

static void expect(parser *parser, const char *text) {
    if (!take(parser, text)) parser->is_failed = true;
}

static bool is_digit(char character) {
    return character >= '0' && character <= '9';
}

static size_t name_length(const char *at) {
    for (size_t length = 0;; length++) {
        uint8_t byte = (uint8_t)at[length];
        bool may_start = ((byte | 0x20) >= 'a' && (byte | 0x20) <= 'z') || byte == '_' || byte >= 0x80;
        if (!may_start && (length == 0 || !(is_digit(at[length]) || byte == '-' || byte == '.')))
            return length;
    }
}

// Takes a name only together with the token that follows it.
static bool take_name(parser *parser, const char *name, const char *following) {
    const char *start = parser->at = behind_spaces(parser->at);
    if (name_length(start) == strlen(name) && take(parser, name) && take(parser, following)) return true;
    parser->at = start;
    return false;
}

static const xmlChar *interned(parser *parser, size_t length) {
    const xmlChar *name = xmlDictLookup(parser->context->doc->dict, (const xmlChar *)parser->at, (int)length);
    parser->at += length;
    return xml_allocated(name);
}

// Early termination of paths

static bool is_sideways(const step *step) {
    return step->axis >= AXIS_FOLLOWING_SIBLING && step->axis <= AXIS_PRECEDING;
}

static bool descends(const step *step) {
    while (step != NULL && step->axis <= AXIS_DESCENDANT_OR_SELF) step = step->next;
    return step == NULL;
}

// Lets a path stop early if only its first node matters, or only whether it has any.
static void narrow(expression *expression, bool wants_any) {
    if (expression->operation == OP_UNION) {
        narrow(expression->operands, wants_any);
        narrow(expression->operands->next, wants_any);
    }
    bool has_rest_test = false;
    for (step *step = expression->steps; step != NULL; step = step->next) {
        if (step->positional != NULL || step->axis == AXIS_FILTER) continue;
        if (step->next == NULL) {
            if (wants_any || step->axis <= AXIS_FOLLOWING) step->limit = 1;
        } else if (wants_any ? is_sideways(step) && !has_rest_test
                             : step->axis == AXIS_FOLLOWING_SIBLING && descends(step->next)) {
            step->needs_rest = has_rest_test = true;
            step->limit = 1;
        }
    }
}

// The last position at which a predicate can hold.
static uint32_t limit_of(const expression *predicate) {
    operation operation = predicate->operation;
    if ((operation == OP_EQUAL || operation == OP_LESS || operation == OP_LESS_OR_EQUAL) &&
        predicate->operands->operation == OP_POSITION)
        predicate = predicate->operands->next;
    return predicate->operation == OP_NUMBER && predicate->number < 1e9 ? (uint32_t)predicate->number
                                                                        : UINT32_MAX;
}

// Expressions

static expression *make(operation operation, xmlXPathObjectType type, expression *operands) {
    expression *made = xml_allocated(calloc(1, sizeof(*made)));
    *made = (expression){.operation = operation, .type = type, .operands = operands};
    made->uses_node = operation == OP_CONTEXT;
    made->uses_position = operation == OP_POSITION || operation == OP_LAST;
    bool wants_any =
        operation == OP_OR || operation == OP_AND || operation == OP_NOT || operation == OP_BOOLEAN;
    bool wants_first = (operation >= OP_ADD && operation <= OP_NEGATE) || operation == OP_CALL ||
                       operation == OP_CALL_ON_NAME;
    for (expression *operand = operands; operand != NULL; operand = operand->next) {
        made->uses_node |= operand->uses_node;
        made->uses_position |= operand->uses_position;
        if (wants_any || wants_first) narrow(operand, wants_any);
    }
    return made;
}

static expression *parse_expression(parser *parser);

static step *new_step(axis axis) {
    step *made = xml_allocated(calloc(1, sizeof(*made)));
    *made = (step){.axis = axis, .limit = UINT32_MAX};
    return made;
}

static void parse_predicates(parser *parser, step *step) {
    for (expression **link = &step->predicates; take(parser, "["); link = &(*link)->next) {
        expression *predicate = *link = parse_expression(parser);
        expect(parser, "]");
        narrow(predicate, true);
        if (step->positional == NULL && (predicate->type == XPATH_NUMBER || predicate->uses_position)) {
            step->positional = predicate;
            step->limit = limit_of(predicate);
        }
    }
}

static bool parse_node_type(parser *parser, uint8_t *type) {
    if (take_name(parser, "node", "("))
        *type = 0;
    else if (take_name(parser, "text", "("))
        *type = XML_TEXT_NODE;
    else if (take_name(parser, "comment", "("))
        *type = XML_COMMENT_NODE;
    else
        return false;
    expect(parser, ")");
    return true;
}

static void parse_name_test(parser *parser, step *step) {
    step->type = step->axis == AXIS_ATTRIBUTE ? XML_ATTRIBUTE_NODE : XML_ELEMENT_NODE;
    if (take(parser, "*")) return;
    size_t length = name_length(parser->at);
    if (length > 0 && parser->at[length] == ':') {
        step->namespace_uri = xmlXPathNsLookup(parser->context, interned(parser, length));
        if (step->namespace_uri == NULL) parser->is_failed = true;
        parser->at++;
        if (take(parser, "*")) return;
        length = name_length(parser->at);
    }
    if (length == 0) parser->is_failed = true;
    step->name = interned(parser, length);
}

static step *parse_step(parser *parser) {
    if (take(parser, "..")) return new_step(AXIS_PARENT);
    if (take(parser, ".")) return new_step(AXIS_SELF);
    step *step = new_step(take(parser, "@") ? AXIS_ATTRIBUTE : AXIS_CHILD);
    for (size_t i = 0; i < COUNT(AXES) && step->axis == AXIS_CHILD; i++)
        if (take_name(parser, AXES[i], "::")) step->axis = (axis)i;
    if (!parse_node_type(parser, &step->type)) parse_name_test(parser, step);
    parse_predicates(parser, step);
    return step;
}

// Appends a step, which follows "//" if `is_deep`. Returns the new end of the list.
static step **append_step(parser *parser, step **link, bool is_deep) {
    step *step = parse_step(parser);
    if (is_deep && step->axis == AXIS_CHILD && step->positional == NULL) {
        step->axis = AXIS_DESCENDANT;
    } else if (is_deep) {
        *link = new_step(AXIS_DESCENDANT_OR_SELF);
        link = &(*link)->next;
    }
    *link = step;
    return &step->next;
}

static expression *parse_call(parser *parser, size_t length) {
    const char *name = (const char *)interned(parser, length);
    expression *arguments = NULL;
    expect(parser, "(");
    if (!take(parser, ")")) {
        expression **link = &arguments;
        do {
            *link = parse_expression(parser);
            link = &(*link)->next;
        } while (take(parser, ","));
        expect(parser, ")");
    }
    operation operation = OP_CALL;
    xmlXPathObjectType type = XPATH_STRING;
    for (size_t i = 0; i < COUNT(FUNCTIONS); i++) {
        if (strcmp(FUNCTIONS[i].name, name) != 0) continue;
        operation = FUNCTIONS[i].operation;
        type = FUNCTIONS[i].type;
    }
    bool takes_one = operation == OP_NOT || operation == OP_BOOLEAN || operation == OP_COUNT;
    if (takes_one && (arguments == NULL || arguments->next != NULL)) parser->is_failed = true;
    // The default argument of string(), name() and the like.
    if (arguments == NULL && operation >= OP_CALL && type != XPATH_BOOLEAN)
        arguments = make(OP_CONTEXT, XPATH_NODESET, NULL);
    expression *call = make(operation, type, arguments);
    call->uses_node |= strcmp(name, "lang") == 0;
    call->function = xmlXPathFunctionLookup(parser->context, (const xmlChar *)name);
    if (call->function == NULL) parser->is_failed = true;
    return call;
}

static expression *parse_literal(parser *parser, bool is_number) {
    expression *literal =
        make(is_number ? OP_NUMBER : OP_STRING, is_number ? XPATH_NUMBER : XPATH_STRING, NULL);
    const char *start = parser->at + !is_number;
    const char *end = is_number ? start + strspn(start, "0123456789") : strchrnul(start, *parser->at);
    if (is_number && *end == '.') end += 1 + strspn(end + 1, "0123456789");
    if (!is_number && *end == '\0') parser->is_failed = true;
    literal->string = xml_allocated(xmlStrndup((const xmlChar *)start, (int)(end - start)));
    literal->number = xmlXPathStringEvalNumber(literal->string);
    literal->has_value = true;
    parser->at = end + (!is_number && *end != '\0');
    return literal;
}

// Returns NULL if a location path comes next.
static expression *parse_primary(parser *parser) {
    if (take(parser, "(")) {
        expression *inner = parse_expression(parser);
        expect(parser, ")");
        return inner;
    }
    const char *at = parser->at;
    if (*at == '"' || *at == '\'') return parse_literal(parser, false);
    if (is_digit(at[0]) || (at[0] == '.' && is_digit(at[1]))) return parse_literal(parser, true);
    size_t length = name_length(at);
    uint8_t type;
    bool is_call = length > 0 && *behind_spaces(at + length) == '(' && !parse_node_type(parser, &type);
    parser->at = at;
    return is_call ? parse_call(parser, length) : NULL;
}

static expression *parse_path(parser *parser) {
    expression *start = parse_primary(parser);
    step *steps = NULL;
    step **link = &steps;
    if (start != NULL) {
        if (*behind_spaces(parser->at) == '[') {
            parse_predicates(parser, steps = new_step(AXIS_FILTER));
            link = &steps->next;
        }
    } else if (*parser->at == '/') {
        start = make(OP_ROOT, XPATH_NODESET, NULL);
        const char *next = behind_spaces(parser->at + 1);
        if (name_length(next) == 0 && (*next == '\0' || strchr("/.@*", *next) == NULL)) parser->at++;
    } else {
        start = make(OP_CONTEXT, XPATH_NODESET, NULL);
        link = append_step(parser, link, false);
    }
    for (bool is_deep; (is_deep = take(parser, "//")) || take(parser, "/");)
        link = append_step(parser, link, is_deep);
    if (steps == NULL) return start;
    expression *path = make(OP_PATH, XPATH_NODESET, start);
    path->steps = steps;
    return path;
}

static void deepen(parser *parser, unsigned levels) {
    parser->depth += levels;
    if (parser->depth > DEPTH_MAX) parser->is_failed = true;
}

static expression *parse_unary(parser *parser) {
    if (take(parser, "-")) {
        deepen(parser, 1);
        return make(OP_NEGATE, XPATH_NUMBER, parse_unary(parser));
    }
    expression *left = parse_path(parser);
    while (take(parser, "|")) {
        deepen(parser, 1);
        left->next = parse_path(parser);
        left = make(OP_UNION, XPATH_NODESET, left);
    }
    return left;
}

static expression *parse_binary(parser *parser, unsigned precedence_min) {
    expression *left = parse_unary(parser);
    for (size_t i = 0; i < COUNT(OPERATORS);) {
        if (OPERATORS[i].precedence < precedence_min || !take(parser, OPERATORS[i].text)) {
            i++;
            continue;
        }
        deepen(parser, 1);
        left->next = parse_binary(parser, OPERATORS[i].precedence + 1);
        left = make(OPERATORS[i].operation, OPERATORS[i].operation >= OP_ADD ? XPATH_NUMBER : XPATH_BOOLEAN,
                    left);
        i = 0;
    }
    return left;
}

static expression *parse_expression(parser *parser) {
    deepen(parser, DEPTH_PER_NESTING);
    expression *parsed = parser->is_failed ? make(OP_ROOT, XPATH_NODESET, NULL) : parse_binary(parser, 0);
    parser->depth -= DEPTH_PER_NESTING;
    return parsed;
}

expression *xpath_parse(const char *text, xmlXPathContext *context, bool wants_first) {
    parser parser = {.at = text, .context = context};
    expression *parsed = parse_expression(&parser);
    if (parser.is_failed || *behind_spaces(parser.at) != '\0') {
        xpath_free(parsed);
        return NULL;
    }
    if (wants_first) narrow(parsed, false);
    return parsed;
}

void xpath_free(expression *list) {
    for (expression *next; list != NULL; list = next) {
        for (step *step = list->steps, *later; step != NULL; step = later) {
            later = step->next;
            xpath_free(step->predicates);
            xpath_set_release(step->last_input);
            xpath_set_release(step->last_output);
            free(step->verdicts);
            free(step->skips);
            free(step->counts);
            free(step);
        }
        next = list->next;
        xpath_free(list->operands);
        xpath_set_release(list->nodes);
        xmlFree(list->string);
        free(list);
    }
}
