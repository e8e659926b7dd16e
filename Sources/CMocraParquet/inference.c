// Gives each column the type that fits most of its sampled values.
#include "scalars.h"
#include "table.h"

// Fields beyond these limits stay in `_other`. They occur when items use data as keys.
enum { COLUMNS_MAX = 1000, NAME_BYTES_MAX = 255 };

// Beside the types, a tally counts nulls, and integers that a double cannot hold.
enum { KIND_NULL = TYPE_UNDECIDED, KIND_WIDE_INT, KIND_COUNT };

typedef struct tally {
    // By type. An object, or a list that holds an object or a list, counts as JSON.
    size_t values[KIND_COUNT], elements[KIND_COUNT];
    size_t lists, empty_lists;
} tally;

static int kind_of(const mocra_json_tree *tree, uint32_t node) {
    int64_t integer;
    double number;
    slice text = node_text(tree, node);
    switch (tree->nodes[node].kind) {
    case MOCRA_JSON_NULL:
        return KIND_NULL;
    case MOCRA_JSON_FALSE:
    case MOCRA_JSON_TRUE:
        return TYPE_BOOL;
    case MOCRA_JSON_NUMBER:
        if (mocra_parquet_parse_int(text, &integer))
            return mocra_parquet_parse_float(text, &number) ? TYPE_INT : KIND_WIDE_INT;
        return mocra_parquet_parse_float(text, &number) ? TYPE_FLOAT : TYPE_JSON;
    case MOCRA_JSON_STRING:
        return mocra_parquet_parse_time(text, &integer) ? TYPE_TIME : TYPE_STRING;
    default:
        return TYPE_JSON;
    }
}

static void count_value(tally *tally, const mocra_json_tree *tree, uint32_t node) {
    const mocra_json_node *list = &tree->nodes[node];
    bool is_flat = list->kind == MOCRA_JSON_ARRAY;
    for (uint32_t element = node + 1; is_flat && element < list->next; element++)
        is_flat =
            tree->nodes[element].kind != MOCRA_JSON_ARRAY && tree->nodes[element].kind != MOCRA_JSON_OBJECT;
    if (!is_flat) {
        tally->values[kind_of(tree, node)]++;
        return;
    }
    ++*(list->count == 0 ? &tally->empty_lists : &tally->lists);
    for (uint32_t element = node + 1; element < list->next; element++)
        tally->elements[kind_of(tree, element)]++;
}

// Returns the type that holds the most values, and leaves those numbers in `counts`.
static value_type best_type(size_t *counts) {
    counts[TYPE_FLOAT] += counts[TYPE_INT];
    counts[TYPE_INT] += counts[KIND_WIDE_INT];
    if (counts[TYPE_STRING] > 0) counts[TYPE_STRING] += counts[TYPE_TIME];
    value_type best = TYPE_STRING;
    for (value_type type = TYPE_INT; type < TYPE_UNDECIDED; type++)
        if (counts[type] > counts[best]) best = type;
    return best;
}

static void decide_type(column *column, tally *tally) {
    // If objects and nested lists outnumber plain lists, count the empty lists as JSON too.
    if (tally->values[TYPE_JSON] > tally->lists) {
        tally->values[TYPE_JSON] += tally->empty_lists;
    } else {
        tally->lists += tally->empty_lists;
    }
    column->type = best_type(tally->values);
    if (tally->lists <= tally->values[column->type]) return;
    column->type = best_type(tally->elements);
    column->is_list = column->type != TYPE_JSON;
}

static void count_members(table *table, const mocra_json_tree *tree, tally *tallies) {
    for (uint32_t node = 1; node < tree->count; node = tree->nodes[node + 1].next) {
        slice name = mocra_parquet_member_name(table, tree, node);
        column *column = mocra_parquet_find_column(table, name);
        bool may_add = table->column_count < COLUMNS_MAX && name.length <= NAME_BYTES_MAX;
        if (column == NULL && table->rest == REST_INFER && may_add)
            column = mocra_parquet_add_column(table, name);
        if (column != NULL && column->type == TYPE_UNDECIDED)
            count_value(&tallies[column - table->columns], tree, node + 1);
    }
}

bool mocra_parquet_infer_schema(table *table, slice lines) {
    bool has_only_objects = true;
    tally *tallies = allocated(calloc(table->column_count + COLUMNS_MAX, sizeof(tally)));
    while (lines.length > 0) {
        slice line = take_line(&lines);
        mocra_json_tree tree;
        bool is_json = mocra_parquet_parse_line(table, &line, &tree);
        if (is_json && tree.nodes[0].kind == MOCRA_JSON_OBJECT) {
            count_members(table, &tree, tallies);
        } else {
            has_only_objects = false;
        }
        if (is_json) mocra_json_tree_free(&tree);
    }
    for (size_t index = 0; index < table->column_count; index++)
        if (table->columns[index].type == TYPE_UNDECIDED)
            decide_type(&table->columns[index], &tallies[index]);
    free(tallies);
    mocra_parquet_close_schema(table);
    return has_only_objects;
}

bool mocra_parquet_reopen_schema(table *decided) {
    table open = {0};
    if (!mocra_parquet_parse_schema(&open, buffer_slice(&decided->declared_schema)) || open.is_decided) {
        mocra_parquet_free_table(&open);
        return false;
    }
    for (size_t index = 0; index + 1 < decided->column_count; index++) {
        const column *earlier = &decided->columns[index];
        // The rows no longer name a field that has only nulls.
        column *column = mocra_parquet_find_column(&open, buffer_slice(&earlier->name));
        if (column == NULL) column = mocra_parquet_add_column(&open, buffer_slice(&earlier->name));
        // Times have lost their offsets, so they cannot become the original strings again.
        if (column != NULL && earlier->type == TYPE_TIME) {
            column->type = TYPE_TIME;
            column->is_list = earlier->is_list;
        }
    }
    mocra_parquet_free_table(decided);
    *decided = open;
    return true;
}
