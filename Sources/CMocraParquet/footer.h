// A file's metadata: the FileMetaData struct of parquet.thrift.
#ifndef MOCRA_FOOTER_H
#define MOCRA_FOOTER_H

#include "table.h"

// "PAR1" starts and ends a file.
enum { MAGIC_BYTES = 4 };

// The point in a file after some of its row groups.
typedef struct group_mark {
    uint64_t rows, file_bytes;
    size_t metadata_bytes;
} group_mark;

// The row groups that are in a file. They follow each other without gaps.
typedef struct group_list {
    // Their RowGroup structs.
    buffer metadata;
    // The group_mark after each.
    buffer marks;
} group_list;

static inline size_t groups_count(const group_list *groups) {
    return groups->marks.length / sizeof(group_mark);
}

// The point after the first `count` row groups.
static inline group_mark groups_mark(const group_list *groups, size_t count) {
    if (count == 0) return (group_mark){.file_bytes = MAGIC_BYTES};
    return ((const group_mark *)(const void *)groups->marks.data)[count - 1];
}

static inline group_mark groups_end(const group_list *groups) {
    return groups_mark(groups, groups_count(groups));
}

// Records a row group whose struct has been appended to `metadata`.
static inline void groups_add(group_list *groups, uint64_t rows, uint64_t bytes) {
    group_mark end = groups_end(groups);
    group_mark mark = {end.rows + rows, end.file_bytes + bytes, groups->metadata.length};
    buffer_put(&groups->marks, &mark, sizeof(mark));
}

// While the schema is undecided, the result is valid only for `mocra_parquet_read_footer`.
void mocra_parquet_put_footer(const table *table, const group_list *groups, buffer *out);

// Fills an empty table and list. Returns false if the footer is damaged, or another program wrote it.
bool mocra_parquet_read_footer(table *table, group_list *groups, slice footer);

#endif
