// The part of Thrift's compact protocol that Parquet's metadata needs.
#ifndef MOCRA_THRIFT_H
#define MOCRA_THRIFT_H

#include "buffer.h"

enum {
    THRIFT_TRUE = 1,
    THRIFT_FALSE = 2,
    THRIFT_I32 = 5,
    THRIFT_I64 = 6,
    THRIFT_BINARY = 8,
    THRIFT_LIST = 9,
    THRIFT_STRUCT = 12,
};

// A struct that is being written. Field ids must ascend, in steps of at most 15.
typedef struct thrift_struct {
    buffer *out;
    int last_id;
} thrift_struct;

static inline void thrift_put_field(thrift_struct *parent, int id, int type) {
    buffer_put_byte(parent->out, (uint8_t)((id - parent->last_id) << 4 | type));
    parent->last_id = id;
}

// No number in the metadata is negative, so the zigzag encoding is a shift.
static inline void thrift_put_number(buffer *out, uint64_t value) {
    buffer_put_varint(out, value << 1);
}

static inline void thrift_put_bytes(buffer *out, slice bytes) {
    buffer_put_varint(out, bytes.length);
    buffer_put(out, bytes.data, bytes.length);
}

static inline void thrift_i32(thrift_struct *parent, int id, uint64_t value) {
    thrift_put_field(parent, id, THRIFT_I32);
    thrift_put_number(parent->out, value);
}

static inline void thrift_i64(thrift_struct *parent, int id, uint64_t value) {
    thrift_put_field(parent, id, THRIFT_I64);
    thrift_put_number(parent->out, value);
}

static inline void thrift_bool(thrift_struct *parent, int id, bool value) {
    thrift_put_field(parent, id, value ? THRIFT_TRUE : THRIFT_FALSE);
}

static inline void thrift_binary(thrift_struct *parent, int id, slice bytes) {
    thrift_put_field(parent, id, THRIFT_BINARY);
    thrift_put_bytes(parent->out, bytes);
}

// The caller writes the elements next.
static inline void thrift_list(thrift_struct *parent, int id, int type, size_t count) {
    thrift_put_field(parent, id, THRIFT_LIST);
    buffer_put_byte(parent->out, (uint8_t)((count < 15 ? count : 15) << 4 | (size_t)type));
    if (count >= 15) buffer_put_varint(parent->out, count);
}

static inline thrift_struct thrift_begin(thrift_struct *parent, int id) {
    thrift_put_field(parent, id, THRIFT_STRUCT);
    return (thrift_struct){parent->out, 0};
}

static inline void thrift_end(thrift_struct *finished) {
    buffer_put_byte(finished->out, 0);
}

static inline void thrift_empty(thrift_struct *parent, int id) {
    thrift_struct empty = thrift_begin(parent, id);
    thrift_end(&empty);
}

enum { THRIFT_FIELDS = 16 };

// A struct that has been read. Each field is kept in its encoded form, under its id.
typedef struct thrift_fields {
    slice values[THRIFT_FIELDS];
} thrift_fields;

thrift_fields mocra_thrift_read_struct(reader *input);

// Reads a list's header, and returns its number of elements.
uint64_t mocra_thrift_read_list(reader *input, int *type);

// A missing field gives 0.
static inline uint64_t thrift_number_at(const thrift_fields *fields, int id) {
    reader input = {fields->values[id], false};
    return reader_varint(&input) >> 1;
}

static inline slice thrift_binary_at(const thrift_fields *fields, int id) {
    reader input = {fields->values[id], false};
    return reader_take(&input, reader_varint(&input));
}

#endif
