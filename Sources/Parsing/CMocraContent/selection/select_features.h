// Describes each block to the model as a row of bytes. Retrain the model after changing a feature.
#ifndef MOCRA_SELECT_FEATURES_H
#define MOCRA_SELECT_FEATURES_H

#include "select_layout.h"

enum { SELECT_FEATURES = 361, SELECT_ROW_BYTES = (SELECT_FEATURES + 63) / 64 * 64, SELECT_LANES = 64 };

// A row of features for each block. The bytes after a row's features must be 0.
typedef struct select_batch {
    _Alignas(64) uint8_t rows[SELECT_LANES][SELECT_ROW_BYTES];
} select_batch;

// Describes the listed blocks, which are at most SELECT_LANES.
void mocra_select_describe(const select_layout *layout, const uint32_t *blocks, unsigned count,
                           select_batch *batch);

#endif
