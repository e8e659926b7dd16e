#include "chunk.h"
#include "runs.h"

enum { CODEC_ZSTD = 6, ZSTD_LEVEL = 3 };

// A column with more distinct values gets no dictionary.
enum { ENTRIES_MAX = 1 << 16 };

// Crafted values could otherwise make the dictionary's hash table quadratic.
enum { PROBES_MAX = 128 };

// The part of a column that one page holds.
typedef struct page_range {
    size_t first_level, level_count;
    size_t first_value, value_count;
    size_t first_byte, byte_count;
} page_range;

static ZSTD_CCtx *new_compressor(void) {
    ZSTD_CCtx *zstd = allocated(ZSTD_createCCtx());
    ZSTD_CCtx_setParameter(zstd, ZSTD_c_compressionLevel, ZSTD_LEVEL);
    ZSTD_CCtx_setParameter(zstd, ZSTD_c_checksumFlag, 1);
    return zstd;
}

chunk_encoder mocra_parquet_new_encoder(size_t page_bytes, mocra_parquet_runner runner) {
    return (chunk_encoder){.page_bytes = page_bytes, .runner = runner, .zstd = new_compressor()};
}

void mocra_parquet_free_encoder(chunk_encoder *encoder) {
    ZSTD_freeCCtx(encoder->zstd);
    for (size_t index = 0; index < PENDING_PAGES_MAX; index++) {
        buffer_free(&encoder->pending[index].body);
        buffer_free(&encoder->pending[index].compressed);
    }
    buffer *buffers[] = {&encoder->page,    &encoder->dictionary, &encoder->levels,
                         &encoder->indexes, &encoder->slots,      &encoder->offsets};
    for (size_t index = 0; index < sizeof(buffers) / sizeof(*buffers); index++) buffer_free(buffers[index]);
}

// Fills the dictionary and an index for each value. Returns the number of entries, or 0 if too few values
// repeat for a dictionary to pay.
static size_t build_dictionary(chunk_encoder *encoder, const column *column, size_t count) {
    size_t most = count / 2 < ENTRIES_MAX ? count / 2 : ENTRIES_MAX, entries = 0, slot_count = 16;
    if (column->type == TYPE_BOOL || most == 0) return 0;
    while (slot_count < 4 * most) slot_count *= 2;
    uint32_t *slots = memset(scratch_numbers(&encoder->slots, slot_count), 0, slot_count * sizeof(uint32_t));
    uint32_t *indexes = scratch_numbers(&encoder->indexes, count);
    uint32_t *offsets = scratch_numbers(&encoder->offsets, most + 1);
    buffer *dictionary = &encoder->dictionary;
    dictionary->length = offsets[0] = 0;
    const uint8_t *at = column->values.data;
    for (size_t index = 0; index < count; index++) {
        slice value = {at, column_value_size(column, at)};
        at += value.length;
        uint32_t *slot;
        for (size_t hash = slice_hash(value), probe = 0;; probe++) {
            slot = &slots[(hash + probe) & (slot_count - 1)];
            if (*slot == 0) break;
            slice entry = {dictionary->data + offsets[*slot - 1], offsets[*slot] - offsets[*slot - 1]};
            if (slice_equals(entry, value)) break;
            if (probe == PROBES_MAX) return 0;
        }
        if (*slot == 0) {
            if (entries == most || dictionary->length + value.length > 2 * encoder->page_bytes) return 0;
            buffer_put(dictionary, value.data, value.length);
            *slot = (uint32_t)++entries;
            offsets[entries] = (uint32_t)dictionary->length;
        }
        indexes[index] = *slot - 1;
    }
    return entries;
}

static void compress_page(ZSTD_CCtx *zstd, pending_page *page) {
    size_t bound = ZSTD_compressBound(page->body.length);
    page->compressed.length = 0;
    uint8_t *target = buffer_reserve(&page->compressed, bound);
    page->compressed.length = ZSTD_compress2(zstd, target, bound, page->body.data, page->body.length);
    // The output has enough space, so zstd can only have run out of memory.
    if (ZSTD_isError(page->compressed.length)) abort();
}

static void compress_job(void *pages, size_t index) {
    ZSTD_CCtx *zstd = new_compressor();
    compress_page(zstd, (pending_page *)pages + index);
    ZSTD_freeCCtx(zstd);
}

static void write_page(chunk_encoder *encoder, const pending_page *page, buffer *out) {
    size_t start = out->length;
    thrift_struct header = {out, 0};
    thrift_i32(&header, 1, (uint64_t)page->type);
    thrift_i32(&header, 2, page->body.length);
    thrift_i32(&header, 3, page->compressed.length);
    thrift_struct details = thrift_begin(&header, page->type == PAGE_DATA ? 5 : 7);
    thrift_i32(&details, 1, page->count);
    thrift_i32(&details, 2, (uint64_t)page->encoding);
    if (page->type == PAGE_DATA) {
        thrift_i32(&details, 3, ENCODING_RLE);
        thrift_i32(&details, 4, ENCODING_RLE);
    }
    thrift_end(&details);
    thrift_end(&header);
    encoder->plain_bytes += out->length - start + page->body.length;
    buffer_put(out, page->compressed.data, page->compressed.length);
}

static void write_pending_pages(chunk_encoder *encoder, buffer *out) {
    size_t count = encoder->pending_count;
    if (encoder->runner != NULL && count > 1)
        encoder->runner(count, compress_job, encoder->pending);
    else
        for (size_t index = 0; index < count; index++) compress_page(encoder->zstd, &encoder->pending[index]);
    for (size_t index = 0; index < count; index++) write_page(encoder, &encoder->pending[index], out);
    encoder->pending_count = 0;
}

// Queues `encoder->page`, which gets the buffer of an earlier page in exchange.
static void put_page(chunk_encoder *encoder, int type, size_t count, int encoding, buffer *out) {
    pending_page *page = &encoder->pending[encoder->pending_count++];
    buffer used = page->body;
    page->body = encoder->page;
    page->count = count;
    page->type = type;
    page->encoding = encoding;
    encoder->page = used;
    encoder->page.length = 0;
    if (encoder->pending_count == PENDING_PAGES_MAX) write_pending_pages(encoder, out);
}

// Returns the range after `previous`. With a dictionary, a value counts as the 4 bytes of its index.
static page_range next_range(const column *column, page_range previous, size_t bytes, bool has_dictionary) {
    page_range range = {.first_level = previous.first_level + previous.level_count,
                        .first_value = previous.first_value + previous.value_count,
                        .first_byte = previous.first_byte + previous.byte_count};
    for (size_t at = range.first_level; at < column->levels.length; at++, range.level_count++) {
        uint8_t level = column->levels.data[at];
        if (level < LEVEL_REPEATED && range.byte_count + range.level_count >= bytes) break;
        if ((level & LEVEL_DEFINITION) != column_value_level(column)) continue;
        range.value_count++;
        range.byte_count +=
            has_dictionary
                ? 4
                : column_value_size(column, column->values.data + range.first_byte + range.byte_count);
    }
    return range;
}

static void put_levels(chunk_encoder *encoder, slice levels, unsigned shift, unsigned width) {
    uint32_t *numbers = scratch_numbers(&encoder->levels, levels.length);
    for (size_t at = 0; at < levels.length; at++) numbers[at] = levels.data[at] >> shift & 3;
    size_t start = buffer_begin_sized(&encoder->page);
    mocra_parquet_put_runs(&encoder->page, numbers, levels.length, width);
    buffer_end_sized(&encoder->page, start);
}

static void put_booleans(buffer *page, const uint8_t *values, size_t count) {
    uint8_t *bits = memset(buffer_reserve(page, (count + 7) / 8), 0, (count + 7) / 8);
    for (size_t index = 0; index < count; index++) bits[index / 8] |= (uint8_t)(values[index] << index % 8);
    page->length += (count + 7) / 8;
}

// Indexes of more than 4 bits take whole bytes, which zstd compresses better than packed ones.
static unsigned index_width(size_t entries) {
    return entries <= 2 ? 1 : entries <= 4 ? 2 : entries <= 16 ? 4 : entries <= 256 ? 8 : 16;
}

static void put_data_page(chunk_encoder *encoder, const column *column, page_range range, size_t entries,
                          buffer *out) {
    buffer *page = &encoder->page;
    slice levels = {column->levels.data + range.first_level, range.level_count};
    if (column->is_list) put_levels(encoder, levels, 2, 1);
    put_levels(encoder, levels, 0, column->is_list ? 2 : 1);
    if (entries > 0) {
        const uint32_t *indexes = scratch_numbers(&encoder->indexes, 0) + range.first_value;
        buffer_put_byte(page, (uint8_t)index_width(entries));
        mocra_parquet_put_runs(page, indexes, range.value_count, index_width(entries));
    } else if (range.value_count > 0 && column->type == TYPE_BOOL) {
        put_booleans(page, column->values.data + range.first_byte, range.value_count);
    } else if (range.value_count > 0) {
        buffer_put(page, column->values.data + range.first_byte, range.byte_count);
    }
    int encoding = entries > 0 ? ENCODING_RLE_DICTIONARY : ENCODING_PLAIN;
    put_page(encoder, PAGE_DATA, range.level_count, encoding, out);
}

// Writes the fields of a ColumnMetaData struct up to the number of values.
static void put_description(thrift_struct *details, const column *column, bool has_dictionary) {
    thrift_i32(details, 1, column_physical_type(column));
    thrift_list(details, 2, THRIFT_I32, has_dictionary ? 3 : 2);
    thrift_put_number(details->out, ENCODING_PLAIN);
    thrift_put_number(details->out, ENCODING_RLE);
    if (has_dictionary) thrift_put_number(details->out, ENCODING_RLE_DICTIONARY);
    thrift_list(details, 3, THRIFT_BINARY, column->is_list ? 3 : 1);
    thrift_put_bytes(details->out, buffer_slice(&column->name));
    if (column->is_list) {
        thrift_put_bytes(details->out, slice_of_text("list"));
        thrift_put_bytes(details->out, slice_of_text("element"));
    }
    thrift_i32(details, 4, CODEC_ZSTD);
    thrift_i64(details, 5, column->levels.length);
}

void mocra_parquet_put_chunk(chunk_encoder *encoder, const column *column, uint64_t offset, buffer *out,
                             buffer *metadata) {
    size_t count = 0, start = out->length;
    uint64_t plain_start = encoder->plain_bytes;
    for (size_t at = 0; at < column->levels.length; at++)
        count += (column->levels.data[at] & LEVEL_DEFINITION) == column_value_level(column);
    size_t entries = build_dictionary(encoder, column, count);
    slice values = buffer_slice(entries > 0 ? &encoder->dictionary : &column->values);
    if (entries > 0) {
        buffer_put(&encoder->page, values.data, values.length);
        put_page(encoder, PAGE_DICTIONARY, entries, ENCODING_PLAIN, out);
        write_pending_pages(encoder, out);
    }
    uint64_t data_offset = offset + (out->length - start);
    for (page_range range = {0}; range.first_level + range.level_count < column->levels.length;) {
        range = next_range(column, range, encoder->page_bytes, entries > 0);
        put_data_page(encoder, column, range, entries, out);
    }
    write_pending_pages(encoder, out);
    thrift_struct chunk = {metadata, 0};
    thrift_i64(&chunk, 2, 0);
    thrift_struct details = thrift_begin(&chunk, 3);
    put_description(&details, column, entries > 0);
    thrift_i64(&details, 6, encoder->plain_bytes - plain_start);
    thrift_i64(&details, 7, out->length - start);
    thrift_i64(&details, 9, data_offset);
    if (entries > 0) thrift_i64(&details, 11, offset);
    thrift_struct statistics = thrift_begin(&details, 12);
    mocra_parquet_put_statistics(&statistics, column, values, column->levels.length - count);
    thrift_end(&statistics);
    thrift_end(&details);
    thrift_end(&chunk);
}
