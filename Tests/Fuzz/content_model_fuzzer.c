// folder: Parsing/CMocraContent Parsing/CMocraHTML Parsing/CMocraJSON
// sources: all
// libFuzzer entry for the main-content model. The input seeds a batch of rows that partly repeat each other.
// With each instruction set, the scores must equal those of a direct evaluation of the weights.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "selection/select_model.h"

static uint32_t next_random(uint64_t *state) {
    *state = *state * UINT64_C(6364136223846793005) + 1;
    return (uint32_t)(*state >> 33);
}

static void fill(select_batch *batch, unsigned count, uint64_t *state) {
    for (unsigned lane = 0; lane < count; lane++) {
        uint8_t *row = batch->rows[lane];
        if (lane > 0) memcpy(row, batch->rows[lane - 1 - next_random(state) % lane % 3], SELECT_FEATURES);
        for (unsigned changes = next_random(state) % SELECT_FEATURES; changes > 0; changes--) {
            // Values at and just above a threshold show an error of one.
            const select_tree *tree = &mocra_select_trees[next_random(state) % SELECT_TREES];
            select_split split = tree->splits[next_random(state) % (SELECT_LEAVES - 1)];
            row[split.feature] = (uint8_t)(split.threshold + next_random(state) % 2);
            const uint8_t values[] = {0, UINT8_MAX, (uint8_t)next_random(state)};
            unsigned feature = next_random(state) % SELECT_FEATURES;
            row[feature] = values[next_random(state) % sizeof values];
        }
    }
}

static int32_t trees_score(const uint8_t *row) {
    int32_t score = 0;
    for (const select_tree *tree = mocra_select_trees; tree < mocra_select_trees + SELECT_TREES; tree++) {
        unsigned leaf = 0;
        for (unsigned index = 0; index < SELECT_LEAVES - 1; index++) {
            select_split split = tree->splits[index];
            if (split.leaf == leaf && row[split.feature] > split.threshold) leaf = index + 1;
        }
        score += tree->leaves[leaf];
    }
    return score;
}

static float network_score(const uint8_t *row) {
    const select_network *network = &mocra_select_network;
    float sums[SELECT_NEURONS], score = 0;
    memcpy(sums, network->biases, sizeof sums);
    for (unsigned feature = 0; feature < SELECT_FEATURES; feature++) {
        unsigned root = 0;
        while ((root + 1) * (root + 1) <= 255u * row[feature]) root++;
        for (unsigned neuron = 0; neuron < SELECT_NEURONS; neuron++)
            sums[neuron] += network->weights[feature][neuron] * (float)root;
    }
    for (unsigned neuron = 0; neuron < SELECT_NEURONS; neuron++) {
        // A statement of its own keeps the product from being fused with the sum.
        float term = (sums[neuron] > 0 ? sums[neuron] : 0) * network->output_weights[neuron];
        score += term;
    }
    return (score / SELECT_WEIGHT_SCALE + network->output_bias) / SELECT_WEIGHT_SCALE;
}

static void check(const select_batch *batch, unsigned count, select_instructions instructions) {
    int32_t by_trees[SELECT_LANES];
    float by_network[SELECT_LANES];
    mocra_select_score_by_trees(batch, count, instructions, by_trees);
    mocra_select_score_by_network(batch, count, instructions, by_network);
    for (unsigned lane = 0; lane < count; lane++) {
        const uint8_t *row = batch->rows[lane];
        if (by_trees[lane] == trees_score(row) && by_network[lane] == network_score(row)) continue;
        fprintf(stderr, "content_model_fuzzer.c: row %u differs with instruction set %d\n", lane,
                (int)instructions);
        abort();
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    uint64_t state = 0;
    for (size_t at = 0; at < size; at++) state = state * 257 + data[at];
    unsigned count = size < SELECT_LANES ? (unsigned)size : SELECT_LANES;
    select_batch batch = {0};
    fill(&batch, count, &state);
    check(&batch, count, SELECT_PORTABLE);
    check(&batch, count, select_best_instructions());
    return 0;
}
