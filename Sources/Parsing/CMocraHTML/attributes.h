// The attribute states of the tokenizer, shared with the reader so that both can inline them.
#ifndef MOCRA_ATTRIBUTES_H
#define MOCRA_ATTRIBUTES_H

#include <string.h>

#include "bytes.h"
#include "mocra_html_tokenizer.h"

static inline uint32_t skip_spaces(const uint8_t *data, uint32_t at, uint32_t end) {
    while (at < end && is(data[at], SPACE)) at++;
    return at;
}

// Passes over the long runs of white space that indent a line. It may stop at a form feed.
MOCRA_INLINE uint32_t skip_indentation(const uint8_t *data, size_t at, size_t end) {
#if defined(__SSE2__)
    for (; at + 16 <= end; at += 16) {
        __m128i block = load_16(data + at), found = _mm_cmpeq_epi8(block, _mm_set1_epi8(' '));
        found = _mm_or_si128(found, _mm_cmpeq_epi8(block, _mm_set1_epi8('\n')));
        found = _mm_or_si128(found, _mm_cmpeq_epi8(block, _mm_set1_epi8('\t')));
        found = _mm_or_si128(found, _mm_cmpeq_epi8(block, _mm_set1_epi8('\r')));
        uint32_t others = (uint32_t)_mm_movemask_epi8(found) ^ 0xffff;
        if (others != 0) return (uint32_t)at + (uint32_t)__builtin_ctz(others);
    }
#endif
    return skip_spaces(data, (uint32_t)at, (uint32_t)end);
}

// Sections 13.2.5.32 to 40. False at the tag's ">" or at the end of the bytes, where `at` then is.
MOCRA_INLINE bool next_attribute(const uint8_t *data, uint32_t *place, uint32_t end,
                                 mocra_html_attribute *out, bool *closes_itself) {
    uint32_t at = *place;
    for (;; at++) {
        at = skip_spaces(data, at, end);
        if (at == end || data[at] != '/') break;
        if (at + 1 < end && data[at + 1] == '>') *closes_itself = true;
    }
    *place = at;
    if (at == end || data[at] == '>') return false;
    out->name.start = at;  // A leading equals sign is part of the name.
    out->name.end = at = find_end(data, at + 1, end, ENDS_ATTRIBUTE_NAME);
    out->value = (mocra_html_range){at, at};
    *place = at;
    at = skip_spaces(data, at, end);
    if (at == end || data[at] != '=') return true;
    at = skip_spaces(data, at + 1, end);
    if (at < end && (data[at] == '"' || data[at] == '\'')) {
        out->value.start = at + 1;
        out->value.end = find_byte(data, at + 1, end, data[at]);
        at = out->value.end < end ? out->value.end + 1 : end;
    } else {
        // An unquoted value, which is empty if ">" follows the equals sign.
        out->value.start = at;
        out->value.end = at = find_end(data, at, end, ENDS_UNQUOTED_VALUE);
    }
    *place = at;
    return true;
}

// Like `find_byte`, but also fast near `end`, where it loads the bytes before `at` too.
MOCRA_INLINE uint32_t find_quote(const uint8_t *data, size_t at, size_t end) {
#if defined(__SSE2__)
    const __m128i quote = _mm_set1_epi8('"');
    if (end >= 16) {
        for (size_t last = end - 16; at < last; at += 16) {
            uint32_t bits = (uint32_t)_mm_movemask_epi8(_mm_cmpeq_epi8(load_16(data + at), quote));
            if (bits != 0) return (uint32_t)at + (uint32_t)__builtin_ctz(bits);
        }
        uint32_t bits = (uint32_t)_mm_movemask_epi8(_mm_cmpeq_epi8(load_16(data + end - 16), quote));
        return (uint32_t)at + (uint32_t)__builtin_ctz((bits | 1 << 16) >> (at + 16 - end));
    }
#endif
    return find_byte(data, (uint32_t)at, (uint32_t)end, '"');
}

// A shortcut for the usual form: one space or a line's indentation, then name="value". False for any other.
// It may then have moved `place` within the white space.
MOCRA_INLINE bool next_plain_attribute(const uint8_t *data, uint32_t *place, uint32_t end,
                                       mocra_html_attribute *out) {
    uint32_t start = *place + 1, at;
    if (end - *place < 8) return false;
    if (__builtin_expect(data[*place] != ' ' || !is(data[start], LETTER), false)) {
        start = skip_indentation(data, *place, end);
        if (start == *place) return false;
        *place = start - 1;
        if (end - *place < 8 || !is(data[start], LETTER)) return false;
    }
    if (memcmp(data + *place, " class=\"", 8) == 0) {
        at = start + 5;
    } else {
        at = find_end(data, start + 1, end, ENDS_ATTRIBUTE_NAME);
        if (end - at < 2 || data[at] != '=' || data[at + 1] != '"') return false;
    }
    uint32_t quote = find_quote(data, at + 2, end);
    *out = (mocra_html_attribute){{start, at}, {at + 2, quote}};
    *place = quote < end ? quote + 1 : end;
    return true;
}

// `next_attribute` as a call, which leaves the registers to the usual form.
bool html_next_other_attribute(const uint8_t *data, uint32_t *at, uint32_t end, mocra_html_attribute *out);

// See mocra_html_attribute_next.
MOCRA_INLINE bool take_attribute(const uint8_t *data, uint32_t *at, uint32_t end, mocra_html_attribute *out) {
    if (*at == end || data[*at] == '>') return false;
    return next_plain_attribute(data, at, end, out) || html_next_other_attribute(data, at, end, out);
}

// Whether a quote after this byte may begin a value.
static inline bool may_precede_value(uint8_t byte) {
    return byte <= ' ' || byte == '=';
}

#endif
