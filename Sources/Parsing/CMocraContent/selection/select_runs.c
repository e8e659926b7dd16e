// See select_runs.h.
#include "select_runs.h"

#include <errno.h>
#include <stdlib.h>

#include "select_text.h"

enum { SLOTS_PER_LETTER = 8, SLOT_BITS_MIN = 14, SLOT_BITS_MAX = 22 };

int mocra_select_runs_init(select_runs *runs, const select_outline *outline) {
    const mocra_html_tree *tree = outline->tree;
    size_t text_bytes = 0;
    for (uint32_t node = 1; node < tree->count; node++)
        if (outline->block_of[node] != MOCRA_SELECT_NONE)
            text_bytes += span_of(tree, tree->nodes[node].content).length;
    *runs = (select_runs){
        .letters = malloc(text_bytes),
        .starts = calloc((size_t)outline->block_count + 1, sizeof *runs->starts),
    };
    if (runs->letters == NULL || runs->starts == NULL) return -ENOMEM;
    uint32_t length = 0;
    for (uint32_t node = 0; (node = mocra_html_tree_next(tree, node, 0)) != 0;) {
        if (outline->block_of[node] == MOCRA_SELECT_NONE) continue;
        byte_span text = span_of(tree, tree->nodes[node].content);
        length += (uint32_t)mocra_select_copy_letters(text.data, text.length, runs->letters + length);
        runs->starts[outline->block_of[node] + 1] = length;
    }
    return 0;
}

int mocra_select_add_slots(select_runs *runs, size_t letters) {
    runs->slot_bits = SLOT_BITS_MIN;
    while (runs->slot_bits < SLOT_BITS_MAX && (size_t)1 << runs->slot_bits < SLOTS_PER_LETTER * letters)
        runs->slot_bits++;
    runs->slots = calloc((size_t)1 << runs->slot_bits, 1);
    return runs->slots != NULL ? 0 : -ENOMEM;
}

void mocra_select_runs_free(select_runs *runs) {
    free(runs->slots);
    free(runs->letters);
    free(runs->starts);
}

void mocra_select_mark_runs(const select_runs *runs, byte_span text, uint8_t mark) {
    // A store to a slot could change the original, so the loop would read that again for each letter.
    const select_runs own = *runs;
    uint64_t run = 0;
    for (size_t at = 0; at < text.length; at++) {
        if (text.data[at] == 0) continue;
        run = (run << SELECT_RUN_SHIFT) + text.data[at];
        if (at + 1 >= SELECT_RUN_LETTERS) *select_slot_of(&own, run) |= mark;
    }
}

size_t mocra_select_marked_percent(const select_runs *runs, byte_span text, uint8_t mark) {
    if (text.length < SELECT_RUN_LETTERS) return 0;
    uint64_t run = 0;
    size_t marked = 0;
    for (size_t at = 0; at < text.length; at++) {
        run = (run << SELECT_RUN_SHIFT) + text.data[at];
        marked += at + 1 >= SELECT_RUN_LETTERS && *select_slot_of(runs, run) & mark;
    }
    return 100 * marked / (text.length + 1 - SELECT_RUN_LETTERS);
}
