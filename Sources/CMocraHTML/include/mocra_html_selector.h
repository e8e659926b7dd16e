// CSS selectors over a tree, by Selectors Level 4: types, classes, ids, attributes with all operators, the
// four combinators, :first-child and its kind, :nth-child() and its kind, :only-child, :only-of-type, :empty,
// :root, :not(), :is(), :where(), :has() and the pseudo-classes of selector_state.c; at the end ::text or
// ::attr(NAME), as in parsel.
#ifndef MOCRA_HTML_SELECTOR_H
#define MOCRA_HTML_SELECTOR_H

#include "mocra_html_tree.h"

typedef struct mocra_html_selector mocra_html_selector;

typedef enum mocra_html_selects {
    MOCRA_HTML_SELECTS_ELEMENT = 0,
    // The texts right within the element.
    MOCRA_HTML_SELECTS_TEXT,
    MOCRA_HTML_SELECTS_ATTRIBUTE,
} mocra_html_selects;

typedef struct mocra_html_selector_fault {
    // Where, in bytes from the start of the selector.
    size_t offset;
    // What was wrong, in a few words; lives as long as the process.
    const char *reason;
} mocra_html_selector_fault;

// 0; -EINVAL with a fault; -ENOMEM.
int mocra_html_selector_compile(const char *text, size_t length, mocra_html_selector **out,
                                mocra_html_selector_fault *fault);

void mocra_html_selector_free(mocra_html_selector *selector);

// Looks for elements in one tree. Selectors may differ from call to call; what they need to know of the tree
// is found out once.
typedef struct mocra_html_search {
    const mocra_html_tree *tree;
    // By node, once something asks for it: its place among its parent's elements, from the first and from the
    // last, and the same among those of its name.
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
    // Steps or memory ran out: what was asked since may be wrong.
    bool is_failed;
} mocra_html_search;

void mocra_html_search_init(mocra_html_search *search, const mocra_html_tree *tree);
void mocra_html_search_free(mocra_html_search *search);

// Before another search with the same: it has all its steps again, while the reserve lasts.
void mocra_html_search_begin(mocra_html_search *search);

typedef struct mocra_html_match {
    // Of a text that, of an attribute the element that has it.
    uint32_t node;
    // Which part of the selector between commas it was.
    uint32_t alternative;
    mocra_html_selects selects;
    // Of an attribute.
    mocra_html_range value;
} mocra_html_match;

// What the selector means within `root` next, in the order of the document, behind `match`, which is zero at
// first. The root is no match itself, but its texts and attributes are. False at the end.
//
// Complexity: O(nodes) for a whole search in any page that is meant well; bounded in any other.
bool mocra_html_search_next(mocra_html_search *search, const mocra_html_selector *selector, uint32_t root,
                            mocra_html_match *match);

#endif
