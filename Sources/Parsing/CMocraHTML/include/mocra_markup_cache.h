// Pages repeat their start tags and class names, so a pass can reuse what it has read from earlier ones.
#ifndef MOCRA_MARKUP_CACHE_H
#define MOCRA_MARKUP_CACHE_H

#include <string.h>

#include "mocra_byte_lanes.h"
#include "mocra_html_tree.h"

enum { MARKUP_CACHE_BITS = 8, MARKUP_CACHE_SLOTS = 1 << MARKUP_CACHE_BITS };

// Starts as zeros. The caller keeps the results in an array with MARKUP_CACHE_SLOTS + 1 entries.
typedef struct markup_cache {
    mocra_html_range keys[MARKUP_CACHE_SLOTS];
} markup_cache;

typedef struct markup_slot {
    uint32_t index;
    // It holds the result for identical bytes. If not, the caller must fill it.
    bool is_filled;
} markup_slot;

// Of the first, the middle and the last bytes. Its high bits are the best.
LANES_INLINE uint64_t markup_hash(const uint8_t *data, size_t length) {
    uint64_t head = lanes_word(data, length), rest = 0;
    if (length > 8) rest = lanes_word(data + length - 8, 8) + 7 * lanes_word(data + length / 2 - 4, 8);
    return (head * 31 + rest + length) * UINT64_C(0x9e3779b97f4a7c15);
}

LANES_INLINE bool markup_equals(const uint8_t *one, const uint8_t *other, size_t length) {
    return length <= 8 ? lanes_word(one, length) == lanes_word(other, length) : !memcmp(one, other, length);
}

// The slot for a range of the page's source.
LANES_INLINE markup_slot markup_cache_find(markup_cache *cache, const uint8_t *source, mocra_html_range key) {
    uint32_t length = key.end - key.start;
    if (length == 0) return (markup_slot){MARKUP_CACHE_SLOTS, false};
    uint32_t index = (uint32_t)(markup_hash(source + key.start, length) >> (64 - MARKUP_CACHE_BITS));
    mocra_html_range known = cache->keys[index];
    cache->keys[index] = key;
    return (markup_slot){index, known.end - known.start == length &&
                                    markup_equals(source + key.start, source + known.start, length)};
}

#endif
