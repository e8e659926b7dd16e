// Pages repeat their start tags, so a pass can reuse what it has read from an earlier one.
#ifndef MOCRA_TAG_CACHE_H
#define MOCRA_TAG_CACHE_H

#include <string.h>

#include "mocra_html_tree.h"

enum { TAG_CACHE_BITS = 8, TAG_CACHE_SLOTS = 1 << TAG_CACHE_BITS, TAG_CACHE_BYTES_MAX = 64 };

// Starts as zeros. The caller keeps the results in an array with TAG_CACHE_SLOTS + 1 entries.
typedef struct tag_cache {
    mocra_html_range tags[TAG_CACHE_SLOTS];
} tag_cache;

static inline uint64_t tag_word(const uint8_t *data) {
    uint64_t word;
    memcpy(&word, data, sizeof word);
    return word;
}

// Sets the slot for an element's result, and returns whether that holds the result of an identical tag. If
// not, the caller must fill it.
static inline bool tag_cache_find(tag_cache *cache, const mocra_html_tree *tree, uint32_t node,
                                  uint32_t *slot) {
    const mocra_html_node *item = &tree->nodes[node];
    uint32_t start = item->content.start, length = item->attributes.end - start;
    *slot = TAG_CACHE_SLOTS;
    if (item->content.end != item->attributes.start || length < 8 || length > TAG_CACHE_BYTES_MAX ||
        item->space != MOCRA_HTML_SPACE_HTML)
        return false;
    const uint8_t *tag = tree->data + start;
    uint64_t tail = tag_word(tag + length - 8);
    *slot = (uint32_t)((tag_word(tag) * 31 + tail + length) * UINT64_C(0x9e3779b97f4a7c15) >>
                       (64 - TAG_CACHE_BITS));
    mocra_html_range known = cache->tags[*slot];
    cache->tags[*slot] = (mocra_html_range){start, start + length};
    if (known.end - known.start != length) return false;
    const uint8_t *other = tree->data + known.start;
    uint64_t difference = tail ^ tag_word(other + length - 8);
    for (uint32_t at = 0; at + 8 < length; at += 8) difference |= tag_word(tag + at) ^ tag_word(other + at);
    return difference == 0;
}

#endif
