// Comparisons of 64 bytes at once, with AVX2 or NEON. A result has one bit for each byte.
//
// MOCRA_VECTOR marks the functions that use them, and is undefined on other processors.
#ifndef MOCRA_BLOCKS_H
#define MOCRA_BLOCKS_H

#include "bytes.h"

enum { BLOCK_BYTES = 64 };

#if defined(__x86_64__)

#include <immintrin.h>

#define MOCRA_VECTOR __attribute__((target("avx2,bmi,lzcnt")))

static inline bool has_vectors(void) {
    return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi2");
}

typedef struct block {
    __m256i low, high;
} block;

MOCRA_VECTOR static inline block load(const uint8_t *data) {
    return (block){_mm256_loadu_si256((const __m256i *)data),
                   _mm256_loadu_si256((const __m256i *)(data + 32))};
}

MOCRA_VECTOR static inline uint64_t bits_of(__m256i low, __m256i high) {
    return (uint32_t)_mm256_movemask_epi8(low) | (uint64_t)(uint32_t)_mm256_movemask_epi8(high) << 32;
}

MOCRA_VECTOR static inline uint64_t equal(block bytes, char wanted) {
    __m256i all = _mm256_set1_epi8(wanted);
    return bits_of(_mm256_cmpeq_epi8(bytes.low, all), _mm256_cmpeq_epi8(bytes.high, all));
}

// The bytes from `first` to `last`.
MOCRA_VECTOR static inline uint64_t within(block bytes, char first, char last) {
    __m256i offset = _mm256_set1_epi8((char)(-128 - first));
    __m256i limit = _mm256_set1_epi8((char)(-127 + last - first));
    return bits_of(_mm256_cmpgt_epi8(limit, _mm256_add_epi8(bytes.low, offset)),
                   _mm256_cmpgt_epi8(limit, _mm256_add_epi8(bytes.high, offset)));
}

MOCRA_VECTOR static inline block with_case_bit(block bytes) {
    __m256i case_bit = _mm256_set1_epi8(0x20);
    return (block){_mm256_or_si256(bytes.low, case_bit), _mm256_or_si256(bytes.high, case_bit)};
}

MOCRA_VECTOR static inline bool has_word(const uint32_t words[BLOCK_BYTES / 4], uint32_t word) {
    block known = load((const uint8_t *)words);
    __m256i wanted = _mm256_set1_epi32((int)word);
    __m256i found =
        _mm256_or_si256(_mm256_cmpeq_epi32(known.low, wanted), _mm256_cmpeq_epi32(known.high, wanted));
    return !_mm256_testz_si256(found, found);
}

#elif defined(MOCRA_HTML_NEON)

#define MOCRA_VECTOR

static inline bool has_vectors(void) {
    return true;
}

// Byte 4 × i + j is in lane i of vector j.
typedef uint8x16x4_t block;

static inline block load(const uint8_t *data) {
    return vld4q_u8(data);
}

// Gathers each lane's four results in both of its nibbles.
static inline uint64_t bits_of(block found) {
    uint8x16_t low = vsriq_n_u8(found.val[1], found.val[0], 1);
    uint8x16_t high = vsriq_n_u8(found.val[3], found.val[2], 1);
    uint8x16_t all = vsriq_n_u8(high, low, 2);
    return nibbles_of(vsriq_n_u8(all, all, 4));
}

static inline uint64_t equal(block bytes, char wanted) {
    for (int i = 0; i < 4; i++) bytes.val[i] = vceqq_u8(bytes.val[i], vdupq_n_u8(wanted));
    return bits_of(bytes);
}

static inline uint64_t within(block bytes, char first, char last) {
    for (int i = 0; i < 4; i++)
        bytes.val[i] = vcleq_u8(bytes.val[i] - vdupq_n_u8(first), vdupq_n_u8(last - first));
    return bits_of(bytes);
}

static inline block with_case_bit(block bytes) {
    for (int i = 0; i < 4; i++) bytes.val[i] |= vdupq_n_u8(0x20);
    return bytes;
}

static inline bool has_word(const uint32_t words[BLOCK_BYTES / 4], uint32_t word) {
    uint32x4_t found = vdupq_n_u32(0);
    for (int i = 0; i < 4; i++) found |= vceqq_u32(vld1q_u32(words + 4 * i), vdupq_n_u32(word));
    return vmaxvq_u32(found) != 0;
}

#endif

#endif
