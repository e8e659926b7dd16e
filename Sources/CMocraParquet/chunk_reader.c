// Loads a row group that chunk_writer.c wrote, so that it can be shortened or extended.
#include "chunk.h"
#include "runs.h"

typedef struct decoder {
    reader pages;
    // How many more bytes of levels and values the row group may have.
    size_t budget;
    ZSTD_DCtx *zstd;
    buffer page, dictionary, numbers;
    // A slice for each entry of the dictionary.
    buffer entries;
} decoder;

static bool spend(decoder *decoder, uint64_t bytes) {
    if (bytes > decoder->budget) return false;
    decoder->budget -= bytes;
    return true;
}

static bool decompress(decoder *decoder, const thrift_fields *header, buffer *out) {
    slice compressed = reader_take(&decoder->pages, thrift_number_at(header, 3));
    uint64_t length = thrift_number_at(header, 2);
    if (decoder->pages.failed || length > INT32_MAX || length > decoder->budget + 4096 ||
        ZSTD_getFrameContentSize(compressed.data, compressed.length) != length)
        return false;
    out->length = 0;
    uint8_t *target = buffer_reserve(out, length);
    out->length = length;
    return ZSTD_decompressDCtx(decoder->zstd, target, length, compressed.data, compressed.length) == length;
}

// Returns a plain value with its length, if it has one.
static slice read_plain(reader *input, const column *column) {
    if (column_width(column) > 0) return reader_take(input, column_width(column));
    const uint8_t *start = input->rest.data;
    size_t length = reader_sized(input).length;
    return (slice){start, input->failed ? 0 : 4 + length};
}

static bool read_dictionary(decoder *decoder, const column *column) {
    reader input = {buffer_slice(&decoder->dictionary), column->type == TYPE_BOOL};
    decoder->entries.length = 0;
    while (input.rest.length > 0 && !input.failed) {
        slice entry = read_plain(&input, column);
        buffer_put(&decoder->entries, &entry, sizeof(entry));
    }
    return !input.failed;
}

// Appends a page's levels to the column.
static bool read_levels(decoder *decoder, reader *page, column *column, size_t count) {
    uint32_t *numbers = scratch_numbers(&decoder->numbers, count);
    uint8_t *levels = memset(buffer_reserve(&column->levels, count), 0, count);
    for (int shift = column->is_list ? 2 : 0; shift >= 0; shift -= 2) {
        reader runs = {reader_sized(page), false};
        mocra_parquet_read_runs(&runs, numbers, count, column->is_list && shift == 0 ? 2 : 1);
        if (runs.failed) return false;
        for (size_t at = 0; at < count; at++) levels[at] |= (uint8_t)(numbers[at] << shift);
    }
    column->levels.length += count;
    return levels[0] < LEVEL_REPEATED;
}

static bool read_indexed(decoder *decoder, reader *page, column *column, size_t count) {
    unsigned width = (unsigned)reader_number(page, 1);
    if (width < 1 || width > 32) return false;
    uint32_t *indexes = scratch_numbers(&decoder->numbers, count);
    mocra_parquet_read_runs(page, indexes, count, width);
    const slice *entries = (const void *)decoder->entries.data;
    for (size_t at = 0; at < count && !page->failed; at++) {
        if (indexes[at] >= decoder->entries.length / sizeof(slice)) return false;
        slice value = entries[indexes[at]];
        if (!spend(decoder, value.length)) return false;
        buffer_put(&column->values, value.data, value.length);
    }
    return !page->failed;
}

static bool read_values(decoder *decoder, reader *page, column *column, size_t count) {
    size_t start = column->values.length;
    slice bits = reader_take(page, column->type == TYPE_BOOL ? (count + 7) / 8 : 0);
    for (size_t at = 0; at < count && !page->failed; at++) {
        if (column->type == TYPE_BOOL) {
            buffer_put_byte(&column->values, bits.data[at / 8] >> at % 8 & 1);
        } else {
            slice value = read_plain(page, column);
            buffer_put(&column->values, value.data, value.length);
        }
    }
    return !page->failed && spend(decoder, column->values.length - start);
}

// Adds the page's rows to `rows`.
static bool read_data_page(decoder *decoder, const thrift_fields *header, column *column, uint64_t *rows) {
    reader encoded = {header->values[5], false};
    thrift_fields details = mocra_thrift_read_struct(&encoded);
    uint64_t count = thrift_number_at(&details, 1);
    if (count == 0 || !decompress(decoder, header, &decoder->page) || !spend(decoder, count)) return false;
    reader page = {buffer_slice(&decoder->page), false};
    if (!read_levels(decoder, &page, column, count)) return false;
    size_t values = 0;
    for (size_t at = column->levels.length - count; at < column->levels.length; at++) {
        *rows += column->levels.data[at] < LEVEL_REPEATED;
        values += (column->levels.data[at] & LEVEL_DEFINITION) == column_value_level(column);
    }
    bool is_indexed = thrift_number_at(&details, 2) == ENCODING_RLE_DICTIONARY;
    return (is_indexed ? read_indexed : read_values)(decoder, &page, column, values);
}

static bool read_chunk(decoder *decoder, column *column, uint64_t rows) {
    uint64_t found = 0;
    decoder->entries.length = 0;
    while (found < rows) {
        thrift_fields header = mocra_thrift_read_struct(&decoder->pages);
        bool is_valid =
            thrift_number_at(&header, 1) == PAGE_DICTIONARY
                ? decompress(decoder, &header, &decoder->dictionary) && read_dictionary(decoder, column)
                : read_data_page(decoder, &header, column, &found);
        if (!is_valid) return false;
    }
    return found == rows;
}

bool mocra_parquet_read_group(table *table, slice pages, uint64_t rows, size_t bytes_max) {
    decoder decoder = {.pages = {pages, false}, .budget = bytes_max, .zstd = allocated(ZSTD_createDCtx())};
    bool is_valid = true;
    for (size_t index = 0; index < table->column_count && is_valid; index++)
        is_valid = read_chunk(&decoder, &table->columns[index], rows);
    table->rows = rows;
    table->bytes = bytes_max - decoder.budget;
    ZSTD_freeDCtx(decoder.zstd);
    buffer_free(&decoder.page);
    buffer_free(&decoder.dictionary);
    buffer_free(&decoder.numbers);
    buffer_free(&decoder.entries);
    return is_valid && decoder.pages.rest.length == 0;
}
