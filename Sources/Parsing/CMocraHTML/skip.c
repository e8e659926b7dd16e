// See skip.h. Works on bit masks of 64 bytes at a time, so that the cost does not grow with the number of
// tags.
#include "skip.h"

#include "blocks.h"
#include "bytes.h"
#include "words.h"

#if defined(MOCRA_VECTOR)

enum { LOOKAHEAD_BYTES = 8 };

static inline uint64_t leading_zeros(uint64_t bits) {
    return bits == 0 ? 64 : (uint64_t)__builtin_clzll(bits);
}

static inline uint64_t trailing_zeros(uint64_t bits) {
    return bits == 0 ? 64 : (uint64_t)__builtin_ctzll(bits);
}

// Whether the start tag with this name may matter, judged by its first three bytes. The list must cover the
// elements that HTMLExtractor reads and those that reader.c acts on outside foreign content.
MOCRA_VECTOR static inline bool may_matter(const uint8_t *name) {
    static const uint32_t prefixes[] = {
        WORD('a', 'r', 'e'), WORD('b', 'a', 's'), WORD('f', 'r', 'a'), WORD('i', 'f', 'r'),
        WORD('l', 'i', 'n'), WORD('m', 'a', 't'), WORD('m', 'e', 't'), WORD('n', 'o', 'e'),
        WORD('n', 'o', 'f'), WORD('p', 'l', 'a'), WORD('s', 'c', 'r'), WORD('s', 't', 'y'),
        WORD('s', 'v', 'g'), WORD('t', 'e', 'm'), WORD('t', 'e', 'x'), WORD('t', 'i', 't'),
    };
    _Static_assert(sizeof(prefixes) == sizeof(block), "the prefixes are compared as one block");
    uint32_t prefix;
    memcpy(&prefix, name, sizeof(prefix));
    prefix = (prefix | 0x202020) & 0xFFFFFF;
    return has_word(prefixes, prefix) | (prefix == WORD('x', 'm', 'p'));
}

// Each ">" that may be inside a value quoted with `quotes`. Such a value's opening quote is the last of its
// kind before the ">". The addition carries a bit from each possible opening to the next quote or ">".
static inline uint64_t quoted_ends(uint64_t quotes, uint64_t may_open, uint64_t ends) {
    return (((quotes & may_open) << 1) + ~(quotes | ends)) & ends;
}

// Bits at the "<" or ">" of the tags in a block that the tokenizer has to read. Only the lowest is reliable.
MOCRA_VECTOR static inline uint64_t stops_in(const uint8_t *data, block bytes, uint64_t starts,
                                             uint64_t ends) {
    block lowered = with_case_bit(bytes);
    uint64_t letters = within(lowered, 'a', 'z');
    uint64_t start_tags = starts & letters >> 1;
    uint64_t end_tags = starts & equal(bytes, '/') >> 1 & letters >> 2;
    // What follows a "<" in the last two bytes is unknown. The next block begins there anyway.
    uint64_t others = starts & ~(start_tags | end_tags) & UINT64_MAX >> 2;
    uint64_t anchors = start_tags & equal(lowered, 'a') >> 1 & ~(letters >> 2);
    uint64_t may_open = (equal(bytes, '=') | within(bytes, 0, ' ')) << 1;
    uint64_t stops = others | anchors | quoted_ends(equal(bytes, '"'), may_open, ends) |
                     quoted_ends(equal(bytes, '\''), may_open, ends);
    for (uint64_t rest = start_tags & letters >> 2 & letters >> 3; rest != 0; rest &= rest - 1) {
        uint64_t at = trailing_zeros(rest);
        stops |= (uint64_t)may_matter(data + at + 1) << at;
    }
    return stops;
}

MOCRA_VECTOR static uint32_t skip_blocks(const uint8_t *data, uint32_t at, uint32_t length) {
    while (length - at >= BLOCK_BYTES + LOOKAHEAD_BYTES) {
        block bytes = load(data + at);
        uint64_t starts = equal(bytes, '<');
        if (starts == 0) {
            at += BLOCK_BYTES;
            continue;
        }
        uint64_t ends = equal(bytes, '>');
        uint64_t stops = stops_in(data + at, bytes, starts, ends);
        // The data state resumes after the last ">" before the first stop, and lasts until the next "<".
        uint64_t passed = 64 - leading_zeros(ends & ~stops & (stops - 1));
        uint64_t step = passed == 64 ? 64 : trailing_zeros(starts & UINT64_MAX << passed);
        at += (uint32_t)step;
        // Without a step, the tag is longer than a block.
        if (stops != 0 || step == 0) break;
    }
    return at;
}

#endif

uint32_t mocra_html_skip_inert(const uint8_t *data, uint32_t at, uint32_t length) {
#if defined(MOCRA_VECTOR)
    if (has_vectors()) return skip_blocks(data, at, length);
#endif
    return find_byte(data, at, length, '<');
}
