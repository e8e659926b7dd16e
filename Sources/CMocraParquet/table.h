// A schema, and the rows of one row group in memory.
#ifndef MOCRA_TABLE_H
#define MOCRA_TABLE_H

#include "buffer.h"
#include "mocra_json.h"

typedef enum value_type {
    TYPE_STRING,
    TYPE_INT,
    TYPE_FLOAT,
    TYPE_BOOL,
    TYPE_TIME,
    TYPE_JSON,
    TYPE_UNDECIDED,
} value_type;

typedef enum rest_policy { REST_INFER, REST_OTHER, REST_DROP } rest_policy;

// A level holds the definition level, and above it the repetition level. 0 is null in every column.
enum {
    LEVEL_EMPTY_LIST = 1,
    LEVEL_NULL_ELEMENT = 2,
    LEVEL_DEFINITION = 3,
    LEVEL_REPEATED = 4,
};

typedef struct column {
    buffer name;
    value_type type;
    bool is_list;
    // One byte for each row, and for each further element of a list.
    buffer levels;
    // In the PLAIN encoding, except that a Boolean takes a byte.
    buffer values;
    // Whether the row that is being added has a level here.
    bool is_filled;
} column;

typedef struct table {
    // Once the schema is decided, the last one is `_other`.
    column *columns;
    size_t column_count;
    // A hash table of names. Each slot has a column's index plus one, or 0.
    uint32_t *slots;
    size_t slot_count;
    rest_policy rest;
    bool is_decided;
    // The schema before inference, if the sample was incomplete. More rows may then change the types.
    buffer declared_schema;
    uint64_t rows;
    // The size of all levels and values.
    size_t bytes;
    uint64_t misfits;
    size_t first_misfit;
    buffer repaired_line, decoded_name;
} table;

// The definition level of a value that is not null.
static inline uint8_t column_value_level(const column *column) {
    return column->is_list ? 3 : 1;
}

// The size of a value, or 0 if each value starts with its length.
static inline size_t column_width(const column *column) {
    return column->type == TYPE_BOOL ? 1 : column->type == TYPE_STRING || column->type == TYPE_JSON ? 0 : 8;
}

// The size of a buffered value, including its length.
static inline size_t column_value_size(const column *column, const uint8_t *value) {
    if (column_width(column) > 0) return column_width(column);
    uint32_t length;
    memcpy(&length, value, 4);
    return 4 + (size_t)length;
}

static inline slice node_text(const mocra_json_tree *tree, uint32_t node) {
    return (slice){tree->data + tree->nodes[node].start, tree->nodes[node].end - tree->nodes[node].start};
}

// Removes the first line, with its line feed, and returns it without. `lines` must not be empty.
static inline slice take_line(slice *lines) {
    const uint8_t *end = memchr(lines->data, '\n', lines->length);
    slice line = {lines->data, end == NULL ? lines->length : (size_t)(end - lines->data)};
    size_t taken = line.length + (end != NULL);
    *lines = (slice){line.data + taken, lines->length - taken};
    return line;
}

// schema.c

bool mocra_parquet_parse_schema(table *table, slice json);
void mocra_parquet_put_schema(const table *table, buffer *out);
void mocra_parquet_free_table(table *table);

// Returns the column of a field, or NULL. `_other` belongs to no field.
column *mocra_parquet_find_column(const table *table, slice name);

// Returns NULL for a name that readers cannot use, or that is taken. Pointers to columns become invalid.
column *mocra_parquet_add_column(table *table, slice name);

// Adds `_other`. Every column must have a type.
void mocra_parquet_close_schema(table *table);

// inference.c

// Decides the schema from JSON Lines. Returns whether they are all objects.
bool mocra_parquet_infer_schema(table *table, slice lines);

// Undoes the inference of a table that has a `declared_schema`, and drops its rows. Returns false, and
// changes nothing, if that schema is damaged.
bool mocra_parquet_reopen_schema(table *table);

// lines.c

// Appends the rows as JSON Lines that give the same rows again.
void mocra_parquet_put_lines(const table *table, buffer *out);

// rows.c

// Repairs a line's UTF-8 and parses it. Returns false, and no tree to free, if it is not valid JSON.
bool mocra_parquet_parse_line(table *table, slice *line, mocra_json_tree *tree);

// Returns a member's name, which is valid until the next call.
slice mocra_parquet_member_name(table *table, const mocra_json_tree *tree, uint32_t node);

void mocra_parquet_add_row(table *table, slice line);

// Drops all but the first rows.
void mocra_parquet_keep_rows(table *table, uint64_t rows);

#endif
