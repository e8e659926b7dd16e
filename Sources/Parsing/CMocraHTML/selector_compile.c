// From a selector's text to its compiled form: Selectors Level 4, CSS Syntax Level 3 as far as selectors
// need it. See selector.h.
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "bytes.h"
#include "selector.h"

enum {
    // Far longer than any handwritten selector.
    TEXT_MAX = 1 << 14,
    NESTED_MAX = 8,
};

typedef struct compiler {
    mocra_html_selector *selector;
    const char *text;
    size_t length;
    size_t at;
    unsigned nested;
    int result;
    mocra_html_selector_fault *fault;
} compiler;

static bool refuse(compiler *compiler, size_t offset, const char *reason) {
    if (compiler->result != 0) return false;
    compiler->result = -EINVAL;
    *compiler->fault = (mocra_html_selector_fault){offset, reason};
    return false;
}

// Each item consumes at least one character, so the selector's length bounds every array.
static void *new_array(size_t length, size_t size) {
    return calloc(length + 1, size);
}

static int peek(const compiler *compiler) {
    return compiler->at < compiler->length ? (uint8_t)compiler->text[compiler->at] : -1;
}

static bool take(compiler *compiler, char wanted) {
    if (peek(compiler) != (uint8_t)wanted) return false;
    compiler->at++;
    return true;
}

static void skip_spaces(compiler *compiler) {
    while (peek(compiler) >= 0 && is((uint8_t)peek(compiler), SPACE)) compiler->at++;
}

// Names and strings

static bool is_name_byte(int byte) {
    return byte >= 0x80 || byte == '-' || byte == '_' || (byte >= 0 && is((uint8_t)byte, LETTER | DIGIT));
}

static void put(compiler *compiler, char byte) {
    compiler->selector->texts[compiler->selector->texts_length++] = byte;
}

static int hex_value(int byte) {
    if (byte >= '0' && byte <= '9') return byte - '0';
    int low = byte | 0x20;
    return low >= 'a' && low <= 'f' ? low - 'a' + 10 : -1;
}

static void put_scalar(compiler *compiler, uint32_t scalar) {
    if (scalar == 0 || scalar > 0x10ffff || (scalar >= 0xd800 && scalar < 0xe000)) scalar = 0xfffd;
    if (scalar < 0x80) return put(compiler, (char)scalar);
    if (scalar < 0x800) {
        put(compiler, (char)(0xc0 | scalar >> 6));
    } else {
        if (scalar < 0x10000) {
            put(compiler, (char)(0xe0 | scalar >> 12));
        } else {
            put(compiler, (char)(0xf0 | scalar >> 18));
            put(compiler, (char)(0x80 | (scalar >> 12 & 0x3f)));
        }
        put(compiler, (char)(0x80 | (scalar >> 6 & 0x3f)));
    }
    put(compiler, (char)(0x80 | (scalar & 0x3f)));
}

// Reads an escape after its backslash: up to six hex digits and an optional space, or one literal byte.
static void take_escape(compiler *compiler) {
    uint32_t scalar = 0;
    int digits = 0;
    for (int value; digits < 6 && (value = hex_value(peek(compiler))) >= 0; digits++) {
        scalar = scalar << 4 | (uint32_t)value;
        compiler->at++;
    }
    if (digits > 0) {
        if (peek(compiler) >= 0 && is((uint8_t)peek(compiler), SPACE)) compiler->at++;
        return put_scalar(compiler, scalar);
    }
    if (peek(compiler) >= 0) put(compiler, compiler->text[compiler->at++]);
}

static bool take_name(compiler *compiler, text *out, const char *missing) {
    size_t start = compiler->at;
    out->start = compiler->selector->texts_length;
    int first = peek(compiler);
    if (first >= '0' && first <= '9') return refuse(compiler, start, "a name cannot begin with a digit");
    while (is_name_byte(peek(compiler)) || peek(compiler) == '\\') {
        if (take(compiler, '\\'))
            take_escape(compiler);
        else
            put(compiler, compiler->text[compiler->at++]);
    }
    out->length = compiler->selector->texts_length - out->start;
    return out->length > 0 || refuse(compiler, start, missing);
}

static void lower_text(compiler *compiler, text name) {
    char *bytes = compiler->selector->texts + name.start;
    for (uint32_t i = 0; i < name.length; i++) bytes[i] = (char)lower((uint8_t)bytes[i]);
}

static bool is_text(const compiler *compiler, text name, const char *wanted) {
    return strlen(wanted) == name.length &&
           memcmp(compiler->selector->texts + name.start, wanted, name.length) == 0;
}

static bool take_string(compiler *compiler, text *out) {
    size_t start = compiler->at;
    char quote = compiler->text[compiler->at++];
    out->start = compiler->selector->texts_length;
    while (peek(compiler) >= 0 && peek(compiler) != quote) {
        if (take(compiler, '\\'))
            take_escape(compiler);
        else
            put(compiler, compiler->text[compiler->at++]);
    }
    out->length = compiler->selector->texts_length - out->start;
    return take(compiler, quote) || refuse(compiler, start, "unterminated string");
}

// Tests

static test *add_test(compiler *compiler, test_kind kind) {
    test *test = &compiler->selector->tests[compiler->selector->tests_count++];
    test->kind = kind;
    return test;
}

// Whether HTML compares the attribute's values case-insensitively (HTML Standard, section 4.16.2).
static bool ignores_case(const compiler *compiler, text name) {
    static const char *const names[] = {
        "accept",  "accept-charset", "align",     "alink",     "axis",     "bgcolor", "charset",
        "checked", "clear",          "codetype",  "color",     "compact",  "declare", "defer",
        "dir",     "direction",      "disabled",  "enctype",   "face",     "frame",   "hreflang",
        "lang",    "http-equiv",     "language",  "link",      "media",    "method",  "multiple",
        "nohref",  "noshade",        "noresize",  "nowrap",    "readonly", "rel",     "rev",
        "rules",   "scope",          "shape",     "scrolling", "selected", "target",  "text",
        "type",    "valign",         "valuetype", "vlink",
    };
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
        if (is_text(compiler, name, names[i])) return true;
    return false;
}

// "xlink|href" is stored as the document writes it, "xlink:href".
static bool take_attribute_name(compiler *compiler, text *name) {
    if (!take_name(compiler, name, "expected an attribute name")) return false;
    bool has_more = compiler->at + 1 < compiler->length && compiler->text[compiler->at + 1] != '=';
    if (has_more && take(compiler, '|')) {
        text local;
        put(compiler, ':');
        if (!take_name(compiler, &local, "expected an attribute name")) return false;
        name->length += 1 + local.length;
    }
    lower_text(compiler, *name);
    return true;
}

static bool take_attribute(compiler *compiler) {
    size_t start = compiler->at - 1;
    test *test = add_test(compiler, TEST_ATTRIBUTE);
    skip_spaces(compiler);
    if (!take_attribute_name(compiler, &test->name)) return false;
    skip_spaces(compiler);
    if (take(compiler, ']')) return true;
    static const char operators[] = "~|^$*";
    static const test_kind kinds[] = {TEST_WORD, TEST_LANGUAGE, TEST_PREFIX, TEST_SUFFIX, TEST_PART};
    const char *operator= peek(compiler) > 0 ? strchr(operators, peek(compiler)) : NULL;
    test->kind = operator!= NULL ? kinds[operator- operators] : TEST_EQUAL;
    if (operator!= NULL) compiler->at++;
    if (!take(compiler, '=')) return refuse(compiler, compiler->at, "expected = or ]");
    skip_spaces(compiler);
    bool is_string = peek(compiler) == '"' || peek(compiler) == '\'';
    if (peek(compiler) >= '0' && peek(compiler) <= '9')
        return refuse(compiler, compiler->at, "a value that begins with a digit has to be in quotes");
    if (is_string ? !take_string(compiler, &test->value)
                  : !take_name(compiler, &test->value, "the value is missing: put it in quotes"))
        return false;
    skip_spaces(compiler);
    if (take(compiler, 'i') || take(compiler, 'I'))
        test->ignores_case = true;
    else if (!take(compiler, 's') && !take(compiler, 'S'))
        test->ignores_case = ignores_case(compiler, test->name);
    skip_spaces(compiler);
    return take(compiler, ']') || refuse(compiler, start, "unclosed [");
}

static bool take_number(compiler *compiler, int32_t *out) {
    size_t start = compiler->at;
    int32_t value = 0;
    while (peek(compiler) >= '0' && peek(compiler) <= '9') {
        if (value > 100000000) return refuse(compiler, start, "the number is too large");
        value = value * 10 + (compiler->text[compiler->at++] - '0');
    }
    *out = value;
    return compiler->at > start;
}

static bool take_word(compiler *compiler, const char *word) {
    size_t length = strlen(word);
    if (compiler->length - compiler->at < length ||
        !equals_lower((const uint8_t *)compiler->text + compiler->at, word, length) ||
        (compiler->at + length < compiler->length &&
         is_name_byte((uint8_t)compiler->text[compiler->at + length])))
        return false;
    compiler->at += length;
    return true;
}

static bool take_chains(compiler *compiler, bool is_relative);

static bool take_alternatives(compiler *compiler, test *test) {
    if (++compiler->nested > NESTED_MAX) return refuse(compiler, compiler->at, "nested too deeply");
    if (!take_chains(compiler, test->kind == TEST_HAS)) return false;
    compiler->nested--;
    test->chains_start = compiler->selector->chains_start;
    test->chains_end = compiler->selector->chains_count;
    test->next = compiler->selector->tests_count;
    return take(compiler, ')') || refuse(compiler, compiler->at, "expected )");
}

// Parses An+B, such as "odd", "5" or "2n+1" (CSS Syntax, section 6).
static bool take_places(compiler *compiler, test *test) {
    size_t start = compiler->at;
    skip_spaces(compiler);
    if (take_word(compiler, "odd") || take_word(compiler, "even")) {
        test->step = 2;
        test->offset = (compiler->text[compiler->at - 1] | 0x20) == 'd' ? 1 : 0;
    } else {
        int32_t sign = take(compiler, '-') ? -1 : 1;
        if (sign > 0) take(compiler, '+');
        int32_t value = 1;
        bool has_number = take_number(compiler, &value);
        if (take(compiler, 'n') || take(compiler, 'N')) {
            test->step = sign * (has_number ? value : 1);
            skip_spaces(compiler);
            bool is_minus = peek(compiler) == '-';
            if (take(compiler, '+') || take(compiler, '-')) {
                skip_spaces(compiler);
                if (!take_number(compiler, &value))
                    return refuse(compiler, compiler->at, "expected a number");
                test->offset = is_minus ? -value : value;
            }
        } else if (has_number) {
            test->offset = sign * value;
        } else {
            return refuse(compiler, start, "expected a position such as 2, odd or 3n+1");
        }
    }
    skip_spaces(compiler);
    if (!test->is_of_name && take_word(compiler, "of")) {
        test->kind = TEST_PLACE_AMONG;
        return take_alternatives(compiler, test);
    }
    return take(compiler, ')') || refuse(compiler, compiler->at, "expected )");
}

static bool take_languages(compiler *compiler) {
    test *test = add_test(compiler, TEST_STATE);
    test->state = STATE_LANGUAGE;
    test->value.start = compiler->selector->texts_length;
    do {
        text range;
        skip_spaces(compiler);
        bool is_string = peek(compiler) == '"' || peek(compiler) == '\'';
        if (is_string ? !take_string(compiler, &range)
                      : !take_name(compiler, &range, "expected a language tag"))
            return false;
        put(compiler, ',');
        skip_spaces(compiler);
    } while (take(compiler, ','));
    test->value.length = compiler->selector->texts_length - test->value.start;
    lower_text(compiler, test->value);
    return take(compiler, ')') || refuse(compiler, compiler->at, "expected )");
}

static bool take_direction(compiler *compiler) {
    skip_spaces(compiler);
    bool is_ltr = take_word(compiler, "ltr");
    if (!is_ltr && !take_word(compiler, "rtl")) return refuse(compiler, compiler->at, "expected ltr or rtl");
    add_test(compiler, TEST_STATE)->state = is_ltr ? STATE_LEFT_TO_RIGHT : STATE_RIGHT_TO_LEFT;
    skip_spaces(compiler);
    return take(compiler, ')') || refuse(compiler, compiler->at, "expected )");
}

static bool add_state(compiler *compiler, text name) {
    static const struct {
        const char *name;
        element_state state;
    } states[] = {
        {"any-link", STATE_LINK},
        {"link", STATE_LINK},
        {"checked", STATE_CHECKED},
        {"default", STATE_DEFAULT},
        {"indeterminate", STATE_INDETERMINATE},
        {"disabled", STATE_DISABLED},
        {"enabled", STATE_ENABLED},
        {"required", STATE_REQUIRED},
        {"optional", STATE_OPTIONAL},
        {"read-only", STATE_READ_ONLY},
        {"read-write", STATE_READ_WRITE},
        {"placeholder-shown", STATE_PLACEHOLDER_SHOWN},
        {"open", STATE_OPEN},
        {"defined", STATE_DEFINED},
        {"scope", STATE_SCOPE},
    };
    for (size_t i = 0; i < sizeof(states) / sizeof(*states); i++) {
        if (!is_text(compiler, name, states[i].name)) continue;
        add_test(compiler, TEST_STATE)->state = states[i].state;
        return true;
    }
    return false;
}

static bool take_pseudo_class(compiler *compiler) {
    static const struct {
        const char *name;
        bool has_argument;
        bool is_from_end;
        bool is_of_name;
    } places[] = {
        {"first-child", false, false, false},  {"last-child", false, true, false},
        {"first-of-type", false, false, true}, {"last-of-type", false, true, true},
        {"nth-child", true, false, false},     {"nth-last-child", true, true, false},
        {"nth-of-type", true, false, true},    {"nth-last-of-type", true, true, true},
    };
    size_t start = compiler->at;
    text name;
    if (!take_name(compiler, &name, "the name of a pseudo-class is missing")) return false;
    lower_text(compiler, name);
    bool has_argument = take(compiler, '(');
    for (size_t i = 0; i < sizeof(places) / sizeof(*places); i++) {
        if (!is_text(compiler, name, places[i].name) || places[i].has_argument != has_argument) continue;
        test *test = add_test(compiler, TEST_PLACE);
        test->is_from_end = places[i].is_from_end;
        test->is_of_name = places[i].is_of_name;
        test->offset = 1;
        if (!has_argument) return true;
        test->offset = 0;
        return take_places(compiler, test);
    }
    if (has_argument) {
        if (is_text(compiler, name, "not")) return take_alternatives(compiler, add_test(compiler, TEST_NOT));
        if (is_text(compiler, name, "is") || is_text(compiler, name, "where"))
            return take_alternatives(compiler, add_test(compiler, TEST_IS));
        if (is_text(compiler, name, "has")) return take_alternatives(compiler, add_test(compiler, TEST_HAS));
        if (is_text(compiler, name, "lang")) return take_languages(compiler);
        if (is_text(compiler, name, "dir")) return take_direction(compiler);
    } else if (add_state(compiler, name)) {
        return true;
    } else if (is_text(compiler, name, "empty")) {
        add_test(compiler, TEST_EMPTY);
        return true;
    } else if (is_text(compiler, name, "root")) {
        add_test(compiler, TEST_ROOT);
        return true;
    } else if (is_text(compiler, name, "only-child") || is_text(compiler, name, "only-of-type")) {
        add_test(compiler, TEST_ONLY)->is_of_name = is_text(compiler, name, "only-of-type");
        return true;
    }
    return refuse(compiler, start, "unknown or unsupported pseudo-class");
}

// Compounds and chains

static bool take_pseudo_element(compiler *compiler, chain *chain) {
    size_t start = compiler->at;
    text name;
    if (compiler->nested > 0)
        return refuse(compiler, start, "a pseudo-element is not allowed inside a pseudo-class");
    if (!take_name(compiler, &name, "the name of a pseudo-element is missing")) return false;
    lower_text(compiler, name);
    if (is_text(compiler, name, "text")) {
        chain->selects = MOCRA_HTML_SELECTS_TEXT;
        return true;
    }
    if (!is_text(compiler, name, "attr") || !take(compiler, '('))
        return refuse(compiler, start, "unsupported pseudo-element: use ::text or ::attr(NAME)");
    skip_spaces(compiler);
    chain->selects = MOCRA_HTML_SELECTS_ATTRIBUTE;
    if (!take_attribute_name(compiler, &chain->attribute)) return false;
    skip_spaces(compiler);
    return take(compiler, ')') || refuse(compiler, compiler->at, "expected )");
}

static bool take_name_or_star(compiler *compiler, text *name) {
    if (take(compiler, '*')) {
        *name = (text){compiler->selector->texts_length, 1};
        put(compiler, '*');
    } else if (!take_name(compiler, name, "expected a selector")) {
        return false;
    }
    lower_text(compiler, *name);
    return true;
}

static bool take_type(compiler *compiler) {
    text name = {0};
    bool is_universal = peek(compiler) == '*';
    if (peek(compiler) != '|' && !take_name_or_star(compiler, &name)) return false;
    if (take(compiler, '|')) {
        test *test = add_test(compiler, TEST_PREFIXED);
        test->value = name;
        return take_name_or_star(compiler, &test->name);
    }
    if (is_universal) return true;
    const uint8_t *bytes = (const uint8_t *)compiler->selector->texts + name.start;
    mocra_html_element element = mocra_html_element_named(bytes, name.length);
    test *test = add_test(compiler, element == MOCRA_HTML_OTHER ? TEST_NAME : TEST_ELEMENT);
    test->element = element;
    test->name = name;
    return true;
}

// Parses a compound selector, and the chain's pseudo-element if one follows.
static bool take_compound(compiler *compiler, chain *chain) {
    size_t start = compiler->at;
    int first = peek(compiler);
    bool has_type = is_name_byte(first) || first == '\\' || first == '*' || first == '|';
    if (has_type && !take_type(compiler)) return false;
    while (true) {
        text *name = NULL;
        if (take(compiler, '.')) {
            name = &add_test(compiler, TEST_CLASS)->name;
        } else if (take(compiler, '#')) {
            name = &add_test(compiler, TEST_ID)->name;
        } else if (take(compiler, '[')) {
            if (!take_attribute(compiler)) return false;
        } else if (take(compiler, ':')) {
            if (take(compiler, ':')) return take_pseudo_element(compiler, chain);
            if (!take_pseudo_class(compiler)) return false;
        } else {
            break;
        }
        if (name != NULL && !take_name(compiler, name, "expected a name")) return false;
    }
    return compiler->at > start || refuse(compiler, start, "expected a selector");
}

static combinator take_combinator(compiler *compiler) {
    size_t start = compiler->at;
    skip_spaces(compiler);
    if (take(compiler, '>')) return COMBINATOR_CHILD;
    if (take(compiler, '+')) return COMBINATOR_NEXT;
    if (take(compiler, '~')) return COMBINATOR_BEHIND;
    if (compiler->at == start || peek(compiler) < 0 || peek(compiler) == ',' || peek(compiler) == ')')
        return COMBINATOR_NONE;
    return COMBINATOR_WITHIN;
}

// Collects the chain's compounds in `waiting`. Nested selectors, as in :not(), append their own compounds
// meanwhile, and each chain's must be contiguous.
static bool take_chain(compiler *compiler, chain *chain, compound *waiting, uint32_t *count,
                       bool is_relative) {
    combinator left = is_relative ? take_combinator(compiler) : COMBINATOR_NONE;
    if (is_relative && left == COMBINATOR_NONE) left = COMBINATOR_WITHIN;
    do {
        skip_spaces(compiler);
        uint32_t tests_start = compiler->selector->tests_count;
        if (chain->selects != MOCRA_HTML_SELECTS_ELEMENT)
            return refuse(compiler, compiler->at, "nothing can follow a pseudo-element");
        if (!take_compound(compiler, chain)) return false;
        waiting[(*count)++] = (compound){left, tests_start, compiler->selector->tests_count};
        chain->includes_ancestor = chain->selects != MOCRA_HTML_SELECTS_ELEMENT &&
                                   left == COMBINATOR_WITHIN &&
                                   tests_start == compiler->selector->tests_count;
        left = take_combinator(compiler);
    } while (left != COMBINATOR_NONE);
    return true;
}

static bool take_chains(compiler *compiler, bool is_relative) {
    mocra_html_selector *selector = compiler->selector;
    // The chains of one list are stored contiguously, after their nested chains.
    size_t room = compiler->length - compiler->at + 1;
    chain *chains = new_array(room, sizeof(*chains));
    compound *waiting = new_array(room, sizeof(*waiting));
    uint32_t count = 0;
    bool is_right = chains != NULL && waiting != NULL;
    if (!is_right) compiler->result = -ENOMEM;
    while (is_right) {
        uint32_t compounds = 0;
        is_right = take_chain(compiler, &chains[count], waiting, &compounds, is_relative);
        if (!is_right) break;
        chains[count].compounds_start = selector->compounds_count;
        // Store the rightmost compound first. Each combinator refers to the next entry, on its left.
        while (compounds > 0) selector->compounds[selector->compounds_count++] = waiting[--compounds];
        const compound *rightmost = &selector->compounds[chains[count].compounds_start];
        if (rightmost->tests_start < rightmost->tests_end)
            chains[count].element = selector->tests[rightmost->tests_start].element;
        chains[count++].compounds_end = selector->compounds_count;
        skip_spaces(compiler);
        if (!take(compiler, ',')) break;
    }
    if (is_right && compiler->nested == 0 && compiler->at < compiler->length)
        is_right = refuse(compiler, compiler->at, "unexpected character");
    if (is_right) {
        selector->chains_start = selector->chains_count;
        memcpy(&selector->chains[selector->chains_count], chains, count * sizeof(*chains));
        selector->chains_count += count;
    }
    free(chains);
    free(waiting);
    return is_right;
}

void mocra_html_selector_free(mocra_html_selector *selector) {
    if (selector == NULL) return;
    free(selector->tests);
    free(selector->compounds);
    free(selector->chains);
    free(selector->texts);
    free(selector);
}

int mocra_html_selector_compile(const char *text, size_t length, mocra_html_selector **out,
                                mocra_html_selector_fault *fault) {
    compiler compiler = {.text = text, .length = length, .fault = fault};
    *fault = (mocra_html_selector_fault){0};
    if (length > TEXT_MAX) {
        *fault = (mocra_html_selector_fault){TEXT_MAX, "too long"};
        return -EINVAL;
    }
    mocra_html_selector *selector = calloc(1, sizeof(*selector));
    if (selector == NULL) return -ENOMEM;
    selector->tests = new_array(length, sizeof(*selector->tests));
    selector->compounds = new_array(length, sizeof(*selector->compounds));
    selector->chains = new_array(length, sizeof(*selector->chains));
    // An escape of two bytes may stand for a replacement character of three.
    selector->texts = new_array(2 * length, 1);
    compiler.selector = selector;
    if (selector->tests == NULL || selector->compounds == NULL || selector->chains == NULL ||
        selector->texts == NULL)
        compiler.result = -ENOMEM;
    else
        take_chains(&compiler, false);
    if (compiler.result != 0) {
        mocra_html_selector_free(selector);
        return compiler.result;
    }
    selector->generation = selector_new_generation();
    for (uint32_t at = 0; at < selector->tests_count; at++)
        if (selector->tests[at].kind == TEST_STATE && selector->tests[at].state == STATE_SCOPE)
            selector->generation = 0;
    *out = selector;
    return 0;
}
