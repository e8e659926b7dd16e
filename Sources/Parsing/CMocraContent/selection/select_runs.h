// Finds one text in another by its runs of letters, whatever their markup, spacing and punctuation.
#ifndef MOCRA_SELECT_RUNS_H
#define MOCRA_SELECT_RUNS_H

#include "select_bytes.h"
#include "select_outline.h"

// A run of letters is hashed into 64 bits, from which each later letter shifts out a few.
enum { SELECT_RUN_SHIFT = 5, SELECT_RUN_LETTERS = 64 / SELECT_RUN_SHIFT + 1 };

typedef struct select_runs {
    // By a hash, the marks that it has.
    uint8_t *slots;
    unsigned slot_bits;
    // The letters of all blocks, and where those of each block start.
    uint8_t *letters;
    uint32_t *starts;
} select_runs;

// Reads the letters of the blocks. Returns 0 or -ENOMEM. Either way, the caller frees the result.
int mocra_select_runs_init(select_runs *runs, const select_outline *outline);

// Allocates the slots, which marks need, for texts of that many letters. Returns 0 or -ENOMEM.
int mocra_select_add_slots(select_runs *runs, size_t letters);

void mocra_select_runs_free(select_runs *runs);

static inline uint8_t *select_slot_of(const select_runs *runs, uint64_t hash) {
    return &runs->slots[select_word_hash(hash ^ hash >> 32) >> (64 - runs->slot_bits)];
}

static inline byte_span select_letters_of(const select_runs *runs, uint32_t first, uint32_t count) {
    const uint32_t *starts = &runs->starts[first];
    return (byte_span){runs->letters + starts[0], starts[count] - starts[0]};
}

// Runs continue across a NUL.
void mocra_select_mark_runs(const select_runs *runs, byte_span text, uint8_t mark);

// The percentage of a text's runs that have a mark.
size_t mocra_select_marked_percent(const select_runs *runs, byte_span text, uint8_t mark);

#endif
