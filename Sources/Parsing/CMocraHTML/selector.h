// A compiled selector: flat arrays, read from right to left. See mocra_html_selector.h.
#ifndef MOCRA_SELECTOR_H
#define MOCRA_SELECTOR_H

#include "mocra_html_selector.h"

// A range in the selector's `texts`.
typedef struct text {
    uint32_t start;
    uint32_t length;
} text;

typedef enum test_kind {
    TEST_ELEMENT,  // a name in mocra_html_element
    TEST_NAME,     // any other name
    TEST_CLASS,
    TEST_ID,
    TEST_ATTRIBUTE,  // [name], with any value
    TEST_EQUAL,
    TEST_WORD,      // ~=
    TEST_LANGUAGE,  // |=
    TEST_PREFIX,    // ^=
    TEST_SUFFIX,    // $=
    TEST_PART,      // *=
    TEST_PLACE,     // :nth-child() and its variants
    TEST_ONLY,      // :only-child, :only-of-type
    TEST_EMPTY,
    TEST_ROOT,
    TEST_NOT,
    TEST_IS,
    TEST_HAS,
    TEST_PLACE_AMONG,  // :nth-child(An+B of S)
    TEST_PREFIXED,     // prefix|name
    TEST_STATE,
} test_kind;

typedef enum element_state {
    STATE_LINK,
    STATE_CHECKED,
    STATE_DEFAULT,
    STATE_INDETERMINATE,
    STATE_DISABLED,
    STATE_ENABLED,
    STATE_REQUIRED,
    STATE_OPTIONAL,
    STATE_READ_ONLY,
    STATE_READ_WRITE,
    STATE_PLACEHOLDER_SHOWN,
    STATE_OPEN,
    STATE_DEFINED,
    STATE_SCOPE,
    STATE_LANGUAGE,
    STATE_LEFT_TO_RIGHT,
    STATE_RIGHT_TO_LEFT,
} element_state;

typedef struct test {
    test_kind kind;
    mocra_html_element element;
    element_state state;
    text name;
    // Also the prefix of TEST_PREFIXED, and the ranges of :lang(), each followed by a comma.
    text value;
    bool ignores_case;
    bool is_from_end;
    bool is_of_name;
    // Place n matches where n = step * k + offset, k = 0, 1, …
    int32_t step;
    int32_t offset;
    // The alternatives of :not(), :is(), :has() and "of S".
    uint32_t chains_start;
    uint32_t chains_end;
    // The index of the compound's next test, skipping the nested alternatives' tests; 0 if it is adjacent.
    uint32_t next;
} test;

// How a compound selector relates to the one on its left.
typedef enum combinator {
    COMBINATOR_NONE,  // the leftmost compound
    COMBINATOR_WITHIN,
    COMBINATOR_CHILD,
    COMBINATOR_NEXT,
    COMBINATOR_BEHIND,
} combinator;

// A compound selector: the tests that one element must pass.
typedef struct compound {
    combinator combinator;
    uint32_t tests_start;
    uint32_t tests_end;
} compound;

// One of the alternatives between commas, the rightmost compound first.
typedef struct chain {
    uint32_t compounds_start;
    uint32_t compounds_end;
    // The element that the rightmost compound requires, or MOCRA_HTML_OTHER.
    mocra_html_element element;
    mocra_html_selects selects;
    text attribute;
    // As in parsel, "p ::text" and "p ::attr(id)" include the text and attribute of p itself.
    bool includes_ancestor;
} chain;

struct mocra_html_selector {
    test *tests;
    compound *compounds;
    chain *chains;
    uint32_t tests_count;
    uint32_t compounds_count;
    uint32_t chains_count;
    // The alternatives of the selector itself; those of :not() and :is() stand before them.
    uint32_t chains_start;
    char *texts;
    uint32_t texts_length;
    // The key for its cached results; 0 if they depend on where a search starts.
    uint64_t generation;
};

// A number that no other call returns, and not 0.
uint64_t selector_new_generation(void);

// Deducts `steps` from the budget. If too few are left, fails the search and returns false.
static inline bool spend(mocra_html_search *search, uint64_t steps) {
    if (search->steps_left < steps) {
        search->steps_left = 0;
        search->is_failed = true;
        return false;
    }
    search->steps_left -= steps;
    return true;
}

// The next node inside `root`, without the content of templates; 0 at the end or when out of steps.
static inline uint32_t next_within(mocra_html_search *search, uint32_t node, uint32_t root) {
    const mocra_html_node *item = &search->tree->nodes[node];
    if (!spend(search, 1)) return 0;
    if (item->element == MOCRA_HTML_TEMPLATE && item->space == MOCRA_HTML_SPACE_HTML)
        return mocra_html_tree_skip(search->tree, node, root);
    return mocra_html_tree_next(search->tree, node, root);
}

// Decodes an attribute value into memory that the next call reuses.
const uint8_t *selector_decode(mocra_html_search *search, mocra_html_range value, size_t *length);

// A cache of results by node and by `part`, a test or compound of the selector. It may forget any entry.
// selector_remember returns `value`.
bool selector_recall(mocra_html_search *search, const void *part, uint32_t node, uint32_t *value);
uint32_t selector_remember(mocra_html_search *search, const void *part, uint32_t node, uint32_t value);

bool selector_has_state(mocra_html_search *search, const mocra_html_selector *selector, uint32_t node,
                        const test *test);

#endif
