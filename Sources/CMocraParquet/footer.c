#include "footer.h"

#include "chunk.h"

// Readers parse this, and the version is that of the layout. chunk_reader.c reads no other.
static const char created_by[] = "mocra-parquet version 1.0.0";
static const char schema_key[] = "mocra.schema";
static const char declared_schema_key[] = "mocra.declared_schema";

enum { OPTIONAL = 1, REPEATED = 2 };
enum { CONVERTED_UTF8 = 0, CONVERTED_LIST = 3, CONVERTED_TIMESTAMP_MICROS = 10, CONVERTED_JSON = 19 };
enum { LOGICAL_STRING = 1, LOGICAL_LIST = 3, LOGICAL_TIMESTAMP = 8, LOGICAL_JSON = 12 };
enum { UNIT_MICROS = 2 };

// Old readers know only the converted type.
static void put_annotations(thrift_struct *element, int converted, int logical) {
    thrift_i32(element, 6, (uint64_t)converted);
    thrift_struct choice = thrift_begin(element, 10);
    thrift_struct type = thrift_begin(&choice, logical);
    if (logical == LOGICAL_TIMESTAMP) {
        bool is_adjusted_to_utc = true;
        thrift_bool(&type, 1, is_adjusted_to_utc);
        thrift_struct unit = thrift_begin(&type, 2);
        thrift_empty(&unit, UNIT_MICROS);
        thrift_end(&unit);
    }
    thrift_end(&type);
    thrift_end(&choice);
}

static void put_list_group(buffer *out, int repetition, slice name) {
    thrift_struct element = {out, 0};
    thrift_i32(&element, 3, (uint64_t)repetition);
    thrift_binary(&element, 4, name);
    thrift_i32(&element, 5, 1);
    if (repetition == OPTIONAL) put_annotations(&element, CONVERTED_LIST, LOGICAL_LIST);
    thrift_end(&element);
}

static void put_column(buffer *out, const column *column) {
    if (column->is_list) {
        put_list_group(out, OPTIONAL, buffer_slice(&column->name));
        put_list_group(out, REPEATED, slice_of_text("list"));
    }
    thrift_struct element = {out, 0};
    thrift_i32(&element, 1, column_physical_type(column));
    thrift_i32(&element, 3, OPTIONAL);
    thrift_binary(&element, 4, column->is_list ? slice_of_text("element") : buffer_slice(&column->name));
    if (column->type == TYPE_STRING) put_annotations(&element, CONVERTED_UTF8, LOGICAL_STRING);
    if (column->type == TYPE_JSON) put_annotations(&element, CONVERTED_JSON, LOGICAL_JSON);
    if (column->type == TYPE_TIME) put_annotations(&element, CONVERTED_TIMESTAMP_MICROS, LOGICAL_TIMESTAMP);
    thrift_end(&element);
}

static void put_columns(thrift_struct *file, const table *table) {
    size_t elements = 1;
    for (size_t index = 0; index < table->column_count; index++)
        elements += table->columns[index].is_list ? 3 : 1;
    thrift_list(file, 2, THRIFT_STRUCT, elements);
    thrift_struct root = {file->out, 0};
    thrift_binary(&root, 4, slice_of_text("schema"));
    thrift_i32(&root, 5, table->column_count);
    thrift_end(&root);
    for (size_t index = 0; index < table->column_count; index++)
        put_column(file->out, &table->columns[index]);
}

static void put_pair(buffer *out, const char *key, const buffer *value) {
    thrift_struct pair = {out, 0};
    thrift_binary(&pair, 1, slice_of_text(key));
    thrift_binary(&pair, 2, buffer_slice(value));
    thrift_end(&pair);
}

void mocra_parquet_put_footer(const table *table, const group_list *groups, buffer *out) {
    thrift_struct file = {out, 0};
    thrift_i32(&file, 1, 1);
    put_columns(&file, table);
    thrift_i64(&file, 3, groups_end(groups).rows);
    thrift_list(&file, 4, THRIFT_STRUCT, groups_count(groups));
    buffer_put(out, groups->metadata.data, groups->metadata.length);

    buffer schema = {0};
    mocra_parquet_put_schema(table, &schema);
    bool is_provisional = table->declared_schema.length > 0;
    thrift_list(&file, 5, THRIFT_STRUCT, 1 + is_provisional);
    put_pair(out, schema_key, &schema);
    if (is_provisional) put_pair(out, declared_schema_key, &table->declared_schema);
    buffer_free(&schema);

    thrift_binary(&file, 6, slice_of_text(created_by));
    // Readers ignore the bounds of a column that declares no sort order.
    thrift_list(&file, 7, THRIFT_STRUCT, table->column_count);
    for (size_t index = 0; index < table->column_count; index++) {
        thrift_struct order = {out, 0};
        thrift_empty(&order, 1);
        thrift_end(&order);
    }
    thrift_end(&file);
}

static bool read_groups(group_list *groups, slice list) {
    reader input = {list, false};
    int type;
    for (uint64_t count = mocra_thrift_read_list(&input, &type); count > 0; count--) {
        slice before = input.rest;
        thrift_fields group = mocra_thrift_read_struct(&input);
        uint64_t rows = thrift_number_at(&group, 3), bytes = thrift_number_at(&group, 6);
        if (input.failed || rows == 0 || rows > UINT32_MAX || bytes > UINT32_MAX ||
            thrift_number_at(&group, 5) != groups_end(groups).file_bytes)
            return false;
        buffer_put(&groups->metadata, before.data, before.length - input.rest.length);
        groups_add(groups, rows, bytes);
    }
    return !input.failed;
}

bool mocra_parquet_read_footer(table *table, group_list *groups, slice footer) {
    reader input = {footer, false};
    thrift_fields file = mocra_thrift_read_struct(&input);
    if (input.failed || !slice_equals(thrift_binary_at(&file, 6), slice_of_text(created_by))) return false;
    reader pairs = {file.values[5], false};
    int type;
    uint64_t pair_count = mocra_thrift_read_list(&pairs, &type);
    thrift_fields pair = mocra_thrift_read_struct(&pairs);
    if (pair_count > 1) {
        thrift_fields second = mocra_thrift_read_struct(&pairs);
        slice declared = thrift_binary_at(&second, 2);
        if (slice_equals(thrift_binary_at(&second, 1), slice_of_text(declared_schema_key)))
            buffer_put(&table->declared_schema, declared.data, declared.length);
    }
    return slice_equals(thrift_binary_at(&pair, 1), slice_of_text(schema_key)) &&
           mocra_parquet_parse_schema(table, thrift_binary_at(&pair, 2)) &&
           read_groups(groups, file.values[4]) && groups_end(groups).rows == thrift_number_at(&file, 3) &&
           (table->is_decided || (groups_count(groups) == 0 && table->declared_schema.length == 0));
}
