#include "thrift.h"

enum { DEPTH_MAX = 12 };

static thrift_fields read_struct(reader *input, int depth);

static void skip_value(reader *input, int type, int depth) {
    if (depth > DEPTH_MAX) {
        input->failed = true;
    } else if (type == THRIFT_I32 || type == THRIFT_I64) {
        reader_varint(input);
    } else if (type == THRIFT_BINARY) {
        reader_take(input, reader_varint(input));
    } else if (type == THRIFT_STRUCT) {
        read_struct(input, depth + 1);
    } else if (type == THRIFT_LIST) {
        uint64_t count = mocra_thrift_read_list(input, &type);
        for (; count > 0 && !input->failed; count--) skip_value(input, type, depth + 1);
    } else {
        input->failed = true;
    }
}

static thrift_fields read_struct(reader *input, int depth) {
    thrift_fields fields = {0};
    for (int id = 0, header; (header = (int)reader_number(input, 1)) != 0;) {
        int type = header & 15;
        id += header >> 4;
        input->failed |= header >> 4 == 0 || id >= THRIFT_FIELDS;
        slice before = input->rest;
        if (type != THRIFT_TRUE && type != THRIFT_FALSE) skip_value(input, type, depth);
        if (!input->failed) fields.values[id] = (slice){before.data, before.length - input->rest.length};
    }
    return fields;
}

thrift_fields mocra_thrift_read_struct(reader *input) {
    return read_struct(input, 0);
}

uint64_t mocra_thrift_read_list(reader *input, int *type) {
    uint64_t header = reader_number(input, 1);
    *type = header & 15;
    return header >> 4 < 15 ? header >> 4 : reader_varint(input);
}
