// Cached results of a search. Without them "table:has(th) td" would search the table once for each cell.
#include <stdatomic.h>
#include <stdlib.h>

#include "selector.h"

struct mocra_html_memo {
    // 0 in a free slot.
    uint64_t generation;
    const void *part;
    uint32_t node;
    uint32_t value;
};

uint64_t selector_new_generation(void) {
    static _Atomic uint64_t last;
    return atomic_fetch_add_explicit(&last, 1, memory_order_relaxed) + 1;
}

// The entry with this key, or the free slot for it.
static struct mocra_html_memo *find(const mocra_html_search *search, struct mocra_html_memo key) {
    uint64_t hash = ((uintptr_t)key.part + (key.generation << 20) + ((uint64_t)key.node << 3));
    for (hash = hash * 0x9e3779b97f4a7c15u >> 32;; hash++) {
        struct mocra_html_memo *memo = &search->memos[hash & (search->memos_capacity - 1)];
        if (memo->generation == 0 ||
            (memo->generation == key.generation && memo->part == key.part && memo->node == key.node))
            return memo;
    }
}

// Doubles the table, or empties it once it has several entries for each node of the tree.
static bool make_space(mocra_html_search *search) {
    size_t old_capacity = search->memos_capacity;
    bool is_full = search->memos_count > 4096 + 2 * (size_t)search->tree->count;
    size_t capacity = is_full ? old_capacity : old_capacity == 0 ? 256 : 2 * old_capacity;
    struct mocra_html_memo *old = search->memos;
    struct mocra_html_memo *memos = calloc(capacity, sizeof(*memos));
    if (memos == NULL) return false;
    search->memos = memos;
    search->memos_capacity = capacity;
    if (is_full) search->memos_count = 0;
    for (size_t i = 0; i < old_capacity && !is_full; i++)
        if (old[i].generation != 0) *find(search, old[i]) = old[i];
    free(old);
    return true;
}

bool selector_recall(mocra_html_search *search, const void *part, uint32_t node, uint32_t *value) {
    if (search->memos == NULL || !spend(search, 2)) return false;
    const struct mocra_html_memo *memo =
        find(search, (struct mocra_html_memo){search->generation, part, node, 0});
    if (memo->generation != 0) *value = memo->value;
    return memo->generation != 0;
}

uint32_t selector_remember(mocra_html_search *search, const void *part, uint32_t node, uint32_t value) {
    // The result of a failed search may be wrong.
    if (search->is_failed || !spend(search, 2)) return value;
    if (4 * search->memos_count >= 3 * search->memos_capacity && !make_space(search)) return value;
    struct mocra_html_memo entry = {search->generation, part, node, value};
    struct mocra_html_memo *memo = find(search, entry);
    search->memos_count += memo->generation == 0;
    *memo = entry;
    return value;
}
