// Parquet's hybrid of run-length encoding and bit packing, for levels and dictionary indexes.
#ifndef MOCRA_RUNS_H
#define MOCRA_RUNS_H

#include "buffer.h"

// `width` is the number of bits in a value, from 1 to 32.
void mocra_parquet_put_runs(buffer *out, const uint32_t *values, size_t count, unsigned width);

// Sets `input->failed` if there are fewer than `count` values.
void mocra_parquet_read_runs(reader *input, uint32_t *values, size_t count, unsigned width);

#endif
