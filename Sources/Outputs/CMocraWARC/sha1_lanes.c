// See sha1_lanes.h.
#include "sha1_lanes.h"

#if defined(__x86_64__)

#include <immintrin.h>

#define AVX2 __attribute__((target("avx2")))
#define AVX512 __attribute__((target("avx512f,avx512vl")))
#define INLINE AVX2 __attribute__((always_inline)) static inline

enum { ROUNDS = 80, BLOCK_WORDS = 16 };

// With AVX-512, the compiler makes one instruction of each rotation and of each function of three words.
typedef uint32_t words __attribute__((vector_size(4 * SHA1_LANES)));

typedef struct registers {
    words a, b, c, d, e;
} registers;

INLINE words rotate(words value, int bits) {
    return value << bits | value >> (32 - bits);
}

// Four big-endian words of `low` in the lower half, and four of `high` in the upper half.
INLINE words load_halves(const uint8_t *low, const uint8_t *high) {
    __m128i big_endian = _mm_set_epi32(0x0C0D0E0F, 0x08090A0B, 0x04050607, 0x00010203);
    __m256i both = _mm256_loadu2_m128i((const void *)high, (const void *)low);
    return (words)_mm256_shuffle_epi8(both, _mm256_broadcastsi128_si256(big_endian));
}

INLINE uint32_t constant(int round) {
    return round < 20 ? 0x5A827999 : round < 40 ? 0x6ED9EBA1 : round < 60 ? 0x8F1BBCDC : 0xCA62C1D6;
}

// `input` is the sum of the round's word and constant.
INLINE registers after_round(registers old, int round, words input) {
    words mixed = round / 20 == 0   ? old.d ^ (old.b & (old.c ^ old.d))
                  : round / 20 == 2 ? (old.b & old.c) | (old.d & (old.b | old.c))
                                    : old.b ^ old.c ^ old.d;
    return (registers){old.e + input + mixed + rotate(old.a, 5), old.a, rotate(old.b, 30), old.c, old.d};
}

INLINE registers sum(registers left, registers right) {
    return (registers){left.a + right.a, left.b + right.b, left.c + right.c, left.d + right.d,
                       left.e + right.e};
}

// MARK: eight lanes

// Four consecutive words of every lane, each in a vector.
INLINE void load_columns(const sha1_lanes *lanes, size_t at, words *out) {
    __m256i rows[4];
    for (int i = 0; i < 4; i++) rows[i] = (__m256i)load_halves(lanes->data[i] + at, lanes->data[i + 4] + at);
    __m256i low[] = {_mm256_unpacklo_epi32(rows[0], rows[1]), _mm256_unpacklo_epi32(rows[2], rows[3])};
    __m256i high[] = {_mm256_unpackhi_epi32(rows[0], rows[1]), _mm256_unpackhi_epi32(rows[2], rows[3])};
    out[0] = (words)_mm256_unpacklo_epi64(low[0], low[1]);
    out[1] = (words)_mm256_unpackhi_epi64(low[0], low[1]);
    out[2] = (words)_mm256_unpacklo_epi64(high[0], high[1]);
    out[3] = (words)_mm256_unpackhi_epi64(high[0], high[1]);
}

INLINE void compress_eight(sha1_lanes *lanes, size_t length) {
    registers state;
    __builtin_memcpy(&state, lanes->state, sizeof(state));
    for (size_t at = 0; at < length; at += SHA1_BLOCK_BYTES) {
        words schedule[ROUNDS];
        registers now = state;
#pragma clang loop unroll(full)
        for (int t = 0; t < ROUNDS; t++) {
            if (t >= BLOCK_WORDS)
                schedule[t] =
                    rotate(schedule[t - 3] ^ schedule[t - 8] ^ schedule[t - 14] ^ schedule[t - 16], 1);
            else if (t % 4 == 0)
                load_columns(lanes, at + 4 * (size_t)t, schedule + t);
            now = after_round(now, t, schedule[t] + constant(t));
        }
        state = sum(state, now);
    }
    __builtin_memcpy(lanes->state, &state, sizeof(state));
}

AVX2 void mocra_sha1_eight_avx2(sha1_lanes *lanes, size_t length) {
    compress_eight(lanes, length);
}

AVX512 void mocra_sha1_eight_avx512(sha1_lanes *lanes, size_t length) {
    compress_eight(lanes, length);
}

// MARK: two lanes

// The schedule's words 4 × at to 4 × at + 3, from 16 on. Each half of a vector belongs to one message.
INLINE words next_group(const words *groups, int at) {
    if (at < 8) {
        words mixed = (words)_mm256_srli_si256((__m256i)groups[at - 1], 4) ^ groups[at - 2] ^
                      (words)_mm256_alignr_epi8((__m256i)groups[at - 3], (__m256i)groups[at - 4], 8) ^
                      groups[at - 4];
        // The fourth word depends on the first.
        return rotate(mixed, 1) ^ rotate((words)_mm256_slli_si256((__m256i)mixed, 12), 2);
    }
    // Substituting the recurrence into itself doubles its distances, so the four words are independent.
    words mixed = (words)_mm256_alignr_epi8((__m256i)groups[at - 1], (__m256i)groups[at - 2], 8);
    return rotate(mixed ^ groups[at - 4] ^ groups[at - 7] ^ groups[at - 8], 2);
}

// Only the lowest word in each half of a register has a meaning.
AVX512 void mocra_sha1_two_avx512(sha1_lanes *lanes, size_t length) {
    words spread[SHA1_STATE_WORDS];
    for (int i = 0; i < SHA1_STATE_WORDS; i++)
        spread[i] = (words){lanes->state[i][0], 0, 0, 0, lanes->state[i][1]};
    registers state;
    __builtin_memcpy(&state, spread, sizeof(state));
    for (size_t at = 0; at < length; at += SHA1_BLOCK_BYTES) {
        words groups[ROUNDS / 4];
        registers now = state;
#pragma clang loop unroll(full)
        for (int group = 0; group < ROUNDS / 4; group++) {
            size_t from = at + 16 * (size_t)group;
            groups[group] = group < BLOCK_WORDS / 4
                                ? load_halves(lanes->data[0] + from, lanes->data[1] + from)
                                : next_group(groups, group);
            words inputs = groups[group] + constant(4 * group);
#pragma clang loop unroll(full)
            for (int i = 0; i < 4; i++) {
                now = after_round(now, 4 * group, inputs);
                inputs = (words)_mm256_srli_si256((__m256i)inputs, 4);
            }
        }
        state = sum(state, now);
    }
    __builtin_memcpy(spread, &state, sizeof(state));
    for (int i = 0; i < SHA1_STATE_WORDS; i++) {
        lanes->state[i][0] = spread[i][0];
        lanes->state[i][1] = spread[i][4];
    }
}

#endif
