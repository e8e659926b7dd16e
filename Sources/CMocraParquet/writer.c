// Gathers rows into row groups, and does all reading and writing of the file.
//
// A checkpoint is: footer length (4 bytes) | footer | buffered rows (8 bytes) | those rows as a row group.
// While the schema is undecided, no rows are buffered, and the sample follows as JSON Lines.
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "chunk.h"
#include "footer.h"
#include "mocra_parquet.h"

static const char magic[] = "PAR1";

// The footer's length and the magic.
enum { TRAILER_BYTES = 4 + MAGIC_BYTES };

struct mocra_parquet {
    int descriptor;
    mocra_parquet_limits limits;
    mocra_parquet_runner runner;
    table table;
    group_list groups;
    // The lines that wait for the schema.
    buffer sample;
    uint64_t sample_rows;
    // Buffered bytes before and after the last compression, which give the ratio for estimates.
    uint64_t measured_bytes, measured_compressed;
    // What the last call returned.
    buffer result;
};

// The file

static int write_at(const mocra_parquet *writer, slice bytes, uint64_t offset) {
    for (size_t done = 0; done < bytes.length;) {
        ssize_t count =
            pwrite(writer->descriptor, bytes.data + done, bytes.length - done, (off_t)(offset + done));
        if (count == 0) return -EIO;
        if (count < 0 && errno != EINTR) return -errno;
        if (count > 0) done += (size_t)count;
    }
    return 0;
}

// Replaces the content of `out`.
static int read_at(const mocra_parquet *writer, buffer *out, size_t length, uint64_t offset) {
    out->length = 0;
    buffer_reserve(out, length);
    while (out->length < length) {
        ssize_t count = pread(writer->descriptor, out->data + out->length, length - out->length,
                              (off_t)(offset + out->length));
        if (count == 0) return -EBADMSG;
        if (count < 0 && errno != EINTR) return -errno;
        if (count > 0) out->length += (size_t)count;
    }
    return 0;
}

static int read_size(const mocra_parquet *writer, uint64_t *size) {
    struct stat status;
    if (fstat(writer->descriptor, &status) != 0) return -errno;
    *size = (uint64_t)status.st_size;
    return 0;
}

// Row groups

// Appends the buffered rows to `pages`, and their RowGroup struct to `metadata`.
static void encode_group(mocra_parquet *writer, buffer *pages, buffer *metadata) {
    const table *table = &writer->table;
    uint64_t offset = groups_end(&writer->groups).file_bytes;
    size_t start = pages->length;
    chunk_encoder encoder = mocra_parquet_new_encoder(writer->limits.page_bytes, writer->runner);
    thrift_struct group = {metadata, 0};
    thrift_list(&group, 1, THRIFT_STRUCT, table->column_count);
    for (size_t index = 0; index < table->column_count; index++)
        mocra_parquet_put_chunk(&encoder, &table->columns[index], offset + (pages->length - start), pages,
                                metadata);
    thrift_i64(&group, 2, encoder.plain_bytes);
    thrift_i64(&group, 3, table->rows);
    thrift_i64(&group, 5, offset);
    thrift_i64(&group, 6, pages->length - start);
    thrift_end(&group);
    mocra_parquet_free_encoder(&encoder);
}

static int flush_group(mocra_parquet *writer) {
    table *table = &writer->table;
    buffer pages = {0};
    encode_group(writer, &pages, &writer->groups.metadata);
    int result = write_at(writer, buffer_slice(&pages), groups_end(&writer->groups).file_bytes);
    groups_add(&writer->groups, table->rows, pages.length);
    writer->measured_bytes = table->bytes;
    writer->measured_compressed = pages.length;
    buffer_free(&pages);
    // Buffers are reused, unless an unusual row group has made them large.
    bool is_oversized = table->bytes > 2 * writer->limits.group_bytes;
    for (size_t index = 0; index < table->column_count; index++) {
        buffer *buffers[] = {&table->columns[index].levels, &table->columns[index].values};
        for (int which = 0; which < 2; which++)
            if (is_oversized || buffers[which]->length < buffers[which]->capacity / 3)
                buffer_free(buffers[which]);
    }
    buffer_free(&table->repaired_line);
    mocra_parquet_keep_rows(table, 0);
    return result;
}

static int load_group(mocra_parquet *writer, slice pages, uint64_t rows) {
    // A row can have a level in each column, and 6 bytes for each byte of its line.
    size_t most = writer->limits.group_bytes + 8 * writer->limits.line_bytes_max + writer->table.column_count;
    return mocra_parquet_read_group(&writer->table, pages, rows, most) ? 0 : -EBADMSG;
}

// Replaces the buffered rows with those of one of the file's row groups.
static int read_group(mocra_parquet *writer, group_mark start, group_mark end) {
    mocra_parquet_keep_rows(&writer->table, 0);
    buffer pages = {0};
    int result = read_at(writer, &pages, end.file_bytes - start.file_bytes, start.file_bytes);
    if (result == 0) result = load_group(writer, buffer_slice(&pages), end.rows - start.rows);
    buffer_free(&pages);
    return result;
}

static int add_row(mocra_parquet *writer, slice line) {
    int result = writer->table.bytes >= writer->limits.group_bytes ? flush_group(writer) : 0;
    if (result == 0) mocra_parquet_add_row(&writer->table, line);
    return result;
}

// The sample

static int decide_schema(mocra_parquet *writer) {
    table *table = &writer->table;
    if (table->is_decided) return 0;
    slice lines = buffer_slice(&writer->sample);
    if (lines.length < writer->limits.sample_bytes) mocra_parquet_put_schema(table, &table->declared_schema);
    // A line that is not an object is stored like an object with the field `_item`. Its row cannot be turned
    // back into that line, so the schema becomes final.
    if (!mocra_parquet_infer_schema(table, lines)) buffer_free(&table->declared_schema);
    writer->measured_bytes = writer->sample_rows = 0;
    int result = 0;
    while (lines.length > 0 && result == 0) result = add_row(writer, take_line(&lines));
    buffer_free(&writer->sample);
    return result;
}

// Cuts the sample after `rows` lines, or after its last one.
static void keep_sample(mocra_parquet *writer, uint64_t rows) {
    slice rest = buffer_slice(&writer->sample);
    for (writer->sample_rows = 0; writer->sample_rows < rows && rest.length > 0; writer->sample_rows++)
        take_line(&rest);
    writer->sample.length -= rest.length;
}

// Turns the rows of a file that was finished before its sample was complete into a sample again.
static int reopen_sample(mocra_parquet *writer) {
    group_list *groups = &writer->groups;
    for (size_t index = 0; index < groups_count(groups); index++) {
        int result = read_group(writer, groups_mark(groups, index), groups_mark(groups, index + 1));
        if (result != 0) return result;
        mocra_parquet_put_lines(&writer->table, &writer->sample);
    }
    if (!mocra_parquet_reopen_schema(&writer->table)) return -EBADMSG;
    groups->marks.length = groups->metadata.length = 0;
    writer->measured_bytes = 0;
    return 0;
}

// Opening

mocra_parquet_limits mocra_parquet_default_limits(void) {
    return (mocra_parquet_limits){
        .sample_bytes = 8 << 20, .group_bytes = 32 << 20, .page_bytes = 1 << 20, .line_bytes_max = 256 << 20};
}

void mocra_parquet_set_runner(mocra_parquet *writer, mocra_parquet_runner runner) {
    writer->runner = runner;
}

mocra_parquet *mocra_parquet_new(int descriptor, mocra_parquet_limits limits) {
    mocra_parquet *writer = allocated(calloc(1, sizeof(*writer)));
    writer->descriptor = descriptor;
    writer->limits = limits;
    return writer;
}

void mocra_parquet_free(mocra_parquet *writer) {
    mocra_parquet_free_table(&writer->table);
    buffer_free(&writer->groups.metadata);
    buffer_free(&writer->groups.marks);
    buffer_free(&writer->sample);
    buffer_free(&writer->result);
    free(writer);
}

int mocra_parquet_start(mocra_parquet *writer, const uint8_t *schema, size_t length) {
    if (!mocra_parquet_parse_schema(&writer->table, (slice){schema, length})) return -EBADMSG;
    return write_at(writer, slice_of_text(magic), 0);
}

int mocra_parquet_reopen(mocra_parquet *writer) {
    uint64_t size = 0;
    int result = read_size(writer, &size);
    if (result != 0) return result;
    if (size < MAGIC_BYTES + TRAILER_BYTES) return -EBADMSG;
    uint64_t end = size - TRAILER_BYTES;
    if ((result = read_at(writer, &writer->result, TRAILER_BYTES, end)) != 0) return result;
    reader trailer = {buffer_slice(&writer->result), false};
    uint64_t length = reader_number(&trailer, 4);
    if (!slice_equals(trailer.rest, slice_of_text(magic)) || length > end) return -EBADMSG;
    if ((result = read_at(writer, &writer->result, length, end - length)) != 0) return result;
    if (!mocra_parquet_read_footer(&writer->table, &writer->groups, buffer_slice(&writer->result)))
        return -EBADMSG;
    return groups_end(&writer->groups).file_bytes == end - length ? 0 : -EBADMSG;
}

int mocra_parquet_restore(mocra_parquet *writer, const uint8_t *checkpoint, size_t length) {
    uint64_t size = 0;
    int result = read_size(writer, &size);
    if (result != 0) return result;
    reader input = {{checkpoint, length}, false};
    slice footer = reader_sized(&input);
    uint64_t rows = reader_number(&input, 8);
    if (input.failed || !mocra_parquet_read_footer(&writer->table, &writer->groups, footer) ||
        groups_end(&writer->groups).file_bytes > size || (rows > 0 && !writer->table.is_decided))
        return -EBADMSG;
    if (writer->table.is_decided) return load_group(writer, input.rest, rows);
    if (input.rest.length > 0 && input.rest.data[input.rest.length - 1] != '\n') return -EBADMSG;
    buffer_put(&writer->sample, input.rest.data, input.rest.length);
    keep_sample(writer, UINT64_MAX);
    return 0;
}

int mocra_parquet_keep(mocra_parquet *writer, uint64_t rows) {
    if (rows > mocra_parquet_count(writer).rows) return -EINVAL;
    int result = writer->table.declared_schema.length > 0 ? reopen_sample(writer) : 0;
    if (result != 0) return result;
    if (!writer->table.is_decided) {
        keep_sample(writer, rows);
        return 0;
    }
    group_list *groups = &writer->groups;
    size_t count = groups_count(groups);
    if (count > 0 && rows <= groups_end(groups).rows) {
        while (count > 1 && groups_mark(groups, count - 1).rows >= rows) count--;
        group_mark start = groups_mark(groups, count - 1), end = groups_mark(groups, count);
        groups->marks.length = (count - 1) * sizeof(group_mark);
        groups->metadata.length = start.metadata_bytes;
        result = read_group(writer, start, end);
    }
    if (result == 0) mocra_parquet_keep_rows(&writer->table, rows - groups_end(groups).rows);
    return result;
}

// Writing

int mocra_parquet_write(mocra_parquet *writer, const uint8_t *data, size_t length) {
    buffer_free(&writer->result);
    slice lines = {data, length};
    int result = 0;
    while (lines.length > 0 && result == 0) {
        slice line = take_line(&lines);
        if (line.length > writer->limits.line_bytes_max) return -EMSGSIZE;
        if (writer->table.is_decided) {
            result = add_row(writer, line);
            continue;
        }
        buffer_put(&writer->sample, line.data, line.length);
        buffer_put_byte(&writer->sample, '\n');
        writer->sample_rows++;
        if (writer->sample.length >= writer->limits.sample_bytes) result = decide_schema(writer);
    }
    return result;
}

int mocra_parquet_finish(mocra_parquet *writer) {
    int result = decide_schema(writer);
    if (result == 0 && writer->table.rows > 0) result = flush_group(writer);
    if (result != 0) return result;
    buffer *footer = &writer->result;
    footer->length = 0;
    mocra_parquet_put_footer(&writer->table, &writer->groups, footer);
    if (footer->length > INT32_MAX) return -EFBIG;
    uint32_t length = (uint32_t)footer->length;
    buffer_put(footer, &length, 4);
    buffer_put_text(footer, magic);
    uint64_t offset = groups_end(&writer->groups).file_bytes;
    if ((result = write_at(writer, buffer_slice(footer), offset)) != 0) return result;
    return ftruncate(writer->descriptor, (off_t)(offset + footer->length)) == 0 ? 0 : -errno;
}

int mocra_parquet_checkpoint(mocra_parquet *writer, mocra_parquet_bytes *checkpoint) {
    buffer *out = &writer->result, metadata = {0};
    out->length = 0;
    size_t start = buffer_begin_sized(out);
    mocra_parquet_put_footer(&writer->table, &writer->groups, out);
    buffer_end_sized(out, start);
    buffer_put(out, &writer->table.rows, 8);
    if (writer->table.rows > 0) encode_group(writer, out, &metadata);
    buffer_put(out, writer->sample.data, writer->sample.length);
    buffer_free(&metadata);
    *checkpoint = (mocra_parquet_bytes){out->data, out->length};
    return 0;
}

// Queries

mocra_parquet_counts mocra_parquet_count(const mocra_parquet *writer) {
    group_mark end = groups_end(&writer->groups);
    return (mocra_parquet_counts){.rows = end.rows + writer->table.rows + writer->sample_rows,
                                  .file_bytes = end.file_bytes,
                                  .misfits = writer->table.misfits};
}

// Compresses what is buffered, and returns its size.
static size_t measure(mocra_parquet *writer) {
    buffer pages = {0}, metadata = {0};
    if (writer->table.is_decided) {
        encode_group(writer, &pages, &metadata);
    } else {
        size_t bound = ZSTD_compressBound(writer->sample.length);
        size_t length = ZSTD_compress(buffer_reserve(&pages, bound), bound, writer->sample.data,
                                      writer->sample.length, 1);
        pages.length = ZSTD_isError(length) ? bound : length;
    }
    size_t size = pages.length;
    buffer_free(&pages);
    buffer_free(&metadata);
    return size;
}

uint64_t mocra_parquet_estimate(mocra_parquet *writer) {
    group_mark end = groups_end(&writer->groups);
    uint64_t buffered = writer->table.bytes + writer->sample.length;
    if (buffered == 0) return end.file_bytes + end.metadata_bytes;
    // Measuring after each doubling costs at most twice the encoding of one row group.
    if (buffered >= 2 * writer->measured_bytes) {
        writer->measured_compressed = measure(writer);
        writer->measured_bytes = buffered;
    }
    return end.file_bytes + end.metadata_bytes +
           buffered * writer->measured_compressed / writer->measured_bytes;
}

mocra_parquet_bytes mocra_parquet_schema(mocra_parquet *writer) {
    writer->result.length = 0;
    if (writer->table.is_decided) mocra_parquet_put_schema(&writer->table, &writer->result);
    return (mocra_parquet_bytes){writer->result.data, writer->result.length};
}

mocra_parquet_bytes mocra_parquet_first_misfit(const mocra_parquet *writer) {
    if (writer->table.misfits == 0) return (mocra_parquet_bytes){0};
    const buffer *name = &writer->table.columns[writer->table.first_misfit].name;
    return (mocra_parquet_bytes){name->data, name->length};
}
