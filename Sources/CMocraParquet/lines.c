// Turns a table's rows back into JSON Lines, so that their types can be inferred again.
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "scalars.h"
#include "table.h"

// The next level and value of a column.
typedef struct cursor {
    size_t level, value;
} cursor;

// Writes the fewest digits that give the same number, in a form that is not an integer.
static void put_float(buffer *out, double number) {
    char text[48];
    for (int digits = 15; digits <= 17; digits++) {
        snprintf(text, sizeof(text), "%.*g", digits, number);
        // The program's locale may use a decimal comma.
        char *comma = strchr(text, ',');
        if (comma != NULL) *comma = '.';
        double parsed;
        if (mocra_parquet_parse_float(slice_of_text(text), &parsed) && parsed == number) break;
    }
    buffer_put_text(out, text);
    if (strpbrk(text, ".e") == NULL) buffer_put_text(out, ".0");
}

static void put_time(buffer *out, int64_t microseconds) {
    int fraction = (int)((microseconds % 1000000 + 1000000) % 1000000);
    time_t seconds = microseconds / 1000000 - (microseconds % 1000000 < 0);
    struct tm parts = {0};
    gmtime_r(&seconds, &parts);
    char text[96];
    snprintf(text, sizeof(text), "\"%04d-%02d-%02dT%02d:%02d:%02d.%06dZ\"", parts.tm_year + 1900,
             parts.tm_mon + 1, parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec, fraction);
    buffer_put_text(out, text);
}

// Returns the next value, without its length.
static slice take_value(const column *column, cursor *cursor) {
    const uint8_t *value = column->values.data + cursor->value;
    size_t size = column_value_size(column, value), skipped = column_width(column) > 0 ? 0 : 4;
    cursor->value += size;
    return (slice){value + skipped, size - skipped};
}

static void put_value(buffer *out, const column *column, cursor *cursor) {
    slice value = take_value(column, cursor);
    union {
        int64_t integer;
        double number;
    } fixed = {0};
    if (column_width(column) == sizeof(fixed)) memcpy(&fixed, value.data, sizeof(fixed));
    if (column->type == TYPE_STRING) {
        mocra_parquet_put_quoted(out, value);
    } else if (column->type == TYPE_INT) {
        char text[24];
        snprintf(text, sizeof(text), "%" PRId64, fixed.integer);
        buffer_put_text(out, text);
    } else if (column->type == TYPE_FLOAT) {
        put_float(out, fixed.number);
    } else if (column->type == TYPE_BOOL) {
        buffer_put_text(out, value.data[0] ? "true" : "false");
    } else if (column->type == TYPE_TIME) {
        put_time(out, fixed.integer);
    } else {
        buffer_put(out, value.data, value.length);
    }
}

// `level` is the row's first one, which has been taken.
static void put_list(buffer *out, const column *column, cursor *cursor, uint8_t level) {
    buffer_put_byte(out, '[');
    while (true) {
        if ((level & LEVEL_DEFINITION) == column_value_level(column)) put_value(out, column, cursor);
        if ((level & LEVEL_DEFINITION) == LEVEL_NULL_ELEMENT) buffer_put_text(out, "null");
        if (cursor->level == column->levels.length || column->levels.data[cursor->level] < LEVEL_REPEATED)
            break;
        level = column->levels.data[cursor->level++];
        buffer_put_byte(out, ',');
    }
    buffer_put_byte(out, ']');
}

static void put_line(buffer *out, const table *table, cursor *cursors) {
    buffer_put_byte(out, '{');
    size_t start = out->length;
    for (size_t index = 0; index < table->column_count; index++) {
        const column *column = &table->columns[index];
        cursor *cursor = &cursors[index];
        uint8_t level = column->levels.data[cursor->level++];
        if (level == 0) continue;
        if (out->length > start) buffer_put_byte(out, ',');
        if (index + 1 == table->column_count) {
            // The members of `_other` become fields again.
            slice object = take_value(column, cursor);
            if (object.length > 2) buffer_put(out, object.data + 1, object.length - 2);
            break;
        }
        mocra_parquet_put_quoted(out, buffer_slice(&column->name));
        buffer_put_byte(out, ':');
        if (column->is_list) {
            put_list(out, column, cursor, level);
        } else {
            put_value(out, column, cursor);
        }
    }
    buffer_put_text(out, "}\n");
}

void mocra_parquet_put_lines(const table *table, buffer *out) {
    cursor *cursors = allocated(calloc(table->column_count, sizeof(cursor)));
    for (uint64_t row = 0; row < table->rows; row++) put_line(out, table, cursors);
    free(cursors);
}
