// Gives each block its probability of being main content. Gradient-boosted trees and a network with one
// hidden layer err on different pages, so the model takes the mean of both.
#ifndef MOCRA_SELECT_MODEL_H
#define MOCRA_SELECT_MODEL_H

#include "select_features.h"
#include "select_instructions.h"

enum {
    SELECT_TREES = 200,
    SELECT_LEAVES = 24,
    SELECT_NEURONS = 48,
    // The stored weights are multiplied by these, and rounded.
    SELECT_LEAF_SCALE = 1024,
    SELECT_WEIGHT_SCALE = 65536,
};

// All blocks start in leaf 0. Split N moves those of `leaf` whose feature exceeds `threshold` to leaf N + 1.
typedef struct select_split {
    uint16_t feature;
    uint8_t threshold;
    uint8_t leaf;
} select_split;

typedef struct select_tree {
    select_split splits[SELECT_LEAVES - 1];
    // Log-odds.
    int16_t leaves[SELECT_LEAVES];
} select_tree;

// The input for a feature F is the integer square root of 255 F. The neurons are rectified linear units.
typedef struct select_network {
    _Alignas(64) float weights[SELECT_FEATURES][SELECT_NEURONS];
    float biases[SELECT_NEURONS];
    float output_weights[SELECT_NEURONS];
    float output_bias;
} select_network;

extern const select_tree mocra_select_trees[SELECT_TREES];
extern const select_network mocra_select_network;

// Both set the log-odds of the first `count` rows. Those of the trees are multiplied by SELECT_LEAF_SCALE.
void mocra_select_score_by_trees(const select_batch *batch, unsigned count, select_instructions instructions,
                                 int32_t scores[SELECT_LANES]);
void mocra_select_score_by_network(const select_batch *batch, unsigned count,
                                   select_instructions instructions, float scores[SELECT_LANES]);

// Sets the probabilities, which are by block, of the `total` listed blocks. NULL lists all blocks.
void mocra_select_predict(const select_layout *layout, const uint32_t *blocks, uint32_t total,
                          float *probabilities);

#endif
