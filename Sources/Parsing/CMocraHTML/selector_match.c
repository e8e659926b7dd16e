// Matches selectors against a tree. See selector.h.
#include <stdlib.h>
#include <string.h>

#include "bytes.h"
#include "selector.h"

// Less than a second's work.
static const uint64_t STEPS_MAX = 50 * 1000 * 1000;

// Search state

void mocra_html_search_init(mocra_html_search *search, const mocra_html_tree *tree) {
    *search = (mocra_html_search){
        .tree = tree, .steps_left = STEPS_MAX, .steps_reserve = 2 * STEPS_MAX + 500 * (uint64_t)tree->count};
}

void mocra_html_search_begin(mocra_html_search *search) {
    uint64_t total = search->steps_left + search->steps_reserve;
    search->steps_left = total < STEPS_MAX ? total : STEPS_MAX;
    search->steps_reserve = total - search->steps_left;
    search->is_failed = false;
}

void mocra_html_search_free(mocra_html_search *search) {
    for (size_t i = 0; i < 4; i++) free(search->places[i]);
    free(search->memos);
    free(search->scratch);
    *search = (mocra_html_search){0};
}

const uint8_t *selector_decode(mocra_html_search *search, mocra_html_range value, size_t *length) {
    const uint8_t *data = search->tree->data + value.start;
    *length = value.end - value.start;
    if (mocra_html_text_is_plain(data, *length, MOCRA_HTML_FORM_ATTRIBUTE)) return data;
    size_t wanted = *length * MOCRA_HTML_TEXT_GROWTH_MAX;
    if (search->scratch_bytes < wanted) {
        uint8_t *bytes = realloc(search->scratch, wanted);
        if (bytes == NULL) {
            search->is_failed = true;
            return data;
        }
        search->scratch = bytes;
        search->scratch_bytes = wanted;
    }
    *length = mocra_html_text_decode(data, *length, MOCRA_HTML_FORM_ATTRIBUTE, search->scratch);
    return search->scratch;
}

static bool have_one_name(const mocra_html_tree *tree, uint32_t left, uint32_t right) {
    const mocra_html_node *one = &tree->nodes[left];
    const mocra_html_node *other = &tree->nodes[right];
    if (one->element != other->element || one->space != other->space) return false;
    if (one->element != MOCRA_HTML_OTHER) return true;
    uint32_t length = one->content.end - one->content.start;
    if (other->content.end - other->content.start != length) return false;
    for (uint32_t i = 0; i < length; i++)
        if (lower(tree->data[one->content.start + i]) != lower(tree->data[other->content.start + i]))
            return false;
    return true;
}

static uint32_t previous_element(mocra_html_search *search, uint32_t node) {
    const mocra_html_node *nodes = search->tree->nodes;
    do node = nodes[node].previous;
    while (node != 0 && nodes[node].is_text && spend(search, 1));
    return node;
}

// The hash slot for the last numbered sibling with this child's name. Without the table, numbering would be
// quadratic.
static uint32_t *find_last(mocra_html_search *search, uint32_t *table, uint32_t slots, uint32_t child) {
    const mocra_html_tree *tree = search->tree;
    const mocra_html_node *node = &tree->nodes[child];
    uint32_t hash = 0x811c9dc5u ^ node->parent * 0x9e3779b1u ^ node->element;
    if (node->element == MOCRA_HTML_OTHER)
        for (uint32_t at = node->content.start; at < node->content.end; at++)
            hash = (hash ^ lower(tree->data[at])) * 0x01000193u;
    uint32_t slot = (hash ^ hash >> 15) * 0x2c1b3c6du & (slots - 1);
    // Linear probing ends because slots outnumber nodes. It spends steps, since a page can force collisions.
    while (table[slot] != 0 &&
           (tree->nodes[table[slot]].parent != node->parent || !have_one_name(tree, table[slot], child)) &&
           spend(search, 1 + (node->content.end - node->content.start) / 8))
        slot = (slot + 1) & (slots - 1);
    return &table[slot];
}

// Numbers the elements of each parent, or those of each name, from 1.
static uint32_t *number(mocra_html_search *search, bool is_of_name, bool is_from_end) {
    const mocra_html_tree *tree = search->tree;
    uint32_t slots = 64;
    while (slots <= tree->count) slots *= 2;
    uint32_t *places = calloc(tree->count, sizeof(*places));
    uint32_t *last = is_of_name ? calloc(slots, sizeof(*last)) : NULL;
    if (places == NULL || (is_of_name && last == NULL)) {
        free(places);
        free(last);
        return NULL;
    }
    for (uint32_t parent = 0; parent < tree->count; parent++) {
        if (tree->nodes[parent].is_text) continue;
        uint32_t place = 0;
        uint32_t child = is_from_end ? tree->nodes[parent].last_child : tree->nodes[parent].first_child;
        while (child != 0) {
            if (!tree->nodes[child].is_text && !is_of_name) {
                places[child] = ++place;
            } else if (!tree->nodes[child].is_text) {
                uint32_t *known = find_last(search, last, slots, child);
                places[child] = *known == 0 ? 1 : places[*known] + 1;
                *known = child;
            }
            child = is_from_end ? tree->nodes[child].previous : tree->nodes[child].next;
        }
    }
    free(last);
    // Do not cache a partial numbering, which would be wrong for later searches.
    if (!search->is_failed) return places;
    free(places);
    return NULL;
}

static uint32_t place_of(mocra_html_search *search, uint32_t node, bool is_of_name, bool is_from_end) {
    uint32_t **places = &search->places[(is_of_name ? 2 : 0) + (is_from_end ? 1 : 0)];
    if (*places == NULL && !search->is_failed) {
        *places = number(search, is_of_name, is_from_end);
        if (*places == NULL) search->is_failed = true;
    }
    return *places == NULL ? 0 : (*places)[node];
}

// Tests of one element

static bool is_word_in(const uint8_t *value, size_t length, const char *word, size_t word_length) {
    size_t at = 0;
    while (at < length) {
        while (at < length && is(value[at], SPACE)) at++;
        size_t start = at;
        while (at < length && !is(value[at], SPACE)) at++;
        if (at - start == word_length && word_length > 0 && memcmp(value + start, word, word_length) == 0)
            return true;
    }
    return false;
}

static bool equals(const uint8_t *value, const char *wanted, size_t length, bool ignores_case) {
    if (!ignores_case) return memcmp(value, wanted, length) == 0;
    for (size_t i = 0; i < length; i++)
        if (lower(value[i]) != lower((uint8_t)wanted[i])) return false;
    return true;
}

static bool passes_value(const test *test, const uint8_t *value, size_t length, const char *wanted) {
    size_t wanted_length = test->value.length;
    bool ignores_case = test->ignores_case;
    switch (test->kind) {
    case TEST_EQUAL:
        return length == wanted_length && equals(value, wanted, length, ignores_case);
    case TEST_WORD:
        if (!ignores_case) return is_word_in(value, length, wanted, wanted_length);
        break;
    case TEST_LANGUAGE:
        return length >= wanted_length && equals(value, wanted, wanted_length, ignores_case) &&
               (length == wanted_length || value[wanted_length] == '-');
    case TEST_PREFIX:
        return wanted_length > 0 && length >= wanted_length &&
               equals(value, wanted, wanted_length, ignores_case);
    case TEST_SUFFIX:
        return wanted_length > 0 && length >= wanted_length &&
               equals(value + length - wanted_length, wanted, wanted_length, ignores_case);
    case TEST_PART:
        if (!ignores_case) return wanted_length > 0 && memmem(value, length, wanted, wanted_length) != NULL;
        break;
    default:
        return true;
    }
    // Case-insensitive ~= and *=: try every offset.
    for (size_t at = 0; wanted_length > 0 && at + wanted_length <= length; at++) {
        if (!equals(value + at, wanted, wanted_length, true)) continue;
        if (test->kind == TEST_PART) return true;
        if ((at == 0 || is(value[at - 1], SPACE)) &&
            (at + wanted_length == length || is(value[at + wanted_length], SPACE)))
            return true;
    }
    return false;
}

static bool passes_attribute(mocra_html_search *search, const mocra_html_selector *selector, uint32_t node,
                             const test *test) {
    mocra_html_range range = search->tree->nodes[node].attributes;
    size_t length;
    const char *name = selector->texts + test->name.start;
    if (range.end - range.start <= 1) return false;
    // Charge for the attributes' length, since many reopened elements can share one long tag.
    if (!spend(search, (range.end - range.start) / 4)) return false;
    if (test->kind == TEST_CLASS || test->kind == TEST_ID) {
        bool is_class = test->kind == TEST_CLASS;
        if (!mocra_html_tree_attribute(search->tree, node, is_class ? "class" : "id", is_class ? 5 : 2,
                                       &range))
            return false;
        const uint8_t *value = selector_decode(search, range, &length);
        if (is_class) return is_word_in(value, length, name, test->name.length);
        return length == test->name.length && memcmp(value, name, length) == 0;
    }
    if (!mocra_html_tree_attribute(search->tree, node, name, test->name.length, &range)) return false;
    if (test->kind == TEST_ATTRIBUTE) return true;
    const uint8_t *value = selector_decode(search, range, &length);
    return passes_value(test, value, length, selector->texts + test->value.start);
}

static bool passes_place(const test *test, uint32_t place) {
    int64_t distance = (int64_t)place - test->offset;
    if (place == 0) return false;
    if (test->step == 0) return distance == 0;
    return distance % test->step == 0 && distance / test->step >= 0;
}

static bool is_empty(const mocra_html_tree *tree, uint32_t node) {
    const mocra_html_node *item = &tree->nodes[node];
    // A template's content is a separate document, so the template counts as empty.
    return item->first_child == 0 ||
           (item->element == MOCRA_HTML_TEMPLATE && item->space == MOCRA_HTML_SPACE_HTML);
}

static bool matches_any(mocra_html_search *search, const mocra_html_selector *selector, uint32_t node,
                        uint32_t chains_start, uint32_t chains_end, uint32_t *which);

static bool is_compound(mocra_html_search *search, const mocra_html_selector *selector, uint32_t node,
                        const compound *compound);

static bool fits_right(mocra_html_search *search, const mocra_html_selector *selector, uint32_t anchor,
                       uint32_t at, uint32_t last);

// fits_right for "~". Every sibling that the search passes has the same result, so none searches again.
static bool fits_later(mocra_html_search *search, const mocra_html_selector *selector, uint32_t anchor,
                       uint32_t at, uint32_t last) {
    const mocra_html_node *nodes = search->tree->nodes;
    const compound *compound = &selector->compounds[at];
    uint32_t found = false;
    uint32_t node = anchor;
    while (!found && node != 0 && spend(search, 1)) {
        if (!nodes[node].is_text && selector_recall(search, compound, node, &found)) break;
        node = nodes[node].next;
        found = node != 0 && !nodes[node].is_text && is_compound(search, selector, node, compound) &&
                (at == last || fits_right(search, selector, node, at - 1, last));
    }
    for (; anchor != node; anchor = nodes[anchor].next)
        if (!nodes[anchor].is_text) selector_remember(search, compound, anchor, found);
    return found;
}

// Matches a relative selector from left to right, from compound `at` down to compound `last`.
static bool fits_right(mocra_html_search *search, const mocra_html_selector *selector, uint32_t anchor,
                       uint32_t at, uint32_t last) {
    const mocra_html_node *nodes = search->tree->nodes;
    combinator combinator = selector->compounds[at].combinator;
    if (combinator == COMBINATOR_BEHIND) return fits_later(search, selector, anchor, at, last);
    bool is_below = combinator == COMBINATOR_WITHIN || combinator == COMBINATOR_CHILD;
    uint32_t node = is_below ? next_within(search, anchor, anchor) : nodes[anchor].next;
    while (node != 0 && spend(search, 1)) {
        if (!nodes[node].is_text) {
            if (is_compound(search, selector, node, &selector->compounds[at]) &&
                (at == last || fits_right(search, selector, node, at - 1, last)))
                return true;
            if (combinator == COMBINATOR_NEXT) break;
        }
        node = combinator == COMBINATOR_WITHIN ? next_within(search, node, anchor) : nodes[node].next;
    }
    return false;
}

static bool has_relative(mocra_html_search *search, const mocra_html_selector *selector, uint32_t node,
                         const test *test) {
    uint32_t found = false;
    if (selector_recall(search, test, node, &found)) return found;
    for (uint32_t at = test->chains_start; at < test->chains_end && !found; at++) {
        const chain *chain = &selector->chains[at];
        found = fits_right(search, selector, node, chain->compounds_end - 1, chain->compounds_start);
    }
    return selector_remember(search, test, node, found);
}

static bool is_among(mocra_html_search *search, const mocra_html_selector *selector, uint32_t node,
                     const test *test) {
    uint32_t which;
    return !search->tree->nodes[node].is_text &&
           matches_any(search, selector, node, test->chains_start, test->chains_end, &which);
}

// The position among the siblings that match "of S", or 0. Counting on from the nearest earlier sibling with
// a cached position keeps a long list linear.
static uint32_t place_among(mocra_html_search *search, const mocra_html_selector *selector, uint32_t node,
                            const test *test) {
    const mocra_html_node *nodes = search->tree->nodes;
    if (!is_among(search, selector, node, test)) return 0;
    uint32_t count = 0;
    for (uint32_t other = node, known; other != 0 && spend(search, 1); other = nodes[other].previous) {
        if (selector_recall(search, test, other, &known))
            return selector_remember(search, test, node, test->is_from_end ? known - count : known + count);
        count += is_among(search, selector, other, test);
    }
    if (test->is_from_end) {
        count = 0;
        for (uint32_t other = node; other != 0 && spend(search, 1); other = nodes[other].next)
            count += is_among(search, selector, other, test);
    }
    return selector_remember(search, test, node, count);
}

static bool is_part(const mocra_html_selector *selector, text wanted, const char *part, size_t length) {
    const char *bytes = selector->texts + wanted.start;
    return (wanted.length == 1 && *bytes == '*') ||
           (wanted.length == length && equals_lower((const uint8_t *)part, bytes, length));
}

// The prefix is the one that the document writes; "svg" and "math" also name HTML's foreign elements.
static bool passes_prefixed(const mocra_html_tree *tree, const mocra_html_selector *selector,
                            const mocra_html_node *node, const test *test) {
    bool is_known = node->element != MOCRA_HTML_OTHER;
    const char *name =
        is_known ? mocra_html_element_name(node->element) : (const char *)tree->data + node->content.start;
    size_t length = is_known ? strlen(name) : node->content.end - node->content.start;
    const char *colon = memchr(name, ':', length);
    if (colon != NULL)
        return is_part(selector, test->value, name, (size_t)(colon - name)) &&
               is_part(selector, test->name, colon + 1, length - (size_t)(colon + 1 - name));
    const char *prefix = node->space == MOCRA_HTML_SPACE_SVG      ? "svg"
                         : node->space == MOCRA_HTML_SPACE_MATHML ? "math"
                                                                  : "";
    return is_part(selector, test->value, prefix, strlen(prefix)) &&
           is_part(selector, test->name, name, length);
}

static bool passes(mocra_html_search *search, const mocra_html_selector *selector, uint32_t number,
                   const test *test) {
    const mocra_html_tree *tree = search->tree;
    const mocra_html_node *node = &tree->nodes[number];
    uint32_t which;
    switch (test->kind) {
    case TEST_ELEMENT:
        return node->element == test->element;
    case TEST_NAME:
        return node->element == MOCRA_HTML_OTHER &&
               node->content.end - node->content.start == test->name.length &&
               equals_lower(tree->data + node->content.start, selector->texts + test->name.start,
                            test->name.length);
    case TEST_PLACE:
        return passes_place(test, place_of(search, number, test->is_of_name, test->is_from_end));
    case TEST_ONLY:
        return place_of(search, number, test->is_of_name, false) == 1 &&
               place_of(search, number, test->is_of_name, true) == 1;
    case TEST_EMPTY:
        return is_empty(tree, number);
    case TEST_ROOT:
        return node->parent == 0;
    case TEST_HAS:
        return has_relative(search, selector, number, test);
    case TEST_PLACE_AMONG:
        return passes_place(test, place_among(search, selector, number, test));
    case TEST_PREFIXED:
        return spend(search, (node->content.end - node->content.start) / 16) &&
               passes_prefixed(tree, selector, node, test);
    case TEST_STATE:
        return selector_has_state(search, selector, number, test);
    case TEST_NOT:
        return !matches_any(search, selector, number, test->chains_start, test->chains_end, &which);
    case TEST_IS:
        return matches_any(search, selector, number, test->chains_start, test->chains_end, &which);
    default:
        return passes_attribute(search, selector, number, test);
    }
}

static bool is_compound(mocra_html_search *search, const mocra_html_selector *selector, uint32_t node,
                        const compound *compound) {
    uint32_t at = compound->tests_start;
    if (!spend(search, 1)) return false;
    while (at < compound->tests_end) {
        const test *test = &selector->tests[at];
        if (!passes(search, selector, node, test)) return false;
        at = test->next != 0 ? test->next : at + 1;
    }
    return true;
}

// Chains

// A failure says what may still match: another sibling or ancestor (FAILS_HERE), only another ancestor
// (FAILS_WITH_NEIGHBOURS), or nothing (FAILS).
typedef enum outcome { MATCHES, FAILS_HERE, FAILS_WITH_NEIGHBOURS, FAILS } outcome;

static outcome fits_left(mocra_html_search *search, const mocra_html_selector *selector, uint32_t node,
                         uint32_t compound, uint32_t end);

// fits_left for "~". It stops at the nearest sibling with a cached result, which keeps a long list linear.
static outcome fits_earlier(mocra_html_search *search, const mocra_html_selector *selector, uint32_t node,
                            uint32_t at, uint32_t end) {
    const compound *compound = &selector->compounds[at];
    uint32_t result = FAILS_HERE;
    uint32_t other = node;
    while (result == FAILS_HERE && !selector_recall(search, compound, other, &result)) {
        other = previous_element(search, other);
        if (other == 0 || search->is_failed)
            result = FAILS_WITH_NEIGHBOURS;
        else if (is_compound(search, selector, other, compound + 1))
            result = fits_left(search, selector, other, at + 1, end);
    }
    for (; node != other && !search->is_failed; node = previous_element(search, node))
        selector_remember(search, compound, node, result);
    return (outcome)result;
}

// Matches the rest of the chain, given that `node` matches `compound`. The descendant and "~" combinators try
// the nearest element first, and stop at a failure that no other choice could fix. The work is thus bounded
// by the number of ancestors and siblings, not by their combinations.
static outcome fits_left(mocra_html_search *search, const mocra_html_selector *selector, uint32_t node,
                         uint32_t compound, uint32_t end) {
    const mocra_html_tree *tree = search->tree;
    if (compound + 1 == end) return MATCHES;
    combinator combinator = selector->compounds[compound].combinator;
    if (combinator == COMBINATOR_BEHIND) return fits_earlier(search, selector, node, compound, end);
    bool is_above = combinator == COMBINATOR_WITHIN || combinator == COMBINATOR_CHILD;
    uint32_t other = node;
    while (true) {
        other = is_above ? tree->nodes[other].parent : previous_element(search, other);
        if (other == 0 || search->is_failed) return is_above ? FAILS : FAILS_WITH_NEIGHBOURS;
        outcome outcome = FAILS_HERE;
        if (is_compound(search, selector, other, &selector->compounds[compound + 1]))
            outcome = fits_left(search, selector, other, compound + 1, end);
        if (outcome == MATCHES || outcome == FAILS) return outcome;
        if (combinator == COMBINATOR_CHILD) return FAILS_WITH_NEIGHBOURS;
        if (combinator == COMBINATOR_NEXT) return outcome;
    }
}

static bool matches_any(mocra_html_search *search, const mocra_html_selector *selector, uint32_t node,
                        uint32_t chains_start, uint32_t chains_end, uint32_t *which) {
    for (uint32_t at = chains_start; at < chains_end; at++) {
        const chain *chain = &selector->chains[at];
        if (chain->element != MOCRA_HTML_OTHER && chain->element != search->tree->nodes[node].element)
            continue;
        if (!is_compound(search, selector, node, &selector->compounds[chain->compounds_start])) continue;
        if (fits_left(search, selector, node, chain->compounds_start, chain->compounds_end) != MATCHES)
            continue;
        *which = at;
        return true;
    }
    return false;
}

// A cheap prefilter on node type and element name. It is branchless, because the CPU cannot predict how
// elements and text nodes alternate.
static inline bool may_select(const mocra_html_tree *tree, const chain *chain, uint32_t node) {
    const mocra_html_node *item = &tree->nodes[node];
    bool wants_text = chain->selects == MOCRA_HTML_SELECTS_TEXT;
    uint8_t element = tree->nodes[wants_text ? item->parent : node].element;
    return (item->is_text == wants_text) & !item->continues &
           ((chain->element == MOCRA_HTML_OTHER) | (chain->element == element));
}

// Whether this alternative selects the node or its attribute. If so, fills `out`.
static bool selects(mocra_html_search *search, const mocra_html_selector *selector, uint32_t root,
                    uint32_t node, uint32_t alternative, mocra_html_match *out) {
    const mocra_html_tree *tree = search->tree;
    const chain *chain = &selector->chains[alternative];
    const mocra_html_node *item = &tree->nodes[node];
    uint32_t which;
    if (!may_select(tree, chain, node)) return false;
    if (node == root && chain->selects == MOCRA_HTML_SELECTS_ELEMENT) return false;
    uint32_t element = item->is_text ? item->parent : node;
    uint32_t left = chain->compounds_start + 1;
    bool is_ancestor = chain->includes_ancestor && element != 0 &&
                       is_compound(search, selector, element, &selector->compounds[left]) &&
                       fits_left(search, selector, element, left, chain->compounds_end) == MATCHES;
    if (!is_ancestor && !matches_any(search, selector, element, alternative, alternative + 1, &which))
        return false;
    *out = (mocra_html_match){.node = node, .alternative = alternative, .selects = chain->selects};
    if (chain->selects != MOCRA_HTML_SELECTS_ATTRIBUTE) return true;
    // Charge for the attributes' length, since many reopened elements can share one long tag.
    return spend(search, (item->attributes.end - item->attributes.start) / 4) &&
           mocra_html_tree_attribute(tree, node, selector->texts + chain->attribute.start,
                                     chain->attribute.length, &out->value);
}

// Whether an earlier alternative has already produced this match.
static bool is_repeated(mocra_html_search *search, const mocra_html_selector *selector, uint32_t root,
                        const mocra_html_match *match) {
    mocra_html_match other;
    for (uint32_t at = selector->chains_start; at < match->alternative; at++)
        if (selects(search, selector, root, match->node, at, &other) &&
            other.value.start == match->value.start)
            return true;
    return false;
}

// The next node within `root`. In an ordered tree, `end` is the first index after the root's subtree.
static inline uint32_t next_node(const mocra_html_tree *tree, uint32_t node, uint32_t root, uint32_t end) {
    const mocra_html_node *item = &tree->nodes[node];
    // A template's content is not part of the page.
    if (item->element == MOCRA_HTML_TEMPLATE && node != root && item->space == MOCRA_HTML_SPACE_HTML)
        return mocra_html_tree_skip(tree, node, root);
    if (!tree->is_ordered) return mocra_html_tree_next(tree, node, root);
    return node + 1 < end ? node + 1 : 0;
}

// The first node from `node` on that a chain may select, or a template, whose content the caller skips. 0 if
// there is none before `end`. The tree must be ordered.
static inline uint32_t next_candidate(const mocra_html_tree *tree, const chain *chain, uint32_t node,
                                      uint32_t end) {
    const mocra_html_node *nodes = tree->nodes;
    const mocra_html_node *item = nodes + node, *last = nodes + end;
    uint8_t element = (uint8_t)chain->element;
    if (chain->selects != MOCRA_HTML_SELECTS_TEXT) {
        while (item < last && item->element != element && item->element != MOCRA_HTML_TEMPLATE) item++;
    } else {
        while (item < last && nodes[item->parent].element != element && item->element != MOCRA_HTML_TEMPLATE)
            item++;
    }
    return item < last ? (uint32_t)(item - nodes) : 0;
}

bool mocra_html_search_next(mocra_html_search *search, const mocra_html_selector *selector, uint32_t root,
                            mocra_html_match *match) {
    const mocra_html_tree *tree = search->tree;
    uint32_t node = match->node != 0 ? match->node : root;
    uint32_t at = match->node != 0 ? match->alternative + 1 : selector->chains_start;
    uint32_t end = mocra_html_tree_skip(tree, root, 0);
    if (end == 0) end = tree->count;
    if (match->node == 0) {
        search->generation = selector->generation != 0 ? selector->generation : selector_new_generation();
        if (!spend(search, tree->is_ordered ? (end - root) / 2 : 1)) return false;
    }
    search->scope = root;
    const chain *first = &selector->chains[selector->chains_start];
    bool names_one_element = tree->is_ordered && selector->chains_start + 1 == selector->chains_count &&
                             first->element != MOCRA_HTML_OTHER;
    do {
        for (; at < selector->chains_count; at++)
            if (may_select(tree, &selector->chains[at], node) &&
                selects(search, selector, root, node, at, match) &&
                !is_repeated(search, selector, root, match))
                return true;
        at = selector->chains_start;
        node = next_node(tree, node, root, end);
        if (names_one_element && node != 0) node = next_candidate(tree, first, node, end);
    } while (node != 0);
    return false;
}
