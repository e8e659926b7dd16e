// Writes JSON Lines as a Parquet file with flat columns and lists, compressed with zstd.
//
// A schema is JSON: {"fields":{"url":"string","tags":"list:string","price":null},"rest":"infer"}.
// The types are string, int, float, bool, time and json, and a list of any but the last. The first items
// decide a type that is null. "rest" says what happens to other fields: "infer" adds a column for those that
// the first items have, "other" keeps them in the last column, `_other`, and "drop" leaves them out. A value
// that does not fit its column always goes to `_other`.
//
// Functions return 0 or a negative errno: that of a system call, -EMSGSIZE for an oversized line, or -EBADMSG
// for a schema, checkpoint or file that this library did not write. After -EMSGSIZE the
// writer still has the earlier lines. After any other error, only free it.
// Running out of memory aborts the process.
#ifndef MOCRA_PARQUET_H
#define MOCRA_PARQUET_H

#include <stddef.h>
#include <stdint.h>

typedef struct mocra_parquet mocra_parquet;

typedef struct mocra_parquet_limits {
    // The JSON that decides the schema.
    size_t sample_bytes;
    // The buffered values that make a row group.
    size_t group_bytes;
    size_t page_bytes;
    // At most 256 MiB, so that a page stays below the format's limit of 2 GiB.
    size_t line_bytes_max;
} mocra_parquet_limits;

// Valid until the next call on the writer.
typedef struct mocra_parquet_bytes {
    const uint8_t *data;
    size_t length;
} mocra_parquet_bytes;

typedef struct mocra_parquet_counts {
    uint64_t rows;
    // The length of the file up to the end of its last row group.
    uint64_t file_bytes;
    // Values that this writer put in `_other` although their field has a column.
    uint64_t misfits;
} mocra_parquet_counts;

mocra_parquet_limits mocra_parquet_default_limits(void);

// The caller owns the descriptor, a regular file. Next, call one of start, reopen and restore.
mocra_parquet *mocra_parquet_new(int descriptor, mocra_parquet_limits limits);

// Calls `job(context, index)` for each index below `count`, on any threads, and returns when all have
// returned.
typedef void (*mocra_parquet_runner)(size_t count, void (*job)(void *context, size_t index), void *context);

// Lets the writer compress pages concurrently. The file's bytes do not depend on it.
void mocra_parquet_set_runner(mocra_parquet *writer, mocra_parquet_runner runner);

void mocra_parquet_free(mocra_parquet *writer);

// Starts a file without rows.
int mocra_parquet_start(mocra_parquet *writer, const uint8_t *schema, size_t length);

// Continues a finished file, which stays intact until the next write or finish.
int mocra_parquet_reopen(mocra_parquet *writer);

// Continues an unfinished file from a checkpoint.
int mocra_parquet_restore(mocra_parquet *writer, const uint8_t *checkpoint, size_t length);

// Drops all but the first rows, without changing the file. The last row group that remains is buffered again,
// so later rows extend it. That invalidates earlier checkpoints at the next write or finish.
// If the file was finished before the sample was complete, the schema becomes undecided again.
int mocra_parquet_keep(mocra_parquet *writer, uint64_t rows);

// Adds a row for each line. Invalid UTF-8 becomes U+FFFD. A line that is not a JSON object is stored in
// `_other`, as the member `_item`.
int mocra_parquet_write(mocra_parquet *writer, const uint8_t *lines, size_t length);

// Writes the buffered rows and the footer, and cuts off whatever follows them. It does not sync.
int mocra_parquet_finish(mocra_parquet *writer);

// Returns the metadata and the buffered rows. With the first `file_bytes` of the file, that is the writer's
// whole state.
int mocra_parquet_checkpoint(mocra_parquet *writer, mocra_parquet_bytes *checkpoint);

mocra_parquet_counts mocra_parquet_count(const mocra_parquet *writer);

// Estimates the size of the finished file.
uint64_t mocra_parquet_estimate(mocra_parquet *writer);

// Returns the schema, or no bytes while it is undecided.
mocra_parquet_bytes mocra_parquet_schema(mocra_parquet *writer);

// Returns the name of the first column that had a misfit, or no bytes.
mocra_parquet_bytes mocra_parquet_first_misfit(const mocra_parquet *writer);

#endif
