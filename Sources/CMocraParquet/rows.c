// Splits JSON objects into the levels and values of a table's columns.
#include <errno.h>

#include "scalars.h"
#include "table.h"

bool mocra_parquet_parse_line(table *table, slice *line, mocra_json_tree *tree) {
    *line = mocra_parquet_repair_utf8(*line, &table->repaired_line);
    mocra_json_fault fault;
    int result = mocra_json_tree_init(tree, line->data, line->length, &fault);
    if (result == -ENOMEM) abort();
    return result == 0;
}

slice mocra_parquet_member_name(table *table, const mocra_json_tree *tree, uint32_t node) {
    if (!tree->nodes[node].has_escapes) return node_text(tree, node);
    table->decoded_name.length = 0;
    mocra_parquet_put_unescaped(&table->decoded_name, node_text(tree, node));
    return buffer_slice(&table->decoded_name);
}

static void put_node(buffer *out, const mocra_json_tree *tree, uint32_t node) {
    slice text = node_text(tree, node);
    if (tree->nodes[node].kind == MOCRA_JSON_STRING) text = (slice){text.data - 1, text.length + 2};
    mocra_parquet_put_json(out, text);
}

// Appends a value that is not null. Returns false, and appends nothing, if it does not fit.
static bool put_value(column *column, const mocra_json_tree *tree, uint32_t node) {
    uint8_t kind = tree->nodes[node].kind;
    slice text = node_text(tree, node);
    buffer *out = &column->values;
    union {
        int64_t integer;
        double number;
    } value;
    if (column->type == TYPE_BOOL) {
        if (kind != MOCRA_JSON_TRUE && kind != MOCRA_JSON_FALSE) return false;
        buffer_put_byte(out, kind == MOCRA_JSON_TRUE);
    } else if (column_width(column) > 0) {
        if (kind != (column->type == TYPE_TIME ? MOCRA_JSON_STRING : MOCRA_JSON_NUMBER)) return false;
        bool fits = column->type == TYPE_INT     ? mocra_parquet_parse_int(text, &value.integer)
                    : column->type == TYPE_FLOAT ? mocra_parquet_parse_float(text, &value.number)
                                                 : mocra_parquet_parse_time(text, &value.integer);
        if (!fits) return false;
        buffer_put(out, &value, 8);
    } else {
        if (column->type == TYPE_STRING && kind != MOCRA_JSON_STRING) return false;
        size_t start = buffer_begin_sized(out);
        if (column->type == TYPE_JSON) {
            put_node(out, tree, node);
        } else if (tree->nodes[node].has_escapes) {
            mocra_parquet_put_unescaped(out, text);
        } else {
            buffer_put(out, text.data, text.length);
        }
        buffer_end_sized(out, start);
    }
    return true;
}

static bool put_list(column *column, const mocra_json_tree *tree, uint32_t node) {
    const mocra_json_node *nodes = tree->nodes;
    if (nodes[node].kind != MOCRA_JSON_ARRAY) return false;
    if (nodes[node].count == 0) buffer_put_byte(&column->levels, LEVEL_EMPTY_LIST);
    size_t levels = column->levels.length, values = column->values.length;
    for (uint32_t element = node + 1; element < nodes[node].next; element = nodes[element].next) {
        bool is_null = nodes[element].kind == MOCRA_JSON_NULL;
        if (!is_null && !put_value(column, tree, element)) {
            column->levels.length = levels;
            column->values.length = values;
            return false;
        }
        uint8_t level = is_null ? LEVEL_NULL_ELEMENT : column_value_level(column);
        buffer_put_byte(&column->levels, element > node + 1 ? level | LEVEL_REPEATED : level);
    }
    return true;
}

static bool put_cell(column *column, const mocra_json_tree *tree, uint32_t node) {
    bool is_null = tree->nodes[node].kind == MOCRA_JSON_NULL;
    if (column->is_list && !is_null) return put_list(column, tree, node);
    if (!is_null && !put_value(column, tree, node)) return false;
    buffer_put_byte(&column->levels, !is_null);
    return true;
}

// Appends the members to their columns, or else to `other`, each after a comma.
static void put_members(table *table, const mocra_json_tree *tree, column *other) {
    // Items of one kind have their fields in the same order.
    column *expected = table->columns;
    for (uint32_t node = 1; node < tree->count; node = tree->nodes[node + 1].next) {
        slice name = mocra_parquet_member_name(table, tree, node);
        bool is_expected = expected != other && slice_equals(buffer_slice(&expected->name), name);
        column *column = is_expected ? expected : mocra_parquet_find_column(table, name);
        if (column != NULL) {
            expected = column + 1;
            if (!column->is_filled && put_cell(column, tree, node + 1)) {
                column->is_filled = true;
                continue;
            }
            if (table->misfits++ == 0) table->first_misfit = (size_t)(column - table->columns);
        } else if (table->rest == REST_DROP) {
            continue;
        }
        buffer_put_byte(&other->values, ',');
        put_node(&other->values, tree, node);
        buffer_put_byte(&other->values, ':');
        put_node(&other->values, tree, node + 1);
    }
}

void mocra_parquet_add_row(table *table, slice line) {
    column *other = &table->columns[table->column_count - 1];
    size_t start = buffer_begin_sized(&other->values);
    mocra_json_tree tree;
    bool is_json = mocra_parquet_parse_line(table, &line, &tree);
    if (is_json && tree.nodes[0].kind == MOCRA_JSON_OBJECT) {
        put_members(table, &tree, other);
    } else {
        buffer_put_text(&other->values, ",\"_item\":");
        (is_json ? mocra_parquet_put_json : mocra_parquet_put_quoted)(&other->values, line);
    }
    if (is_json) mocra_json_tree_free(&tree);
    if (other->values.length > start) {
        other->values.data[start] = '{';
        buffer_put_byte(&other->values, '}');
        buffer_end_sized(&other->values, start);
        buffer_put_byte(&other->levels, 1);
        other->is_filled = true;
    } else {
        other->values.length -= 4;
    }
    table->rows++;
    table->bytes = 0;
    for (column *column = table->columns; column <= other; column++) {
        if (!column->is_filled) buffer_put_byte(&column->levels, 0);
        column->is_filled = false;
        table->bytes += column->levels.length + column->values.length;
    }
}

void mocra_parquet_keep_rows(table *table, uint64_t rows) {
    table->rows = rows;
    table->bytes = 0;
    for (size_t index = 0; index < table->column_count; index++) {
        column *column = &table->columns[index];
        size_t levels = 0, values = 0;
        for (uint64_t started = 0; levels < column->levels.length; levels++) {
            uint8_t level = column->levels.data[levels];
            if (level < LEVEL_REPEATED && started++ == rows) break;
            if ((level & LEVEL_DEFINITION) == column_value_level(column))
                values += column_value_size(column, column->values.data + values);
        }
        column->levels.length = levels;
        column->values.length = values;
        table->bytes += levels + values;
    }
}
