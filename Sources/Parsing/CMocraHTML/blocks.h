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
    uint64_t bits = (uint32_t)_mm256_movemask_epi8(low);
    bits |= (uint64_t)(uint32_t)_mm256_movemask_epi8(high) << 32;
    // Without this, clang does the arithmetic on some results in vectors, which it fills bit by bit.
    __asm__("" : "+r"(bits));
    return bits;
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

// Whether all bytes of `count` blocks are ASCII and none is NUL.
MOCRA_VECTOR static inline bool is_plain_ascii(const uint8_t *data, size_t count) {
    __m256i least = _mm256_set1_epi8(INT8_MAX);
    for (size_t i = 0; i < count; i++) {
        block bytes = load(data + i * BLOCK_BYTES);
        least = _mm256_min_epi8(least, _mm256_min_epi8(bytes.low, bytes.high));
    }
    return _mm256_movemask_epi8(_mm256_cmpgt_epi8(least, _mm256_setzero_si256())) == -1;
}

// The functions below give a byte for each byte, which costs less than a bit.

MOCRA_VECTOR static inline block both(block one, block other) {
    return (block){_mm256_and_si256(one.low, other.low), _mm256_and_si256(one.high, other.high)};
}

MOCRA_VECTOR static inline block either(block one, block other) {
    return (block){_mm256_or_si256(one.low, other.low), _mm256_or_si256(one.high, other.high)};
}

// All bits for the bytes that equal `wanted`, and none for the others.
MOCRA_VECTOR static inline block matches(block bytes, char wanted) {
    __m256i all = _mm256_set1_epi8(wanted);
    return (block){_mm256_cmpeq_epi8(bytes.low, all), _mm256_cmpeq_epi8(bytes.high, all)};
}

// Replaces the bytes below `least`, and those beyond ASCII, with it.
MOCRA_VECTOR static inline block at_least(block bytes, char least) {
    __m256i all = _mm256_set1_epi8(least);
    return (block){_mm256_max_epi8(bytes.low, all), _mm256_max_epi8(bytes.high, all)};
}

// The entry for each byte's low four bits. A byte beyond ASCII may get 0 instead.
MOCRA_VECTOR static inline block look_up(block bytes, const uint8_t table[16]) {
    __m256i entries = _mm256_broadcastsi128_si256(_mm_loadu_si128((const __m128i *)table));
    return (block){_mm256_shuffle_epi8(entries, bytes.low), _mm256_shuffle_epi8(entries, bytes.high)};
}

MOCRA_VECTOR static inline bool is_zero(block bytes) {
    __m256i any = _mm256_or_si256(bytes.low, bytes.high);
    return _mm256_testz_si256(any, any);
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

static inline bool is_plain_ascii(const uint8_t *data, size_t count) {
    int8x16_t least = vdupq_n_s8(INT8_MAX);
    for (size_t at = 0; at < count * BLOCK_BYTES; at += 16)
        least = vminq_s8(least, vreinterpretq_s8_u8(vld1q_u8(data + at)));
    return vminvq_s8(least) > 0;
}

static inline block both(block one, block other) {
    for (int i = 0; i < 4; i++) one.val[i] &= other.val[i];
    return one;
}

static inline block either(block one, block other) {
    for (int i = 0; i < 4; i++) one.val[i] |= other.val[i];
    return one;
}

static inline block matches(block bytes, char wanted) {
    for (int i = 0; i < 4; i++) bytes.val[i] = vceqq_u8(bytes.val[i], vdupq_n_u8(wanted));
    return bytes;
}

static inline block at_least(block bytes, char least) {
    for (int i = 0; i < 4; i++)
        bytes.val[i] = vreinterpretq_u8_s8(vmaxq_s8(vreinterpretq_s8_u8(bytes.val[i]), vdupq_n_s8(least)));
    return bytes;
}

static inline block look_up(block bytes, const uint8_t table[16]) {
    for (int i = 0; i < 4; i++) bytes.val[i] = vqtbl1q_u8(vld1q_u8(table), bytes.val[i] & vdupq_n_u8(15));
    return bytes;
}

static inline bool is_zero(block bytes) {
    return vmaxvq_u8(bytes.val[0] | bytes.val[1] | bytes.val[2] | bytes.val[3]) == 0;
}

#endif

#endif
