// Compares 8 or 16 bytes at once, for both selection and writing. No load reads beyond its text.
#ifndef MOCRA_BYTE_LANES_H
#define MOCRA_BYTE_LANES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// The arguments are mostly constants, which leave only a few instructions of each function.
#define LANES_INLINE __attribute__((always_inline)) static inline

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "a text's first byte is a word's lowest");

enum { BYTE_LANES = 16 };

typedef uint8_t byte_lanes __attribute__((ext_vector_type(BYTE_LANES)));
typedef uint64_t word_lanes __attribute__((ext_vector_type(BYTE_LANES / 8)));

// Up to eight bytes, followed by zeros.
LANES_INLINE uint64_t lanes_word(const uint8_t *data, size_t count) {
    if (count >= 8) {
        uint64_t word;
        __builtin_memcpy(&word, data, sizeof word);
        return word;
    }
    if (count >= 4) {
        uint32_t first, last;
        __builtin_memcpy(&first, data, sizeof first);
        __builtin_memcpy(&last, data + count - 4, sizeof last);
        return first | (uint64_t)last << 8 * (count - 4);
    }
    if (count == 0) return 0;
    return data[0] | (uint64_t)data[count / 2] << 8 * (count / 2) |
           (uint64_t)data[count - 1] << 8 * (count - 1);
}

// Up to 16 bytes, followed by zeros.
LANES_INLINE byte_lanes lanes_load(const uint8_t *data, size_t count) {
    if (count >= BYTE_LANES) {
        byte_lanes bytes;
        __builtin_memcpy(&bytes, data, sizeof bytes);
        return bytes;
    }
    if (count <= 8) return (byte_lanes)(word_lanes){lanes_word(data, count), 0};
    uint64_t rest = lanes_word(data + count - 8, 8) >> 8 * (BYTE_LANES - count);
    return (byte_lanes)(word_lanes){lanes_word(data, 8), rest};
}

// A bit for each byte that is from `first` to `last`.
LANES_INLINE uint16_t lanes_between(byte_lanes bytes, uint8_t first, uint8_t last) {
    typedef bool lane_bits __attribute__((ext_vector_type(BYTE_LANES)));
    lane_bits bits = __builtin_convertvector(bytes - first <= (uint8_t)(last - first), lane_bits);
    uint16_t word;
    __builtin_memcpy(&word, &bits, sizeof word);
    return word;
}

// Makes capitals small. It also changes some other bytes, so a match is only a candidate.
LANES_INLINE byte_lanes lanes_folded(byte_lanes bytes) {
    return bytes | 0x20;
}

LANES_INLINE bool lanes_word_matches(uint64_t own, uint64_t wanted) {
    const uint64_t ones = 0x0101010101010101;
    uint64_t ascii = wanted & 0x7f * ones;
    uint64_t letters = (ascii + (0x80 - 'a') * ones) & ~(ascii + (0x7f - 'z') * ones) & ~wanted & 0x80 * ones;
    return (own | letters >> 2) == wanted;
}

// Whether `count` bytes equal a word in lower case, ignoring ASCII case.
LANES_INLINE bool lanes_match(const uint8_t *data, const uint8_t *word, size_t count) {
    if (count <= 8) return lanes_word_matches(lanes_word(data, count), lanes_word(word, count));
    for (size_t at = 0; at + 8 < count; at += 8)
        if (!lanes_word_matches(lanes_word(data + at, 8), lanes_word(word + at, 8))) return false;
    return lanes_word_matches(lanes_word(data + count - 8, 8), lanes_word(word + count - 8, 8));
}

#endif
