// Column chunks: an optional dictionary page, and version 1 data pages that end at row boundaries.
// Field ids and constants are those of parquet.thrift.
#ifndef MOCRA_CHUNK_H
#define MOCRA_CHUNK_H

#include <zstd.h>

#include "mocra_parquet.h"
#include "table.h"
#include "thrift.h"

enum { PAGE_DATA = 0, PAGE_DICTIONARY = 2 };
enum { ENCODING_PLAIN = 0, ENCODING_RLE = 3, ENCODING_RLE_DICTIONARY = 8 };

// A page that has not been written yet.
typedef struct pending_page {
    buffer body, compressed;
    size_t count;
    int type, encoding;
} pending_page;

enum { PENDING_PAGES_MAX = 32 };

// Encodes the chunks of one row group.
typedef struct chunk_encoder {
    size_t page_bytes;
    // NULL compresses on the calling thread, with `zstd`.
    mocra_parquet_runner runner;
    ZSTD_CCtx *zstd;
    pending_page pending[PENDING_PAGES_MAX];
    size_t pending_count;
    // The pages' size before compression, with their headers.
    uint64_t plain_bytes;
    buffer page, dictionary;
    // Arrays of uint32_t.
    buffer levels, indexes, slots, offsets;
} chunk_encoder;

static inline unsigned column_physical_type(const column *column) {
    enum { BOOLEAN = 0, INT64 = 2, DOUBLE = 5, BYTE_ARRAY = 6 };
    if (column_width(column) == 0) return BYTE_ARRAY;
    return column->type == TYPE_BOOL ? BOOLEAN : column->type == TYPE_FLOAT ? DOUBLE : INT64;
}

// Returns room for `count` numbers in a scratch buffer.
static inline uint32_t *scratch_numbers(buffer *scratch, size_t count) {
    return (uint32_t *)(void *)buffer_reserve(scratch, count * sizeof(uint32_t));
}

chunk_encoder mocra_parquet_new_encoder(size_t page_bytes, mocra_parquet_runner runner);
void mocra_parquet_free_encoder(chunk_encoder *encoder);

// Appends a column's pages to `out`, and its ColumnChunk struct to `metadata`. `offset` is the position of
// the first page in the file.
void mocra_parquet_put_chunk(chunk_encoder *encoder, const column *column, uint64_t offset, buffer *out,
                             buffer *metadata);

// Writes the fields of a Statistics struct. `values` must have each of the column's values at least once.
void mocra_parquet_put_statistics(thrift_struct *statistics, const column *column, slice values,
                                  size_t nulls);

// Loads a row group into an empty table. Returns false if it is damaged, or larger than `bytes_max`.
bool mocra_parquet_read_group(table *table, slice pages, uint64_t rows, size_t bytes_max);

#endif
