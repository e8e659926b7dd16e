// See select_model.h.
#include "select_model.h"

// The logistic function, with e^x approximated as (1 + x/256)^256 so that no maths library is needed.
static float logistic(float score) {
    float odds = 1 + __builtin_fabsf(score) / 256;
    for (unsigned step = 0; step < 8; step++) odds *= odds;
    float lesser = 1 / (1 + odds);
    return score < 0 ? lesser : 1 - lesser;
}

void mocra_select_predict(const select_layout *layout, const uint32_t *blocks, uint32_t total,
                          float *probabilities) {
    select_instructions instructions = select_best_instructions();
    select_batch batch;
    // The trees also read the rows that no block fills.
    if (total < SELECT_LANES) memset(batch.rows[total], 0, (SELECT_LANES - total) * sizeof *batch.rows);
    for (uint32_t start = 0; start < total; start += SELECT_LANES) {
        unsigned count = total - start < SELECT_LANES ? total - start : SELECT_LANES;
        uint32_t indices[SELECT_LANES];
        for (unsigned lane = 0; lane < count; lane++)
            indices[lane] = blocks != NULL ? blocks[start + lane] : start + lane;
        mocra_select_describe(layout, indices, count, &batch);
        int32_t by_trees[SELECT_LANES];
        float by_network[SELECT_LANES], means[SELECT_LANES];
        mocra_select_score_by_trees(&batch, count, instructions, by_trees);
        mocra_select_score_by_network(&batch, count, instructions, by_network);
        for (unsigned lane = 0; lane < count; lane++)
            means[lane] =
                (logistic((float)by_trees[lane] / SELECT_LEAF_SCALE) + logistic(by_network[lane])) / 2;
        for (unsigned lane = 0; lane < count; lane++) probabilities[indices[lane]] = means[lane];
    }
}
