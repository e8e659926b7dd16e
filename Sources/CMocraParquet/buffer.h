// Growable byte buffers, and bounded readers of bytes. Numbers are stored in the host's byte order.
#ifndef MOCRA_BUFFER_H
#define MOCRA_BUFFER_H

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "Parquet's plain encoding is little-endian");

typedef struct slice {
    const uint8_t *data;
    size_t length;
} slice;

typedef struct buffer {
    uint8_t *data;
    size_t length;
    size_t capacity;
} buffer;

// After a read past the end, `failed` stays set and every read returns zero or no bytes.
typedef struct reader {
    slice rest;
    bool failed;
} reader;

static inline void *allocated(void *memory) {
    if (memory == NULL) abort();
    return memory;
}

static inline slice slice_of_text(const char *text) {
    return (slice){(const uint8_t *)text, strlen(text)};
}

static inline bool slice_equals(slice left, slice right) {
    return left.length == right.length &&
           (left.length == 0 || memcmp(left.data, right.data, left.length) == 0);
}

static inline uint32_t slice_hash(slice bytes) {
    uint64_t hash = bytes.length, word;
    size_t at = 0;
    for (; bytes.length - at >= 8; at += 8) {
        memcpy(&word, bytes.data + at, 8);
        hash = (hash ^ word) * 0x9e3779b97f4a7c15u;
        hash ^= hash >> 32;
    }
    for (word = 0; at < bytes.length; at++) word = word << 8 | bytes.data[at];
    return (uint32_t)((hash ^ word) * 0x9e3779b97f4a7c15u >> 32);
}

static inline slice buffer_slice(const buffer *buffer) {
    return (slice){buffer->data, buffer->length};
}

// Makes room for `count` more bytes, and returns where they start. The length does not change.
static inline uint8_t *buffer_reserve(buffer *buffer, size_t count) {
    if (buffer->capacity - buffer->length <= count) {
        size_t needed = buffer->length + count + 16;
        buffer->capacity = needed > 2 * buffer->capacity ? needed : 2 * buffer->capacity;
        buffer->data = allocated(realloc(buffer->data, buffer->capacity));
    }
    return buffer->data + buffer->length;
}

static inline void buffer_put(buffer *buffer, const void *data, size_t length) {
    uint8_t *end = buffer_reserve(buffer, length);
    if (length > 0) memcpy(end, data, length);
    buffer->length += length;
}

static inline void buffer_put_byte(buffer *buffer, uint8_t byte) {
    buffer_put(buffer, &byte, 1);
}

static inline void buffer_put_text(buffer *buffer, const char *text) {
    buffer_put(buffer, text, strlen(text));
}

static inline void buffer_put_varint(buffer *buffer, uint64_t value) {
    for (; value >= 0x80; value >>= 7) buffer_put_byte(buffer, (uint8_t)(value | 0x80));
    buffer_put_byte(buffer, (uint8_t)value);
}

// Starts bytes that follow their 4-byte length. Pass the result to `buffer_end_sized`.
static inline size_t buffer_begin_sized(buffer *buffer) {
    buffer_reserve(buffer, 4);
    return buffer->length += 4;
}

static inline void buffer_end_sized(buffer *buffer, size_t start) {
    uint32_t length = (uint32_t)(buffer->length - start);
    memcpy(buffer->data + start - 4, &length, 4);
}

static inline void buffer_free(buffer *buffer) {
    free(buffer->data);
    memset(buffer, 0, sizeof(*buffer));
}

static inline slice reader_take(reader *reader, uint64_t count) {
    reader->failed |= count > reader->rest.length;
    if (reader->failed || count == 0) return (slice){reader->rest.data, 0};
    slice taken = {reader->rest.data, count};
    reader->rest = (slice){taken.data + count, reader->rest.length - count};
    return taken;
}

// Reads an unsigned number of up to 8 bytes.
static inline uint64_t reader_number(reader *reader, size_t width) {
    uint64_t value = 0;
    slice bytes = reader_take(reader, width);
    if (bytes.length > 0) memcpy(&value, bytes.data, width);
    return value;
}

static inline slice reader_sized(reader *reader) {
    return reader_take(reader, reader_number(reader, 4));
}

static inline uint64_t reader_varint(reader *reader) {
    uint64_t value = 0;
    for (int shift = 0; shift < 64; shift += 7) {
        uint64_t byte = reader_number(reader, 1);
        value |= (byte & 0x7f) << shift;
        if (byte < 0x80) return value;
    }
    reader->failed = true;
    return 0;
}

#endif
