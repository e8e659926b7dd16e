// See select_model.h.
#include "select_model.h"

#include <string.h>

// The model is compiled once for each instruction set, with the same results.
#define INLINE __attribute__((always_inline)) static inline

typedef uint8_t lanes __attribute__((vector_size(SELECT_LANES)));
typedef float neuron_group __attribute__((vector_size(16 * sizeof(float))));

enum { GROUPS = SELECT_NEURONS / 16 };
_Static_assert(SELECT_NEURONS % 16 == 0, "neurons are summed in groups");

// The logistic function, with e^x approximated as (1 + x/256)^256 so that no maths library is needed.
static float logistic(float score) {
    float odds = 1 + (score < 0 ? -score : score) / 256;
    for (unsigned step = 0; step < 8; step++) odds *= odds;
    return score < 0 ? 1 / (1 + odds) : 1 - 1 / (1 + odds);
}

// Applies every split to all blocks of the batch at once, which is faster than a branching descent per block.
INLINE void add_tree(const select_tree *tree, const select_batch *batch, unsigned count, int32_t *scores) {
    lanes leaves = {0};
    for (uint8_t index = 0; index < SELECT_LEAVES - 1; index++) {
        select_split split = tree->splits[index];
        lanes values;
        memcpy(&values, batch->values[split.feature], sizeof values);
        lanes moves = (lanes)((leaves == split.leaf) & (values > split.threshold));
        leaves += moves & (uint8_t)(index + 1 - split.leaf);
    }
    uint8_t reached[SELECT_LANES];
    memcpy(reached, &leaves, sizeof reached);
    for (unsigned lane = 0; lane < count; lane++) scores[lane] += tree->leaves[reached[lane]];
}

INLINE float network_score(const select_batch *batch, unsigned lane, const float inputs[UINT8_MAX + 1]) {
    const select_network *network = &mocra_select_network;
    // About half of the features are 0 and add nothing.
    uint16_t present[SELECT_FEATURES];
    unsigned count = 0;
    for (uint16_t feature = 0; feature < SELECT_FEATURES; feature++) {
        present[count] = feature;
        count += batch->values[feature][lane] != 0;
    }
    neuron_group groups[GROUPS], weights;
    memcpy(groups, network->biases, sizeof groups);
    for (unsigned index = 0; index < count; index++) {
        float input = inputs[batch->values[present[index]][lane]];
        for (unsigned group = 0; group < GROUPS; group++) {
            memcpy(&weights, &network->weights[present[index]][16 * group], sizeof weights);
            groups[group] += weights * input;
        }
    }
    float sums[SELECT_NEURONS], score = 0;
    memcpy(sums, groups, sizeof sums);
    for (unsigned neuron = 0; neuron < SELECT_NEURONS; neuron++)
        score += (sums[neuron] > 0 ? sums[neuron] : 0) * network->output_weights[neuron];
    return (score / SELECT_WEIGHT_SCALE + network->output_bias) / SELECT_WEIGHT_SCALE;
}

INLINE void predict(const select_layout *layout, const uint32_t *blocks, uint32_t total,
                    float *probabilities) {
    float inputs[UINT8_MAX + 1];
    for (unsigned value = 0, root = 0; value <= UINT8_MAX; value++) {
        while ((root + 1) * (root + 1) <= UINT8_MAX * value) root++;
        inputs[value] = (float)root;
    }
    select_batch batch = {0};
    for (uint32_t start = 0; start < total; start += SELECT_LANES) {
        unsigned count = total - start < SELECT_LANES ? total - start : SELECT_LANES;
        if (blocks == NULL) mocra_select_describe(layout, start, &batch);
        for (unsigned lane = 0; blocks != NULL && lane < count; lane++)
            mocra_select_describe_block(layout, blocks[start + lane], &batch, lane);
        int32_t scores[SELECT_LANES] = {0};
        for (size_t tree = 0; tree < SELECT_TREES; tree++)
            add_tree(&mocra_select_trees[tree], &batch, count, scores);
        for (unsigned lane = 0; lane < count; lane++)
            probabilities[blocks != NULL ? blocks[start + lane] : start + lane] =
                (logistic((float)scores[lane] / SELECT_LEAF_SCALE) +
                 logistic(network_score(&batch, lane, inputs))) /
                2;
    }
}

#if defined(__x86_64__)
__attribute__((target("avx2"))) static void predict_with_avx2(const select_layout *layout,
                                                              const uint32_t *blocks, uint32_t total,
                                                              float *probabilities) {
    predict(layout, blocks, total, probabilities);
}
#endif

void mocra_select_predict(const select_layout *layout, const uint32_t *blocks, uint32_t total,
                          float *probabilities) {
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx2")) {
        predict_with_avx2(layout, blocks, total, probabilities);
        return;
    }
#endif
    predict(layout, blocks, total, probabilities);
}
