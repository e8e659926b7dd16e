// Describes each block to the model as a row of bytes. Retrain the model after changing a feature.
#ifndef MOCRA_SELECT_FEATURES_H
#define MOCRA_SELECT_FEATURES_H

#include "select_layout.h"

enum { SELECT_FEATURES = 361, SELECT_LANES = 64 };

// The features of consecutive blocks, stored by feature so that one comparison serves many blocks.
typedef struct select_batch {
    uint8_t values[SELECT_FEATURES][SELECT_LANES];
} select_batch;

void mocra_select_describe_block(const select_layout *layout, uint32_t index, select_batch *batch,
                                 unsigned lane);

// Describes up to SELECT_LANES blocks from `start` on, and returns their number.
unsigned mocra_select_describe(const select_layout *layout, uint32_t start, select_batch *batch);

#endif
