// Byte classes and byte searches.
#ifndef MOCRA_BYTES_H
#define MOCRA_BYTES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#if defined(__SSE2__)
#include <emmintrin.h>

static inline __m128i load_16(const uint8_t *data) {
    return _mm_loadu_si128((const __m128i *)data);
}
#elif defined(__AARCH64EL__) && defined(__ARM_NEON)
#define MOCRA_HTML_NEON 1
#include <arm_neon.h>

// Four bits for each byte of a comparison's result.
static inline uint64_t nibbles_of(uint8x16_t found) {
    return vget_lane_u64(vreinterpret_u64_u8(vshrn_n_u16(vreinterpretq_u16_u8(found), 4)), 0);
}
#endif

#define MOCRA_INLINE __attribute__((always_inline)) static inline

// Byte classes. CR counts as white space, because the HTML Standard normalizes it to LF.
enum {
    SPACE = 1,
    ENDS_TAG_NAME = 2,
    ENDS_ATTRIBUTE_NAME = 4,
    ENDS_UNQUOTED_VALUE = 8,
    LETTER = 16,
    DIGIT = 32,
};

extern const uint8_t mocra_html_classes[256];

static inline bool is(uint8_t byte, uint8_t class) {
    return (mocra_html_classes[byte] & class) != 0;
}

static inline uint8_t lower(uint8_t byte) {
    return byte >= 'A' && byte <= 'Z' ? byte | 0x20 : byte;
}

// Whether the bytes equal `wanted`, ignoring their case. `wanted` must be in lower case.
static inline bool equals_lower(const uint8_t *data, const char *wanted, size_t length) {
    for (size_t i = 0; i < length; i++)
        if (lower(data[i]) != (uint8_t)wanted[i]) return false;
    return true;
}

// The offset of the first byte of `class` from `at` on, or `end`. It uses SIMD because name lengths vary, so
// a byte loop would often mispredict its exit branch.
MOCRA_INLINE uint32_t find_end(const uint8_t *data, size_t at, size_t end, uint8_t class) {
#if defined(__SSE2__)
    while (at + 16 <= end) {
        __m128i block = load_16(data + at);
        __m128i found = _mm_cmpeq_epi8(_mm_min_epu8(block, _mm_set1_epi8(' ')), block);
        found = _mm_or_si128(found, _mm_cmpeq_epi8(block, _mm_set1_epi8('/')));
        found = _mm_or_si128(found, _mm_cmpeq_epi8(block, _mm_set1_epi8('=')));
        found = _mm_or_si128(found, _mm_cmpeq_epi8(block, _mm_set1_epi8('>')));
        uint32_t bits = (uint32_t)_mm_movemask_epi8(found);
        if (bits == 0) {
            at += 16;
            continue;
        }
        at += (uint32_t)__builtin_ctz(bits);
        if (is(data[at], class)) return (uint32_t)at;
        at++;
    }
#elif defined(MOCRA_HTML_NEON)
    for (; at + 16 <= end; at += 16) {
        uint8x16_t block = vld1q_u8(data + at);
        uint8x16_t found = vcleq_u8(block, vdupq_n_u8(' ')) | vceqq_u8(block, vdupq_n_u8('/')) |
                           vceqq_u8(block, vdupq_n_u8('=')) | vceqq_u8(block, vdupq_n_u8('>'));
        for (uint64_t bits = nibbles_of(found) & 0x1111111111111111; bits != 0; bits &= bits - 1) {
            uint32_t place = (uint32_t)at + (uint32_t)__builtin_ctzll(bits) / 4;
            if (is(data[place], class)) return place;
        }
    }
#endif
    while (at < end && !is(data[at], class)) at++;
    return (uint32_t)at;
}

// The first place of either byte from `at` on, or `end`.
MOCRA_INLINE uint32_t find_either(const uint8_t *data, size_t at, size_t end, uint8_t one, uint8_t other) {
#if defined(__SSE2__)
    for (ptrdiff_t last = (ptrdiff_t)end - 16; (ptrdiff_t)at <= last; at += 16) {
        __m128i block = load_16(data + at);
        __m128i found = _mm_or_si128(_mm_cmpeq_epi8(block, _mm_set1_epi8((char)one)),
                                     _mm_cmpeq_epi8(block, _mm_set1_epi8((char)other)));
        uint32_t bits = (uint32_t)_mm_movemask_epi8(found);
        if (bits != 0) return (uint32_t)at + (uint32_t)__builtin_ctz(bits);
    }
#elif defined(MOCRA_HTML_NEON)
    for (; at + 16 <= end; at += 16) {
        uint8x16_t block = vld1q_u8(data + at);
        uint64_t bits = nibbles_of(vceqq_u8(block, vdupq_n_u8(one)) | vceqq_u8(block, vdupq_n_u8(other)));
        if (bits != 0) return (uint32_t)at + (uint32_t)__builtin_ctzll(bits) / 4;
    }
#endif
    while (at < end && data[at] != one && data[at] != other) at++;
    return (uint32_t)at;
}

MOCRA_INLINE uint32_t find_byte(const uint8_t *data, uint32_t at, uint32_t end, uint8_t byte) {
    return find_either(data, at, end, byte, byte);
}

// As `find_byte`, for long distances: memchr uses the processor's widest vectors, but is slower to start.
static inline uint32_t find_far(const uint8_t *data, size_t at, size_t end, uint8_t byte) {
    const uint8_t *found = memchr(data + at, byte, end - at);
    return (uint32_t)(found != NULL ? (size_t)(found - data) : end);
}

#endif
