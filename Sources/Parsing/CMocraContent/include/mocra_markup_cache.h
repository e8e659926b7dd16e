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

// The slot for a range of the page's source.
LANES_INLINE markup_slot markup_cache_find(markup_cache *cache, const uint8_t *source, mocra_html_range key) {
    uint32_t length = key.end - key.start;
    if (length == 0) return (markup_slot){MARKUP_CACHE_SLOTS, false};
    const uint8_t *own = source + key.start;
    uint64_t head = lanes_word(own, length), rest = 0;
    if (length > 8) rest = lanes_word(own + length - 8, 8) + 7 * lanes_word(own + length / 2 - 4, 8);
    uint32_t index =
        (uint32_t)((head * 31 + rest + length) * UINT64_C(0x9e3779b97f4a7c15) >> (64 - MARKUP_CACHE_BITS));
    mocra_html_range known = cache->keys[index];
    cache->keys[index] = key;
    if (known.end - known.start != length) return (markup_slot){index, false};
    const uint8_t *other = source + known.start;
    return (markup_slot){index,
                         length <= 8 ? lanes_word(other, length) == head : !memcmp(own, other, length)};
}

// The slot for an element's start tag.
LANES_INLINE markup_slot markup_cache_find_tag(markup_cache *cache, const mocra_html_tree *tree,
                                               uint32_t node) {
    const mocra_html_node *item = &tree->nodes[node];
    if (item->content.end != item->attributes.start || item->content.start == item->content.end ||
        item->space != MOCRA_HTML_SPACE_HTML)
        return (markup_slot){MARKUP_CACHE_SLOTS, false};
    return markup_cache_find(cache, tree->data,
                             (mocra_html_range){item->content.start, item->attributes.end});
}

#endif
