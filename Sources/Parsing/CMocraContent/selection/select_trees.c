// See select_model.h. Every split is applied to all blocks of a batch at once, which is faster than a
// branching descent per block.
#include <pthread.h>
#include <string.h>

#include "select_model.h"

#if defined(__x86_64__)
#include <immintrin.h>
#endif

// The shared code is compiled once for each instruction set.
#define INLINE __attribute__((always_inline)) static inline

enum { TILE = 16, HALF_LANES = 32 };
_Static_assert(SELECT_LANES == 2 * HALF_LANES && SELECT_ROW_BYTES % TILE == 0, "a batch has whole tiles");
_Static_assert(SELECT_LEAVES <= 2 * TILE, "two byte shuffles look up a leaf");

typedef int8_t tile_row __attribute__((vector_size(TILE)));
typedef int8_t half_lanes __attribute__((vector_size(HALF_LANES)));
typedef int8_t lanes __attribute__((vector_size(SELECT_LANES)));
typedef uint32_t half_words __attribute__((vector_size(HALF_LANES)));

// Leaves are ranked from left to right. A split raises by one the rank of the blocks that it moves, and of
// those in all later leaves. `threshold` and `rank` hold one byte four times, which a single load broadcasts.
typedef struct ranked_split {
    uint32_t column_offset;
    uint32_t threshold;
    uint32_t rank;
} ranked_split;

typedef struct ranked_tree {
    ranked_split splits[SELECT_LEAVES - 1];
    // By rank, the two bytes of each leaf's log-odds.
    uint8_t low[2 * TILE];
    int8_t high[2 * TILE];
} ranked_tree;

// Features and thresholds are compared as 127 minus their value, because x86 compares only signed bytes.
static const int8_t SIGNED_FLIP = 0x7f;

static ranked_tree ranked_trees[SELECT_TREES];

static void rank_tree(const select_tree *tree, ranked_tree *ranked) {
    uint8_t ranks[SELECT_LEAVES] = {0};
    for (unsigned index = 0; index < SELECT_LEAVES - 1; index++) {
        select_split split = tree->splits[index];
        uint8_t rank = ranks[split.leaf];
        ranked->splits[index] = (ranked_split){
            .column_offset = split.feature * sizeof(lanes),
            .threshold = (split.threshold ^ SIGNED_FLIP) * 0x01010101u,
            .rank = rank * 0x01010101u,
        };
        for (unsigned leaf = 0; leaf <= index; leaf++) ranks[leaf] += ranks[leaf] > rank;
        ranks[index + 1] = rank + 1;
    }
    for (unsigned leaf = 0; leaf < SELECT_LEAVES; leaf++) {
        ranked->low[ranks[leaf]] = (uint8_t)tree->leaves[leaf];
        ranked->high[ranks[leaf]] = (int8_t)(tree->leaves[leaf] >> 8);
    }
}

static void rank_trees(void) {
    for (size_t tree = 0; tree < SELECT_TREES; tree++)
        rank_tree(&mocra_select_trees[tree], &ranked_trees[tree]);
}

// The indices that interleave eight bytes of two vectors, from `at` on.
#define ZIP2(at) at, HALF_LANES + at, at + 1, HALF_LANES + at + 1
#define ZIP8(at) ZIP2(at), ZIP2(at + 2), ZIP2(at + 4), ZIP2(at + 6)
#define RUN4(at) at, at + 1, at + 2, at + 3
#define RUN16(at) RUN4(at), RUN4(at + 4), RUN4(at + 8), RUN4(at + 12)

// Transposes two tiles, one above the other. Four rounds of interleaving transpose 16 x 16 bytes.
INLINE void transpose(const select_batch *batch, unsigned lane, unsigned feature, lanes *columns) {
    half_lanes rows[TILE], zipped[TILE];
#pragma unroll
    for (unsigned row = 0; row < TILE; row++) {
        tile_row upper, lower;
        memcpy(&upper, &batch->rows[lane + row][feature], sizeof upper);
        memcpy(&lower, &batch->rows[lane + TILE + row][feature], sizeof lower);
        rows[row] = __builtin_shufflevector(upper, lower, RUN16(0), RUN16(16)) ^ SIGNED_FLIP;
    }
#pragma unroll
    for (unsigned round = 0; round < 4; round++) {
#pragma unroll
        for (unsigned row = 0; row < TILE / 2; row++) {
            zipped[2 * row] = __builtin_shufflevector(rows[row], rows[row + TILE / 2], ZIP8(0), ZIP8(16));
            zipped[2 * row + 1] = __builtin_shufflevector(rows[row], rows[row + TILE / 2], ZIP8(8), ZIP8(24));
        }
        memcpy(rows, zipped, sizeof rows);
    }
#pragma unroll
    for (unsigned row = 0; row < TILE; row++)
        memcpy((int8_t *)&columns[feature + row] + lane, &rows[row], sizeof *rows);
}

// Sets, by tree, the rank of the leaf that each block reaches, in one half of the batch or in both.
INLINE void descend(const lanes *columns, unsigned halves, lanes reached[SELECT_TREES]) {
    for (size_t tree = 0; tree < SELECT_TREES; tree++) {
        half_lanes ranks[2] = {0};
#pragma unroll
        for (unsigned index = 0; index < SELECT_LEAVES - 1; index++) {
            const ranked_split *split = &ranked_trees[tree].splits[index];
            const half_lanes *values = (const half_lanes *)((const char *)columns + split->column_offset);
            for (unsigned half = 0; half < halves; half++) {
                // A comparison gives -1 where it holds.
                half_lanes exceeds = (half_lanes)((half_words){0} + split->threshold) > values[half];
                ranks[half] -= ranks[half] > (half_lanes)((half_words){0} + split->rank) + exceeds;
            }
        }
        memcpy(&reached[tree], ranks, halves * sizeof *ranks);
    }
}

INLINE void find_leaves(const select_batch *batch, unsigned count, lanes reached[SELECT_TREES]) {
    lanes columns[SELECT_ROW_BYTES];
    for (unsigned lane = 0; lane < count; lane += HALF_LANES)
        for (unsigned feature = 0; feature < SELECT_FEATURES; feature += TILE)
            transpose(batch, lane, feature, columns);
    if (count > HALF_LANES)
        descend(columns, 2, reached);
    else if (count > 0)
        descend(columns, 1, reached);
}

static void score_portably(const select_batch *batch, unsigned count, int32_t *scores) {
    lanes reached[SELECT_TREES];
    find_leaves(batch, count, reached);
    for (unsigned lane = 0; lane < count; lane++) {
        int32_t score = 0;
        for (size_t tree = 0; tree < SELECT_TREES; tree++) {
            int rank = ((const int8_t *)&reached[tree])[lane];
            score += ranked_trees[tree].high[rank] * 256 + ranked_trees[tree].low[rank];
        }
        scores[lane] = score;
    }
}

#if defined(__x86_64__)
#define AVX2 __attribute__((target("avx2")))

typedef uint16_t unsigned_sums __attribute__((vector_size(32)));
typedef int16_t signed_sums __attribute__((vector_size(32)));

// Indexes a table of 32 bytes. A shuffle gives 0 for an index whose high bit is set.
AVX2 static __m256i look_up(const void *table, __m256i ranks) {
    __m256i first = _mm256_broadcastsi128_si256(_mm_loadu_si128(table));
    __m256i second = _mm256_broadcastsi128_si256(_mm_loadu_si128((const __m128i *)table + 1));
    return _mm256_shuffle_epi8(first, _mm256_add_epi8(ranks, _mm256_set1_epi8(0x80 - TILE))) |
           _mm256_shuffle_epi8(second, _mm256_sub_epi8(ranks, _mm256_set1_epi8(TILE)));
}

AVX2 static void score_with_avx2(const select_batch *batch, unsigned count, int32_t *scores) {
    _Static_assert(SELECT_TREES <= 256, "the sum of one byte from each tree fits 16 bits");
    lanes reached[SELECT_TREES];
    find_leaves(batch, count, reached);
    for (unsigned start = 0; start < count; start += HALF_LANES) {
        // The first of each pair has the even lanes, and the second the odd ones.
        unsigned_sums lows[2] = {0};
        signed_sums highs[2] = {0};
        for (size_t tree = 0; tree < SELECT_TREES; tree++) {
            __m256i ranks = ((const __m256i *)&reached[tree])[start / HALF_LANES];
            unsigned_sums low = (unsigned_sums)look_up(ranked_trees[tree].low, ranks);
            unsigned_sums high = (unsigned_sums)look_up(ranked_trees[tree].high, ranks);
            lows[0] += low & 0xff;
            lows[1] += low >> 8;
            highs[0] += (signed_sums)(high << 8) >> 8;
            highs[1] += (signed_sums)high >> 8;
        }
        for (unsigned lane = 0; lane < HALF_LANES; lane++)
            scores[start + lane] = highs[lane % 2][lane / 2] * 256 + lows[lane % 2][lane / 2];
    }
}
#endif

void mocra_select_score_by_trees(const select_batch *batch, unsigned count, select_instructions instructions,
                                 int32_t scores[SELECT_LANES]) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, rank_trees);
    switch (instructions) {
#if defined(__x86_64__)
    case SELECT_AVX2:
        score_with_avx2(batch, count, scores);
        break;
#endif
    case SELECT_PORTABLE:
        score_portably(batch, count, scores);
        break;
    }
}
