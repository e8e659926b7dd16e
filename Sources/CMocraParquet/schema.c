// The columns of a table, and their description as JSON.
#include "scalars.h"
#include "table.h"

static const char *const type_names[] = {"string", "int", "float", "bool", "time", "json"};
static const char *const rest_names[] = {"infer", "other", "drop"};
static const char list_prefix[] = "list:";
static const char other_name[] = "_other";

static uint32_t *find_slot(const table *table, slice name) {
    for (size_t index = slice_hash(name);; index++) {
        uint32_t *slot = &table->slots[index & (table->slot_count - 1)];
        if (*slot == 0 || slice_equals(buffer_slice(&table->columns[*slot - 1].name), name)) return slot;
    }
}

column *mocra_parquet_find_column(const table *table, slice name) {
    uint32_t slot = table->slot_count == 0 ? 0 : *find_slot(table, name);
    return slot == 0 ? NULL : &table->columns[slot - 1];
}

static column *append_column(table *table, slice name, value_type type) {
    if (table->column_count == table->slot_count / 2) {
        table->slot_count = table->slot_count == 0 ? 32 : 2 * table->slot_count;
        table->columns = allocated(realloc(table->columns, table->slot_count / 2 * sizeof(column)));
        free(table->slots);
        table->slots = allocated(calloc(table->slot_count, sizeof(uint32_t)));
        for (uint32_t index = 0; index < table->column_count; index++)
            *find_slot(table, buffer_slice(&table->columns[index].name)) = index + 1;
    }
    column *added = &table->columns[table->column_count++];
    *added = (column){.type = type};
    buffer_put(&added->name, name.data, name.length);
    return added;
}

column *mocra_parquet_add_column(table *table, slice name) {
    if (name.length == 0 || memchr(name.data, 0, name.length) != NULL ||
        slice_equals(name, slice_of_text(other_name)) || mocra_parquet_find_column(table, name) != NULL)
        return NULL;
    column *added = append_column(table, name, TYPE_UNDECIDED);
    *find_slot(table, name) = (uint32_t)table->column_count;
    return added;
}

void mocra_parquet_close_schema(table *table) {
    append_column(table, slice_of_text(other_name), TYPE_JSON);
    if (table->rest == REST_INFER) table->rest = REST_OTHER;
    table->is_decided = true;
}

static int index_of(slice name, const char *const *names, int count) {
    while (--count >= 0 && !slice_equals(name, slice_of_text(names[count]))) continue;
    return count;
}

static bool parse_type(column *column, slice name) {
    size_t prefix = strlen(list_prefix);
    column->is_list = name.length > prefix && memcmp(name.data, list_prefix, prefix) == 0;
    if (column->is_list) name = (slice){name.data + prefix, name.length - prefix};
    int type = index_of(name, type_names, column->is_list ? TYPE_JSON : TYPE_UNDECIDED);
    if (type >= 0) column->type = (value_type)type;
    return type >= 0;
}

static bool parse_members(table *table, const mocra_json_tree *tree) {
    const mocra_json_node *nodes = tree->nodes;
    if (nodes[0].kind != MOCRA_JSON_OBJECT) return false;
    uint32_t fields = mocra_json_member(tree, 0, (const uint8_t *)"fields", 6);
    int rest =
        index_of(node_text(tree, mocra_json_member(tree, 0, (const uint8_t *)"rest", 4)), rest_names, 3);
    if (fields == 0 || nodes[fields].kind != MOCRA_JSON_OBJECT || rest < 0) return false;
    table->rest = (rest_policy)rest;
    bool is_complete = table->rest != REST_INFER;
    for (uint32_t name = fields + 1; name < nodes[fields].next; name = nodes[name + 1].next) {
        column *added = mocra_parquet_add_column(table, mocra_parquet_member_name(table, tree, name));
        if (added == NULL) continue;
        if (nodes[name + 1].kind == MOCRA_JSON_NULL) {
            is_complete = false;
        } else if (!parse_type(added, node_text(tree, name + 1))) {
            return false;
        }
    }
    if (is_complete) mocra_parquet_close_schema(table);
    return true;
}

bool mocra_parquet_parse_schema(table *table, slice json) {
    mocra_json_tree tree;
    if (!mocra_parquet_parse_line(table, &json, &tree)) return false;
    bool is_valid = parse_members(table, &tree);
    mocra_json_tree_free(&tree);
    return is_valid;
}

void mocra_parquet_put_schema(const table *table, buffer *out) {
    buffer_put_text(out, "{\"fields\":{");
    for (size_t index = 0; index < table->column_count - table->is_decided; index++) {
        const column *column = &table->columns[index];
        if (index > 0) buffer_put_byte(out, ',');
        mocra_parquet_put_quoted(out, buffer_slice(&column->name));
        if (column->type == TYPE_UNDECIDED) {
            buffer_put_text(out, ":null");
            continue;
        }
        buffer_put_text(out, ":\"");
        if (column->is_list) buffer_put_text(out, list_prefix);
        buffer_put_text(out, type_names[column->type]);
        buffer_put_byte(out, '"');
    }
    buffer_put_text(out, "},\"rest\":\"");
    buffer_put_text(out, rest_names[table->rest]);
    buffer_put_text(out, "\"}");
}

void mocra_parquet_free_table(table *table) {
    for (size_t index = 0; index < table->column_count; index++) {
        buffer_free(&table->columns[index].name);
        buffer_free(&table->columns[index].levels);
        buffer_free(&table->columns[index].values);
    }
    free(table->columns);
    free(table->slots);
    buffer_free(&table->declared_schema);
    buffer_free(&table->repaired_line);
    buffer_free(&table->decoded_name);
}
