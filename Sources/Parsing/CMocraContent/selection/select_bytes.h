// ASCII case-insensitive comparisons on a page's bytes.
#ifndef MOCRA_SELECT_BYTES_H
#define MOCRA_SELECT_BYTES_H

#include <string.h>

#include "mocra_byte_lanes.h"
#include "mocra_html_tags.h"

typedef struct byte_span {
    const uint8_t *data;
    size_t length;
} byte_span;

static inline byte_span span_of(const mocra_html_tree *tree, mocra_html_range range) {
    return (byte_span){tree->data + range.start, range.end - range.start};
}

// `start` is at most the length.
static inline byte_span span_from(byte_span span, size_t start) {
    return (byte_span){span.data + start, span.length - start};
}

static inline byte_span span_trimmed(byte_span span) {
    while (span.length > 0 && span.data[0] <= ' ') span = span_from(span, 1);
    while (span.length > 0 && span.data[span.length - 1] <= ' ') span.length--;
    return span;
}

// The undecoded value, which is empty if the attribute is missing.
static inline byte_span span_of_attribute(const mocra_html_tree *tree, uint32_t node, const char *name) {
    mocra_html_range value = {0, 0};
    mocra_html_tree_attribute(tree, node, name, strlen(name), &value);
    return span_of(tree, value);
}

static inline byte_span span_of_value(const mocra_html_tree *tree, uint32_t node, mocra_html_name name) {
    return span_of(tree, mocra_html_tree_value(tree, node, name));
}

static inline uint8_t span_lower(uint8_t byte) {
    return byte >= 'A' && byte <= 'Z' ? byte | 0x20 : byte;
}

// Here and below, `word` is in lower case and not empty.
LANES_INLINE bool span_starts(byte_span span, const char *word) {
    return span.length >= strlen(word) && lanes_match(span.data, (const uint8_t *)word, strlen(word));
}

LANES_INLINE bool span_is(byte_span span, const char *word) {
    return span.length == strlen(word) && span_starts(span, word);
}

// The number of bytes at the start that are from `first` to `last`.
LANES_INLINE size_t span_run(byte_span span, uint8_t first, uint8_t last) {
    for (size_t at = 0; at < span.length; at += BYTE_LANES) {
        uint16_t others = (uint16_t)~lanes_between(lanes_load(span.data + at, span.length - at), first, last);
        if (others == 0) continue;
        at += (size_t)__builtin_ctz(others);
        return at < span.length ? at : span.length;
    }
    return span.length;
}

static inline bool span_contains(byte_span span, const char *word) {
    size_t length = strlen(word);
    for (size_t at = 0; at + length <= span.length; at++) {
        // The first and last bytes rule out nearly every position with one branch.
        int differs = ((span.data[at] ^ word[0]) | (span.data[at + length - 1] ^ word[length - 1])) & 0xdf;
        if (differs == 0 && span_starts(span_from(span, at), word)) return true;
    }
    return false;
}

#endif
