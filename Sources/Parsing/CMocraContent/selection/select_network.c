// See select_model.h. Neighbouring blocks share most features, so each block starts from the neurons' sums of
// an earlier one and adds only the differences. That is exact: all sums are integers below 2^24.
#include <pthread.h>
#include <string.h>

#include "select_model.h"

// The shared code is compiled once for each instruction set.
#define INLINE __attribute__((always_inline)) static inline

enum { GROUP = 16, GROUPS = SELECT_NEURONS / GROUP, WORDS = SELECT_ROW_BYTES / 64, LOOKBACK = 2 };
_Static_assert(SELECT_NEURONS % GROUP == 0, "neurons are summed in groups");
_Static_assert(SELECT_ROW_BYTES % 64 == 0, "rows are compared 64 bytes at a time");

typedef float neuron_group __attribute__((vector_size(GROUP * sizeof(float))));
typedef uint8_t word_bytes __attribute__((vector_size(64)));
typedef bool word_bits __attribute__((ext_vector_type(64)));

// By a feature's value.
static float inputs[UINT8_MAX + 1];

static void make_inputs(void) {
    for (unsigned value = 0, root = 0; value <= UINT8_MAX; value++) {
        while ((root + 1) * (root + 1) <= UINT8_MAX * value) root++;
        inputs[value] = (float)root;
    }
}

// Sets a bit for each feature that differs, and returns their number.
INLINE unsigned compare(const uint8_t *row, const uint8_t *other, uint64_t changes[WORDS]) {
    unsigned count = 0;
#pragma unroll
    for (unsigned word = 0; word < WORDS; word++) {
        word_bytes own, others;
        memcpy(&own, row + 64 * word, sizeof own);
        memcpy(&others, other + 64 * word, sizeof others);
        word_bits bits = __builtin_convertvector(own != others, word_bits);
        memcpy(&changes[word], &bits, sizeof *changes);
        count += (unsigned)__builtin_popcountll(changes[word]);
    }
    return count;
}

// Turns the sums of the row `base` into those of `row`.
INLINE void update(const uint8_t *row, const uint8_t *base, const float *base_sums, float *sums) {
    uint64_t changes[WORDS];
    compare(row, base, changes);
    neuron_group groups[GROUPS], weights;
    memcpy(groups, base_sums, sizeof groups);
#pragma unroll
    for (size_t word = 0; word < WORDS; word++) {
        for (uint64_t bits = changes[word]; bits != 0; bits &= bits - 1) {
            size_t feature = 64 * word + (size_t)__builtin_ctzll(bits);
            float change = inputs[row[feature]] - inputs[base[feature]];
            for (unsigned group = 0; group < GROUPS; group++) {
                memcpy(&weights, &mocra_select_network.weights[feature][GROUP * group], sizeof weights);
                groups[group] += weights * change;
            }
        }
    }
    memcpy(sums, groups, sizeof groups);
}

// The one of the rows just before `lane` that differs least from it.
INLINE unsigned nearest(const select_batch *batch, unsigned lane) {
    unsigned best = UINT32_MAX;
    for (unsigned other = lane < LOOKBACK ? 0 : lane - LOOKBACK; other < lane; other++) {
        uint64_t changes[WORDS];
        unsigned key = compare(batch->rows[lane], batch->rows[other], changes) * SELECT_LANES + other;
        if (key < best) best = key;
    }
    return best % SELECT_LANES;
}

INLINE void score(const select_batch *batch, unsigned count, float *scores) {
    static const uint8_t zeros[SELECT_ROW_BYTES];
    const select_network *network = &mocra_select_network;
    _Alignas(neuron_group) float sums[SELECT_LANES][SELECT_NEURONS];
    for (unsigned lane = 0; lane < count; lane++) {
        unsigned base = nearest(batch, lane);
        update(batch->rows[lane], lane == 0 ? zeros : batch->rows[base],
               lane == 0 ? network->biases : sums[base], sums[lane]);
    }
    for (unsigned lane = 0; lane < count; lane++)
        for (unsigned neuron = 0; neuron < SELECT_NEURONS; neuron++)
            sums[lane][neuron] =
                (sums[lane][neuron] > 0 ? sums[lane][neuron] : 0) * network->output_weights[neuron];
    // These sums are rounded, so the order of their terms matters.
    for (unsigned lane = 0; lane < count; lane++) {
        float total = 0;
        for (unsigned neuron = 0; neuron < SELECT_NEURONS; neuron++) total += sums[lane][neuron];
        scores[lane] = (total / SELECT_WEIGHT_SCALE + network->output_bias) / SELECT_WEIGHT_SCALE;
    }
}

#if defined(__x86_64__)
__attribute__((target("avx2,fma,bmi"))) static void score_with_avx2(const select_batch *batch, unsigned count,
                                                                    float *scores) {
    score(batch, count, scores);
}
#endif

void mocra_select_score_by_network(const select_batch *batch, unsigned count,
                                   select_instructions instructions, float scores[SELECT_LANES]) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_inputs);
    switch (instructions) {
#if defined(__x86_64__)
    case SELECT_AVX2:
        score_with_avx2(batch, count, scores);
        break;
#endif
    case SELECT_PORTABLE:
        score(batch, count, scores);
        break;
    }
}
