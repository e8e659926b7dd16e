// folder: CMocraParquet CMocraJSON
// sources: all
// libraries: zstd
// libFuzzer entry for the Parquet writer. As JSON Lines, the input must give the same file whether it is
// written at once, restored from a checkpoint, or cut and appended to. It must also be harmless as a schema,
// as a checkpoint, and as damage to a file.
#include <sys/mman.h>
#include <unistd.h>

#include "buffer.h"
#include "mocra_parquet.h"
#include "table.h"

static const mocra_parquet_limits limits = {
    .sample_bytes = 100, .group_bytes = 600, .page_bytes = 90, .line_bytes_max = 1 << 16};
static const char schema[] =
    "{\"fields\":{\"t\":\"time\",\"f\":\"list:float\",\"b\":\"bool\"},\"rest\":\"infer\"}";
static int descriptor = -1;

static void check(int result) {
    if (result != 0) abort();
}

static buffer read_file(void) {
    buffer file = {0};
    size_t length = (size_t)lseek(descriptor, 0, SEEK_END);
    check(pread(descriptor, buffer_reserve(&file, length), length, 0) != (ssize_t)length);
    file.length = length;
    return file;
}

static mocra_parquet *start(slice lines) {
    mocra_parquet *writer = mocra_parquet_new(descriptor, limits);
    check(mocra_parquet_start(writer, (const uint8_t *)schema, strlen(schema)));
    check(mocra_parquet_write(writer, lines.data, lines.length));
    return writer;
}

// Keeps half of the rows, writes the others again, and compares the result, if there is one to expect.
static void check_rewrite(mocra_parquet *writer, slice lines, slice expected) {
    uint64_t rows = mocra_parquet_count(writer).rows, kept = (rows + 1) / 2;
    check(mocra_parquet_keep(writer, kept));
    for (; kept > 0; kept--) take_line(&lines);
    check(mocra_parquet_write(writer, lines.data, lines.length));
    check(mocra_parquet_finish(writer));
    check(mocra_parquet_count(writer).rows != rows);
    mocra_parquet_free(writer);
    buffer file = read_file();
    check(expected.length > 0 && !slice_equals(buffer_slice(&file), expected));
    buffer_free(&file);
}

static void use_if_accepted(mocra_parquet *writer, int result, slice lines) {
    if (result == 0 && mocra_parquet_keep(writer, mocra_parquet_count(writer).rows / 2) == 0) {
        check(mocra_parquet_write(writer, lines.data, lines.length));
        check(mocra_parquet_finish(writer));
    }
    mocra_parquet_free(writer);
}

// The input's last three bytes say where and how.
static void damage(buffer *bytes, slice input) {
    const uint8_t *last = input.data + input.length - 3;
    bytes->data[(size_t)(last[0] << 8 | last[1]) % bytes->length] ^= last[2];
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size < 3 || size > limits.line_bytes_max) return 0;
    if (descriptor < 0) descriptor = memfd_create("parquet", 0);
    slice lines = {data, size};
    mocra_parquet *writer = start(lines);
    mocra_parquet_estimate(writer);
    mocra_parquet_bytes state;
    check(mocra_parquet_checkpoint(writer, &state));
    buffer checkpoint = {0};
    buffer_put(&checkpoint, state.data, state.length);
    check(mocra_parquet_finish(writer));
    mocra_parquet_free(writer);
    buffer file = read_file();

    // A sample that is rebuilt from rows has another length, and so may end at another line.
    bool is_provisional = memmem(file.data, file.length, "mocra.declared_schema", 21) != NULL;
    check(mocra_parquet_reopen(writer = mocra_parquet_new(descriptor, limits)));
    check_rewrite(writer, lines, is_provisional ? (slice){0} : buffer_slice(&file));
    writer = mocra_parquet_new(descriptor, limits);
    check(mocra_parquet_restore(writer, checkpoint.data, checkpoint.length));
    check_rewrite(writer, lines, buffer_slice(&file));

    damage(&checkpoint, lines);
    writer = mocra_parquet_new(descriptor, limits);
    use_if_accepted(writer, mocra_parquet_restore(writer, checkpoint.data, checkpoint.length), lines);
    damage(&file, lines);
    check(pwrite(descriptor, file.data, file.length, 0) < 0 || ftruncate(descriptor, (off_t)file.length) < 0);
    writer = mocra_parquet_new(descriptor, limits);
    use_if_accepted(writer, mocra_parquet_reopen(writer), lines);
    writer = mocra_parquet_new(descriptor, limits);
    use_if_accepted(writer, mocra_parquet_restore(writer, data, size), lines);
    slice first = take_line(&lines);
    writer = mocra_parquet_new(descriptor, limits);
    use_if_accepted(writer, mocra_parquet_start(writer, first.data, first.length), lines);
    buffer_free(&checkpoint);
    buffer_free(&file);
    return 0;
}
