// Keeps the notes that the content refers to, wherever the page puts them.
#include <errno.h>
#include <stdlib.h>

#include "mocra_content_select.h"
#include "select_bytes.h"
#include "select_choice.h"

// A reference is a number or a sign, and a few elements may wrap it.
enum { MARK_BYTES_MAX = 16, MARK_DEPTH_MAX = 3 };

// A fragment's hash and the first block that refers to it. The hash of an empty slot is 0.
typedef struct reference {
    uint64_t hash;
    uint32_t block;
} reference;

typedef struct reference_table {
    reference *slots;
    size_t mask;
    size_t count;
} reference_table;

// Fragments that collide too often are not found, which bounds the time.
static reference *slot_of(const reference_table *table, uint64_t hash) {
    enum { PROBES_MAX = 64 };
    for (size_t probe = 0; probe < PROBES_MAX; probe++) {
        reference *slot = &table->slots[((hash >> 32) + probe) & table->mask];
        if (slot->hash == 0 || slot->hash == hash) return slot;
    }
    return NULL;
}

// The value of a hexadecimal digit, or -1.
static int hex_value(uint8_t byte) {
    byte = span_lower(byte);
    return byte >= '0' && byte <= '9' ? byte - '0' : byte >= 'a' && byte <= 'f' ? byte - 'a' + 10 : -1;
}

// A name has the same hash with and without percent-encoding.
static uint64_t hash_of(byte_span name) {
    uint64_t hash = 0;
    for (size_t at = 0; at < name.length; at++) {
        uint8_t byte = name.data[at];
        if (byte == '%' && at + 2 < name.length) {
            int high = hex_value(name.data[at + 1]), low = hex_value(name.data[at + 2]);
            if (high >= 0 && low >= 0) {
                byte = (uint8_t)(high * 16 + low);
                at += 2;
            }
        }
        hash = (hash + byte) * UINT64_C(0x9e3779b97f4a7c15);
    }
    return hash | 1;
}

// Selection does not know the page's URL, so it takes any link's fragment. One for another page rarely
// matches an ID here.
static byte_span fragment_of(byte_span url) {
    size_t at = 0;
    while (at < url.length && url.data[at] != '#') at++;
    return at < url.length ? span_from(url, at + 1) : (byte_span){0};
}

// Whether a text begins with a bracket, a note's sign or a superscript digit.
static bool begins_as_mark(byte_span text) {
    static const char *const signs[] = {"[", "(", "*", "†", "⁰", "¹", "²",   "³",
                                        "⁴", "⁵", "⁶", "⁷", "⁸", "⁹", "&sup"};
#pragma unroll
    for (size_t index = 0; index < sizeof signs / sizeof *signs; index++)
        if (text.length > 0 && text.data[0] == (uint8_t)signs[index][0] && span_starts(text, signs[index]))
            return true;
    return false;
}

// The link around a text that is raised, in brackets or declared to be a note's mark; else 0.
static uint32_t reference_around(const mocra_html_tree *tree, uint32_t text) {
    byte_span mark = span_of(tree, tree->nodes[text].content);
    if (mark.length > MARK_BYTES_MAX) return 0;
    bool is_mark = false;
    uint32_t link = 0, node = tree->nodes[text].parent;
    for (unsigned depth = 0; depth < MARK_DEPTH_MAX && node != 0; depth++, node = tree->nodes[node].parent) {
        is_mark |= tree->nodes[node].element == MOCRA_HTML_SUP;
        if (tree->nodes[node].element == MOCRA_HTML_A) link = node;
    }
    enum { TAG_BYTES_MAX = 512 };
    byte_span tag = span_of(tree, tree->nodes[link].attributes);
    if (link == 0 || tag.length > TAG_BYTES_MAX) return 0;
    is_mark = is_mark || begins_as_mark(mark);
    bool is_number = mark.length > 0 && mark.data[0] >= '0' && mark.data[0] <= '9';
    return is_mark || (is_number && (span_contains(tag, "note") || span_contains(tag, "#fn"))) ? link : 0;
}

static void collect_references(const select_choice *choice, reference_table *table) {
    const select_outline *outline = choice->outline;
    const uint32_t *block_of = outline->block_of;
    for (uint32_t node = 1, count = outline->tree->count; node < count; node++) {
        uint32_t block = block_of[node];
        if (block == MOCRA_SELECT_NONE || !choice->chosen[block] || outline->blocks[block].links == 0)
            continue;
        uint32_t link = reference_around(outline->tree, node);
        if (link == 0) continue;
        byte_span target = fragment_of(span_of_value(outline->tree, link, MOCRA_NAME_HREF));
        if (target.length == 0) continue;
        uint64_t hash = hash_of(target);
        reference *slot = slot_of(table, hash);
        if (slot == NULL || slot->hash != 0) continue;
        *slot = (reference){hash, block};
        table->count++;
    }
}

// Whether a block before this one refers to the element. A link back from a note has a later source.
static bool is_target(const mocra_html_tree *tree, const reference_table *table, uint32_t node,
                      uint32_t block) {
    byte_span name = span_of_value(tree, node, MOCRA_NAME_ID);
    if (name.length == 0 && tree->nodes[node].element == MOCRA_HTML_A)
        name = span_of_value(tree, node, MOCRA_NAME_NAME);
    const reference *slot = name.length > 0 ? slot_of(table, hash_of(name)) : NULL;
    return slot != NULL && slot->hash != 0 && slot->block < block;
}

// A note that is only a paragraph of its box goes on in the paragraphs that follow.
static uint32_t paragraphs_end(const select_choice *choice, uint32_t first, const select_box *outer) {
    const select_block *blocks = choice->outline->blocks;
    const select_box_state *start = &choice->states[blocks[first].box];
    uint32_t end = first + 1;
    for (; select_box_has(outer, end) && !choice->chosen[end] && !select_is_title(choice, end); end++) {
        const select_block *block = &blocks[end];
        const select_box_state *state = &choice->states[block->box];
        bool is_link = block->link_size == block->text.size;
        if (is_link || block->text.topics[TOPIC_LEGAL] > 1 || state->is_insert > start->is_insert ||
            state->is_concealed != start->is_concealed)
            break;
    }
    return end;
}

// The end of the note that begins with a block. A block that is only the note's number is followed by its
// text.
static uint32_t note_end(const select_choice *choice, uint32_t first, const select_box *target) {
    enum { NUMBER_SIZE_MAX = 4, LETTERS_MAX = 2 };
    const select_outline *outline = choice->outline;
    if (target != NULL && target->totals.blocks > 1) return first + target->totals.blocks;
    const select_block *block = &outline->blocks[first];
    const select_box *container = &outline->boxes[block->container];
    bool is_shared = container->totals.blocks > 1;
    const select_box *parent = &outline->boxes[container->parent];
    const select_box *item = container->element == MOCRA_HTML_LI ? container : parent;
    if (item->element == MOCRA_HTML_LI && item->first_block == first) return first + item->totals.blocks;
    bool is_number = block->text.size <= (block->text.digits > 0 ? NUMBER_SIZE_MAX : LETTERS_MAX);
    if (!is_number) return paragraphs_end(choice, first, is_shared ? container : parent);
    const select_box *outer = is_shared ? container : &outline->boxes[container->outer];
    return outer->first_block + outer->totals.blocks;
}

// Pages hide a note until its reference is clicked.
static void reveal(const mocra_html_tree *tree, uint32_t node, uint8_t *keep) {
    for (; node != 0 && keep[node] != MOCRA_CONTENT_KEEP_HIDDEN; node = tree->nodes[node].parent)
        keep[node] = MOCRA_CONTENT_KEEP_HIDDEN;
    keep[0] = 1;
}

// The notes may be hidden or in a footer, but they do not run on into such a part.
static void keep_note(select_choice *choice, uint32_t first, uint32_t end, uint8_t *keep) {
    const select_outline *outline = choice->outline;
    const select_box_state *start = &choice->states[outline->blocks[first].box];
    for (uint32_t block = first; block < end; block++) {
        uint32_t box = outline->blocks[block].box;
        const select_box_state *state = &choice->states[box];
        if (state->is_insert > start->is_insert || state->is_concealed > start->is_concealed) continue;
        choice->chosen[block] = true;
        reveal(outline->tree, outline->boxes[box].node, keep);
    }
    if (first > 0 && select_is_title(choice, first - 1)) choice->chosen[first - 1] = true;
}

// The block of an element's first text, or MOCRA_SELECT_NONE.
static uint32_t first_block_in(const select_outline *outline, uint32_t element) {
    enum { NODES_MAX = 8 };
    uint32_t node = element;
    for (unsigned count = 0; count < NODES_MAX && node != 0 && outline->block_of[node] == MOCRA_SELECT_NONE;
         count++)
        node = mocra_html_tree_next(outline->tree, node, element);
    return outline->block_of[node];
}

static void keep_targets(select_choice *choice, const reference_table *table, uint8_t *keep) {
    const select_outline *outline = choice->outline;
    const mocra_html_tree *tree = outline->tree;
    // The block that the next new text begins, the end of the latest note, and the latest box.
    uint32_t next = 0, end = 0, box = 0;
    for (uint32_t node = 0; (node = mocra_html_tree_next(tree, node, 0)) != 0;) {
        if (outline->block_of[node] != MOCRA_SELECT_NONE) next = outline->block_of[node] + 1;
        if (tree->nodes[node].is_text) continue;
        bool has_box = box + 1 < outline->box_count && outline->boxes[box + 1].node == node;
        box += has_box;
        if (!is_target(tree, table, node, next)) continue;
        const select_box *target = has_box ? &outline->boxes[box] : NULL;
        uint32_t first =
            has_box && target->totals.blocks > 0 ? target->first_block : first_block_in(outline, node);
        // An empty anchor stands before its note.
        if (first != MOCRA_SELECT_NONE)
            reveal(tree, node, keep);
        else if (has_box && !target->is_opaque)
            first = next;
        if (first >= outline->block_count) continue;
        // A note within the range of another is not walked again, which keeps the time linear.
        uint32_t own_end = first < end ? first + 1 : note_end(choice, first, target);
        keep_note(choice, first, own_end, keep);
        if (own_end > end) end = own_end;
    }
}

int mocra_select_add_footnotes(select_choice *choice, uint8_t *keep) {
    const select_outline *outline = choice->outline;
    size_t links = 0, capacity = 16;
    bool may_lack_note = outline->boxes[0].inner_hints & (MOCRA_HINT(HIDDEN) | MOCRA_HINT(DIALOG));
    for (uint32_t index = 0; index < outline->block_count; index++) {
        if (choice->chosen[index])
            links += outline->blocks[index].links;
        else
            may_lack_note |= links > 0;
    }
    if (links == 0 || !may_lack_note) return 0;
    while (capacity < 2 * links) capacity *= 2;
    reference_table table = {.slots = calloc(capacity, sizeof *table.slots), .mask = capacity - 1};
    if (table.slots == NULL) return -ENOMEM;
    collect_references(choice, &table);
    if (table.count > 0) keep_targets(choice, &table, keep);
    free(table.slots);
    return 0;
}
