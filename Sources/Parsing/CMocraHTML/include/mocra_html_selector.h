// CSS selectors (Selectors Level 4): types, classes, ids, attributes with all operators, the four
// combinators, the child-indexed pseudo-classes such as :nth-child() and :only-of-type, :empty, :root,
// :not(), :is(), :where(), :has() and those of selector_state.c. As in parsel, a selector may end with ::text
// or ::attr(NAME).
#ifndef MOCRA_HTML_SELECTOR_H
#define MOCRA_HTML_SELECTOR_H

#include "mocra_html_tree.h"

typedef struct mocra_html_selector mocra_html_selector;

typedef enum mocra_html_selects {
    MOCRA_HTML_SELECTS_ELEMENT = 0,
    // The element's child text nodes.
    MOCRA_HTML_SELECTS_TEXT,
    MOCRA_HTML_SELECTS_ATTRIBUTE,
} mocra_html_selects;

typedef struct mocra_html_selector_fault {
    // The byte offset of the error in the selector.
    size_t offset;
    // A short, static description.
    const char *reason;
} mocra_html_selector_fault;

// Returns 0, -EINVAL with `fault` set, or -ENOMEM.
int mocra_html_selector_compile(const char *text, size_t length, mocra_html_selector **out,
                                mocra_html_selector_fault *fault);

void mocra_html_selector_free(mocra_html_selector *selector);

// The state for searching one tree. It can be reused with different selectors, which share its caches.
typedef struct mocra_html_search {
    const mocra_html_tree *tree;
    // Each node's position among its sibling elements, computed on first use. The four arrays count from the
    // start, from the end, and likewise among siblings of the same name.
    uint32_t *places[4];
    // A hash table with the results of expensive tests, each valid for one generation: all searches with one
    // selector, or a single search if the selector has :scope.
    struct mocra_html_memo *memos;
    size_t memos_count;
    size_t memos_capacity;
    uint64_t generation;
    // What :scope matches.
    uint32_t scope;
    uint8_t *scratch;
    size_t scratch_bytes;
    // The work that is left for this search, and what later searches of the tree may add to it.
    uint64_t steps_left;
    uint64_t steps_reserve;
    // The step budget or memory ran out, so later results may be wrong.
    bool is_failed;
} mocra_html_search;

void mocra_html_search_init(mocra_html_search *search, const mocra_html_tree *tree);
void mocra_html_search_free(mocra_html_search *search);

// Starts another search: clears `is_failed` and refills the step budget from the reserve.
void mocra_html_search_begin(mocra_html_search *search);

typedef struct mocra_html_match {
    // The matched element or text node. For an attribute, the element that has it.
    uint32_t node;
    // The index of the comma-separated alternative that matched.
    uint32_t alternative;
    mocra_html_selects selects;
    // The attribute's value, for ::attr().
    mocra_html_range value;
} mocra_html_match;

// Advances `match` to the next match within `root`, in document order, or returns false. Zero `match` before
// the first call. The root element never matches, but its text and attributes can.
//
// Complexity: O(nodes) for a whole search of a typical page. The step budget bounds the worst case.
bool mocra_html_search_next(mocra_html_search *search, const mocra_html_selector *selector, uint32_t root,
                            mocra_html_match *match);

#endif
