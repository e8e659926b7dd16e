// The list of active formatting elements, and the adoption agency algorithm for misnested tags: sections
// 13.2.4.3 and 13.2.6.4.7. See builder.h.
#include <string.h>

#include "builder.h"
#include "bytes.h"

static void forget_at(builder *builder, uint32_t place) {
    builder->formatting_count--;
    memmove(&builder->formatting[place], &builder->formatting[place + 1],
            (builder->formatting_count - place) * sizeof(*builder->formatting));
}

static void add(builder *builder, formatting_element item) {
    if (builder->formatting_count == FORMATTING_MAX) forget_at(builder, 0);
    builder->formatting[builder->formatting_count++] = item;
}

void builder_add_marker(builder *builder) {
    add(builder, (formatting_element){.is_marker = true});
}

void builder_clear_to_marker(builder *builder) {
    while (builder->formatting_count > 0 && !builder->formatting[--builder->formatting_count].is_marker) {}
}

void builder_forget_formatting(builder *builder, uint32_t node) {
    for (uint32_t place = 0; place < builder->formatting_count; place++)
        if (!builder->formatting[place].is_marker && builder->formatting[place].node == node)
            return forget_at(builder, place);
}

int builder_find_formatting(const builder *builder, mocra_html_element element) {
    int place = (int)builder->formatting_count - 1;
    while (place >= 0 && !builder->formatting[place].is_marker &&
           builder->formatting[place].start.element != element)
        place--;
    return place >= 0 && !builder->formatting[place].is_marker ? place : -1;
}

// Whether two tags' attributes are identical byte for byte, without normalization.
static bool are_alike(const builder *builder, mocra_html_range left, mocra_html_range right) {
    const uint8_t *data = builder->tokenizer.data;
    return left.end - left.start == right.end - right.start &&
           memcmp(data + left.start, data + right.start, left.end - left.start) == 0;
}

void builder_insert_formatting(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    builder_insert_tag(builder, token, element);
    // If three identical elements are already listed, drop the earliest (the "Noah's Ark clause").
    int earliest = -1;
    int count = 0;
    for (int place = (int)builder->formatting_count - 1; place >= 0 && !builder->formatting[place].is_marker;
         place--) {
        const mocra_html_start *start = &builder->formatting[place].start;
        if (start->element != element || !are_alike(builder, start->attributes, token->attributes)) continue;
        earliest = place;
        count++;
    }
    if (count >= 3) forget_at(builder, (uint32_t)earliest);
    add(builder, (formatting_element){.start = builder_current(builder)->start,
                                      .node = builder_current(builder)->node});
}

static int place_on_stack(const builder *builder, uint32_t node) {
    int place = (int)builder->depth - 1;
    while (place >= 0 && (builder->stack[place].node != node || builder->stack[place].is_gone)) place--;
    return place;
}

// Unclosed elements are reopened in every later paragraph, so few bytes can ask for many nodes. They must
// leave the rest of the page its share of the tree's limit, and lose their formatting otherwise.
static bool can_reopen(const builder *builder, uint32_t count) {
    enum { SPARE_NODES = 256 };
    const mocra_html_tree *tree = builder->tree;
    uint32_t reserved = (builder->tokenizer.length - builder->tokenizer.at) / 2 + SPARE_NODES;
    return count + reserved <= tree->count_max - tree->count;
}

void builder_reconstruct_formatting(builder *builder) {
    uint32_t place = builder->formatting_count;
    while (place > 0 && !builder->formatting[place - 1].is_marker &&
           place_on_stack(builder, builder->formatting[place - 1].node) < 0)
        place--;
    if (!can_reopen(builder, builder->formatting_count - place)) builder->formatting_count = place;
    for (; place < builder->formatting_count; place++)
        builder->formatting[place].node = builder_insert(builder, &builder->formatting[place].start);
}

// The stack index of the outermost special element inside the formatting element, or -1.
static int furthest_block(const builder *builder, int formatting) {
    for (int place = formatting + 1; place < (int)builder->depth; place++) {
        const open_element *item = &builder->stack[place];
        if (item->is_gone) continue;
        if (item->start.space == MOCRA_HTML_SPACE_HTML ? has_trait(item->start.element, MOCRA_HTML_SPECIAL)
                                                       : item->integration != NOT_INTEGRATED)
            return place;
    }
    return -1;
}

// Steps 11 to 20 of the adoption agency: the formatting element ends before the block, and a new one of its
// kind begins within it.
static void adopt(builder *builder, int listed, int formatting, int block) {
    mocra_html_tree *tree = builder->tree;
    open_element *stack = builder->stack;
    uint32_t bookmark = (uint32_t)listed;
    uint32_t last = stack[block].node;
    int common = formatting - 1;
    while (common > 0 && stack[common].is_gone) common--;
    int inner = 0;
    for (int place = block - 1; place > formatting; place--) {
        if (stack[place].is_gone) continue;
        inner++;
        int entry = -1;
        for (uint32_t i = 0; i < builder->formatting_count; i++)
            if (!builder->formatting[i].is_marker && builder->formatting[i].node == stack[place].node)
                entry = (int)i;
        if (inner > 3 && entry >= 0) {
            forget_at(builder, (uint32_t)entry);
            if ((uint32_t)entry < bookmark) bookmark--;
            entry = -1;
        }
        if (entry < 0) {
            stack[place].is_gone = true;
            continue;
        }
        // A copy takes the element's place on the stack and in the list.
        uint32_t node = html_tree_add_element(tree, stack[common].node, 0, &stack[place].start);
        builder->formatting[entry].node = stack[place].node = node;
        if (last == stack[block].node) bookmark = (uint32_t)entry + 1;
        html_tree_move(tree, last, node, 0);
        last = node;
    }
    insertion_place outside = builder_foster_place(builder, &stack[common]);
    html_tree_move(tree, last, outside.parent, outside.sibling);

    open_element renewed = stack[formatting];
    renewed.node = html_tree_add_element(tree, 0, 0, &renewed.start);
    html_tree_move_children(tree, stack[block].node, renewed.node);
    html_tree_move(tree, renewed.node, stack[block].node, 0);
    // Insert the new element at the bookmark in the list, and directly inside the block on the stack.
    uint32_t old = stack[formatting].node;
    formatting_element item = {.start = renewed.start, .node = renewed.node};
    uint32_t count = builder->formatting_count;
    uint32_t at = bookmark < count ? bookmark : count;
    builder_forget_formatting(builder, old);
    if (at > (uint32_t)listed) at--;
    memmove(&builder->formatting[at + 1], &builder->formatting[at],
            (builder->formatting_count - at) * sizeof(item));
    builder->formatting[at] = item;
    builder->formatting_count++;
    memmove(&stack[formatting], &stack[formatting + 1], (size_t)(block - formatting) * sizeof(*stack));
    stack[block] = renewed;
}

bool builder_end_formatting(builder *builder, const mocra_html_token *token, mocra_html_element element) {
    (void)token;
    if (builder_is_current(builder, element)) {
        uint32_t node = builder_current(builder)->node;
        // The steps below would only remove it from the list and the stack.
        if (builder_is_last_formatting(builder)) {
            builder->formatting_count--;
            builder_pop(builder);
            return true;
        }
        bool is_listed = false;
        for (uint32_t i = 0; i < builder->formatting_count; i++)
            is_listed |= !builder->formatting[i].is_marker && builder->formatting[i].node == node;
        if (!is_listed) {
            builder_pop(builder);
            return true;
        }
    }
    for (int turn = 0; turn < 8; turn++) {
        int listed = builder_find_formatting(builder, element);
        if (listed < 0) return turn > 0;
        uint32_t node = builder->formatting[listed].node;
        int place = place_on_stack(builder, node);
        if (place < 0) {
            forget_at(builder, (uint32_t)listed);
            return true;
        }
        if (!builder_is_place_in_scope(builder, (uint32_t)place)) return true;
        int block = furthest_block(builder, place);
        if (block < 0) {
            while ((int)builder->depth > place) builder_pop(builder);
            builder_forget_formatting(builder, node);
            return true;
        }
        adopt(builder, listed, place, block);
    }
    return true;
}
