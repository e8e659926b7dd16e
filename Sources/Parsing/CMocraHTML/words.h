// Packs short names into integers, so that one instruction compares them.
#ifndef MOCRA_WORDS_H
#define MOCRA_WORDS_H

#include <endian.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

// A name of up to eight bytes as one word, the first byte lowest.
#define WORD(...) WORD_OF(__VA_ARGS__, 0, 0, 0, 0, 0, 0, 0, 0)
#define WORD_OF(a, b, c, d, e, f, g, h, ...)                                                                \
    ((uint64_t)(a) | (uint64_t)(b) << 8 | (uint64_t)(c) << 16 | (uint64_t)(d) << 24 | (uint64_t)(e) << 32 | \
     (uint64_t)(f) << 40 | (uint64_t)(g) << 48 | (uint64_t)(h) << 56)

// Letters in lower case, eight bytes at once. It changes other bytes too, but none into a letter or a digit.
static inline uint64_t lower_word(uint64_t word) {
    return word | (word & 0x4040404040404040) >> 1;
}

// The first 1 to 8 bytes of the 8 that may be read.
static inline uint64_t leading_bytes(const uint8_t *name, size_t length) {
    uint64_t word;
    memcpy(&word, name, sizeof(word));
    return le64toh(word) & UINT64_MAX >> (-8 * length & 63);
}

// - length: 8 at most.
__attribute__((always_inline)) static inline uint64_t word_of(const uint8_t *name, size_t length) {
    uint64_t word = 0;
    if (length >= 4) {
        // Two halves, which overlap where there are less than eight bytes.
        uint32_t halves[2];
        memcpy(&halves[0], name, 4);
        memcpy(&halves[1], name + length - 4, 4);
        word = le32toh(halves[0]) | (uint64_t)le32toh(halves[1]) << 8 * (length - 4);
    } else {
        for (size_t i = 0; i < length; i++) word |= (uint64_t)name[i] << 8 * i;
    }
    return lower_word(word);
}

#endif
