// Node-sets and location steps: XPath 1.0, section 2. See expression.h.
#include <stdlib.h>

#include "expression.h"

// The end of an axis.
static const uint32_t NONE = UINT32_MAX;
// A scan that passes more nodes than this records the gap for later scans.
enum { MISSES_MAX = 8 };
enum { UNTESTED, ACCEPTED, REJECTED };

// Node-sets

node_set *xpath_set_new(uint32_t capacity) {
    node_set *set = xml_allocated(malloc(sizeof(*set) + capacity * sizeof(*set->items)));
    *set = (node_set){.references = 1, .capacity = capacity};
    return set;
}

node_set *xpath_set_of(uint32_t node) {
    node_set *set = xpath_set_new(1);
    set->items[set->count++] = node;
    return set;
}

void xpath_set_add(node_set **set, uint32_t node) {
    if ((*set)->count == (*set)->capacity) {
        uint32_t capacity = 2 * (*set)->capacity + 4;
        *set = xml_allocated(realloc(*set, sizeof(**set) + capacity * sizeof(node)));
        (*set)->capacity = capacity;
    }
    (*set)->items[(*set)->count++] = node;
}

static int compare(const void *left, const void *right) {
    uint32_t one = *(const uint32_t *)left, other = *(const uint32_t *)right;
    return (one > other) - (one < other);
}

void xpath_set_sort(evaluator *evaluator, node_set *set) {
    uint32_t sorted = 1;
    while (sorted < set->count && set->items[sorted - 1] <= set->items[sorted]) sorted++;
    if (sorted < set->count && xpath_spend(evaluator, 4 * (uint64_t)set->count))
        qsort(set->items, set->count, sizeof(*set->items), compare);
    uint32_t count = 0;
    for (uint32_t i = 0; i < set->count; i++)
        if (count == 0 || set->items[count - 1] != set->items[i]) set->items[count++] = set->items[i];
    set->count = count;
}

node_set *xpath_set_retain(node_set *set) {
    set->references++;
    return set;
}

void xpath_set_release(node_set *set) {
    if (set != NULL && --set->references == 0) free(set);
}

// Axes

// The candidate after `at` on an axis that starts at `origin`.
static uint32_t advance(const evaluator *evaluator, axis axis, uint32_t origin, uint32_t at) {
    const entry *entries = evaluator->entries;
    switch (axis) {
    case AXIS_ATTRIBUTE:
        return entries[at + 1].type == XML_ATTRIBUTE_NODE ? at + 1 : NONE;
    case AXIS_CHILD:
    case AXIS_FOLLOWING_SIBLING:
        return entries[at].end < entries[entries[at].parent].end ? entries[at].end : NONE;
    case AXIS_DESCENDANT:
    case AXIS_DESCENDANT_OR_SELF:
        return at + 1 < entries[origin].end ? at + 1 : NONE;
    case AXIS_FOLLOWING:
        return at + 1 < evaluator->count ? at + 1 : NONE;
    case AXIS_PRECEDING_SIBLING:
        return entries[at].previous != 0 ? entries[at].previous : NONE;
    case AXIS_PRECEDING:
        return at > 1 ? at - 1 : NONE;
    case AXIS_ANCESTOR:
    case AXIS_ANCESTOR_OR_SELF:
        return at != 0 ? entries[at].parent : NONE;
    default:
        return NONE;
    }
}

static uint32_t first_on(const evaluator *evaluator, axis axis, uint32_t origin) {
    const entry *entry = &evaluator->entries[origin];
    bool is_attribute = entry->type == XML_ATTRIBUTE_NODE;
    switch (axis) {
    case AXIS_SELF:
    case AXIS_DESCENDANT_OR_SELF:
    case AXIS_ANCESTOR_OR_SELF:
        return origin;
    case AXIS_ATTRIBUTE:
    case AXIS_FOLLOWING_SIBLING:
        return is_attribute ? NONE : advance(evaluator, axis, origin, origin);
    case AXIS_CHILD:
        return origin + 1 < entry->end ? origin + 1 : NONE;
    case AXIS_PARENT:
        return origin != 0 ? entry->parent : NONE;
    case AXIS_FOLLOWING:
        // As in libxml2, an attribute stands for its element here.
        return advance(evaluator, axis, origin,
                       evaluator->entries[is_attribute ? entry->parent : origin].end - 1);
    default:
        return advance(evaluator, axis, origin, origin);
    }
}

static void *new_table(evaluator *evaluator, size_t item_bytes) {
    if (!xpath_spend(evaluator, evaluator->count * item_bytes / 4)) return NULL;
    return xml_allocated(calloc(evaluator->count, item_bytes));
}

// Tests

static bool passes_test(const step *step, const entry *entry, bool is_origin) {
    if (entry->type == XML_ATTRIBUTE_NODE && step->axis != AXIS_ATTRIBUTE && !is_origin) return false;
    if (step->type == 0) return true;
    if (step->type != entry->type || (step->name != NULL && step->name != entry->name)) return false;
    if (step->name == NULL && step->namespace_uri == NULL) return true;
    const xmlNs *space = entry->type == XML_ATTRIBUTE_NODE ? ((xmlAttr *)entry->node)->ns : entry->node->ns;
    return space == NULL ? step->namespace_uri == NULL : xmlStrEqual(space->href, step->namespace_uri);
}

// The predicates that need no position.
static bool passes_predicates(evaluator *evaluator, step *step, uint32_t node) {
    if (step->predicates == step->positional && !step->needs_rest) return true;
    // On these axes many origins reach the same node.
    if (step->verdicts == NULL && step->axis >= AXIS_FOLLOWING_SIBLING)
        step->verdicts = new_table(evaluator, 1);
    if (step->verdicts != NULL && step->verdicts[node] != UNTESTED) return step->verdicts[node] == ACCEPTED;
    bool passes = true;
    for (expression *test = step->predicates; passes && test != step->positional; test = test->next)
        passes = xpath_boolean(evaluator, test, (focus){node, 1, 1});
    if (passes && step->needs_rest) {
        node_set *rest = xpath_follow(evaluator, step->next, xpath_set_of(node));
        passes = rest->count > 0;
        xpath_set_release(rest);
    }
    if (step->verdicts != NULL) step->verdicts[node] = passes ? ACCEPTED : REJECTED;
    return passes;
}

static uint32_t skip(const evaluator *evaluator, const step *step, uint32_t origin, uint32_t at) {
    if (step->skips != NULL && step->skips[at] != 0) return step->skips[at];
    return advance(evaluator, step->axis, origin, at);
}

// The first match from `start` on. On the sibling, following and preceding axes the way from a node does not
// depend on the origin, so each gap between matches is crossed node by node only once.
static uint32_t seek(evaluator *evaluator, step *step, uint32_t origin, uint32_t start) {
    uint32_t at = start;
    uint32_t misses = 0;
    for (; at != NONE; at = skip(evaluator, step, origin, at), misses++) {
        if (!xpath_spend(evaluator, 1)) return NONE;
        if (passes_test(step, &evaluator->entries[at], at == origin) &&
            passes_predicates(evaluator, step, at))
            break;
    }
    if (misses > MISSES_MAX && step->skips == NULL && step->axis >= AXIS_FOLLOWING_SIBLING &&
        step->axis <= AXIS_PRECEDING)
        step->skips = new_table(evaluator, sizeof(*step->skips));
    for (uint32_t next; step->skips != NULL && start != at; start = next) {
        next = skip(evaluator, step, origin, start);
        step->skips[start] = at;
    }
    return at;
}

static uint32_t seek_behind(evaluator *evaluator, step *step, uint32_t origin, uint32_t match) {
    return seek(evaluator, step, origin, advance(evaluator, step->axis, origin, match));
}

// Applies the predicates from `test` on to the items from `start` on, which are in the order of their axis.
static void filter(evaluator *evaluator, expression *test, node_set *set, uint32_t start) {
    for (; test != NULL; test = test->next) {
        uint32_t size = set->count - start;
        set->count = start;
        for (uint32_t position = 1; position <= size && evaluator->error == 0; position++) {
            focus focus = {set->items[start + position - 1], position, size};
            if (test->type == XPATH_NUMBER ? xpath_number(evaluator, test, focus) == position
                                           : xpath_boolean(evaluator, test, focus))
                set->items[set->count++] = focus.node;
        }
    }
}

// Steps

static void collect(evaluator *evaluator, step *step, uint32_t origin, node_set **output) {
    uint32_t start = (*output)->count;
    uint32_t at =
        step->limit > 0 ? seek(evaluator, step, origin, first_on(evaluator, step->axis, origin)) : NONE;
    for (; at != NONE; at = seek_behind(evaluator, step, origin, at)) {
        if (step->axis == AXIS_PRECEDING && evaluator->entries[at].end > origin) continue;
        xpath_set_add(output, at);
        if ((*output)->count - start == step->limit) break;
    }
    filter(evaluator, step->positional, *output, start);
}

// Collects from only those origins whose axis is not part of another's. Positions must not matter.
static void collect_outermost(evaluator *evaluator, step *step, const node_set *input, node_set **output) {
    const entry *entries = evaluator->entries;
    if (step->axis == AXIS_PRECEDING || step->axis == AXIS_FOLLOWING) {
        uint32_t best = input->items[input->count - 1];
        for (uint32_t i = 0; i < input->count && step->axis == AXIS_FOLLOWING; i++)
            if (first_on(evaluator, step->axis, input->items[i]) < first_on(evaluator, step->axis, best))
                best = input->items[i];
        collect(evaluator, step, best, output);
        return;
    }
    bool is_backward = step->axis == AXIS_PRECEDING_SIBLING;
    bool is_sibling = is_backward || step->axis == AXIS_FOLLOWING_SIBLING;
    bool is_deep = step->axis == AXIS_DESCENDANT || step->axis == AXIS_DESCENDANT_OR_SELF;
    // The parents whose children have been collected, as long as they contain the current origin.
    node_set *parents = xpath_set_new(0);
    uint32_t covered_end = 0;
    for (uint32_t i = 0; i < input->count && evaluator->error == 0; i++) {
        uint32_t origin = input->items[is_backward ? input->count - 1 - i : i];
        bool is_attribute = entries[origin].type == XML_ATTRIBUTE_NODE;
        if (is_deep && !is_attribute) {
            if (origin < covered_end) continue;
            covered_end = entries[origin].end;
        } else if (is_sibling) {
            if (is_attribute || origin == 0) continue;
            for (; parents->count > 0; parents->count--) {
                uint32_t top = parents->items[parents->count - 1];
                if (top < origin && origin < entries[top].end) break;
            }
            if (parents->count > 0 && parents->items[parents->count - 1] == entries[origin].parent) continue;
            xpath_set_add(&parents, entries[origin].parent);
        }
        collect(evaluator, step, origin, output);
    }
    xpath_set_release(parents);
}

static node_set *select_step(evaluator *evaluator, step *step, const node_set *input) {
    node_set *output = xpath_set_new(4);
    if (input->count == 0 || !xpath_spend(evaluator, 2 + input->count)) return output;
    if (step->axis == AXIS_FILTER) {
        uint32_t limit = step->predicates == step->positional ? step->limit : UINT32_MAX;
        for (uint32_t i = 0; i < input->count && i < limit; i++) xpath_set_add(&output, input->items[i]);
        filter(evaluator, step->predicates, output, 0);
    } else if (step->positional == NULL && input->count > 1) {
        collect_outermost(evaluator, step, input, &output);
    } else {
        for (uint32_t i = 0; i < input->count && evaluator->error == 0; i++)
            collect(evaluator, step, input->items[i], &output);
    }
    xpath_set_sort(evaluator, output);
    return output;
}

static bool is_last_input(const step *step, const node_set *input) {
    const node_set *last = step->last_input;
    return last == input ||
           (last != NULL && last->count == 1 && input->count == 1 && last->items[0] == input->items[0]);
}

node_set *xpath_follow(evaluator *evaluator, step *steps, node_set *input) {
    for (step *step = steps; step != NULL && xpath_spend(evaluator, 1); step = step->next) {
        if (!is_last_input(step, input)) {
            node_set *output = select_step(evaluator, step, input);
            xpath_set_release(step->last_input);
            xpath_set_release(step->last_output);
            step->last_input = xpath_set_retain(input);
            step->last_output = output;
        }
        xpath_set_release(input);
        input = xpath_set_retain(step->last_output);
    }
    return input;
}

// Makes a row's number, count(preceding-sibling::tr), cost the same in every row.
bool xpath_count(evaluator *evaluator, expression *path, uint32_t node, uint32_t *count) {
    step *step = path->steps;
    if (step == NULL || path->operands->operation != OP_CONTEXT || step->next != NULL ||
        step->positional != NULL || step->axis < AXIS_FOLLOWING_SIBLING ||
        step->axis > AXIS_PRECEDING_SIBLING)
        return false;
    if (step->counts == NULL) step->counts = new_table(evaluator, sizeof(*step->counts));
    if (step->counts == NULL) return false;
    node_set *uncounted = xpath_set_new(4);
    uint32_t at = seek(evaluator, step, node, first_on(evaluator, step->axis, node));
    for (; at != NONE && step->counts[at] == 0; at = seek_behind(evaluator, step, node, at))
        xpath_set_add(&uncounted, at);
    *count = at != NONE ? step->counts[at] : 0;
    while (uncounted->count > 0) step->counts[uncounted->items[--uncounted->count]] = ++*count;
    xpath_set_release(uncounted);
    return true;
}
