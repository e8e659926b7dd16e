// Growable bytes, and views of bytes, for the writers.
#ifndef MOCRA_WRITE_BUFFER_H
#define MOCRA_WRITE_BUFFER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

typedef struct write_span {
    const uint8_t *data;
    size_t length;
} write_span;

// When memory runs out, appending does nothing and sets `*failed`, which all buffers of a writer share.
typedef struct write_buffer {
    uint8_t *data;
    size_t length;
    size_t capacity;
    bool *failed;
} write_buffer;

bool mocra_write_grow(write_buffer *buffer, size_t more);

// Appends text with each run of white space as one space, and without control characters. No space is written
// at either end: `*gap` carries it to the next call, and an empty buffer drops it.
void mocra_write_collapse(write_buffer *buffer, write_span text, bool *gap);

// The text without the white space and control characters at its start.
write_span mocra_write_trim_blanks(write_span text);

// The same, with the usual case inline.
static inline write_span mocra_write_trim_start(write_span text) {
    return text.length > 0 && text.data[0] > ' ' && text.data[0] < 0x7f ? text
                                                                        : mocra_write_trim_blanks(text);
}

// Reads the character at the start of a non-empty span, and returns its length; 0 if it is not valid UTF-8.
size_t mocra_write_character(write_span text, uint32_t *code);

// Replaces each byte that is not valid UTF-8 with U+FFFD.
void mocra_write_repair(write_buffer *buffer);

static inline bool reserve(write_buffer *buffer, size_t more) {
    return buffer->capacity - buffer->length > more || mocra_write_grow(buffer, more);
}

static inline void put_bytes(write_buffer *buffer, const void *data, size_t length) {
    if (length == 0 || !reserve(buffer, length)) return;
    memcpy(buffer->data + buffer->length, data, length);
    buffer->length += length;
}

static inline void put_span(write_buffer *buffer, write_span span) {
    put_bytes(buffer, span.data, span.length);
}

static inline void put_string(write_buffer *buffer, const char *string) {
    put_bytes(buffer, string, strlen(string));
}

static inline void put_byte(write_buffer *buffer, uint8_t byte) {
    if (reserve(buffer, 1)) buffer->data[buffer->length++] = byte;
}

static inline void put_repeated(write_buffer *buffer, uint8_t byte, size_t count) {
    if (!reserve(buffer, count)) return;
    buffer->data[buffer->length] = byte;
    if (count > 1) memset(buffer->data + buffer->length, byte, count);
    buffer->length += count;
}

// 0 if the buffer is empty.
static inline uint8_t last_byte(const write_buffer *buffer) {
    return buffer->length > 0 ? buffer->data[buffer->length - 1] : 0;
}

static inline write_span span_of(const write_buffer *buffer) {
    return (write_span){buffer->data, buffer->length};
}

static inline write_span span_from(write_span span, size_t start) {
    return start == 0 ? span : (write_span){span.data + start, span.length - start};
}

static inline bool is_digit(uint8_t byte) {
    return byte >= '0' && byte <= '9';
}

static inline bool is_letter(uint8_t byte) {
    return (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
}

static inline uint8_t to_lower(uint8_t byte) {
    return byte >= 'A' && byte <= 'Z' ? byte | 0x20 : byte;
}

static inline write_span span_trim(write_span span) {
    while (span.length > 0 && span.data[0] <= ' ') span = span_from(span, 1);
    while (span.length > 0 && span.data[span.length - 1] <= ' ') span.length--;
    return span;
}

// These three ignore ASCII case. `word` is in lower case.
static inline bool span_starts(write_span span, const char *word) {
    size_t length = strlen(word);
    if (span.length < length) return false;
    for (size_t at = 0; at < length; at++)
        if (to_lower(span.data[at]) != (uint8_t)word[at]) return false;
    return true;
}

static inline bool span_is(write_span span, const char *word) {
    return span.length == strlen(word) && span_starts(span, word);
}

static inline bool span_has(write_span span, const char *word) {
    for (size_t at = 0; at < span.length; at++)
        if (span_starts(span_from(span, at), word)) return true;
    return false;
}

// Takes the next word from a list separated by white space. Empty at the end.
static inline write_span span_next_word(write_span *list) {
    while (list->length > 0 && list->data[0] <= ' ') *list = span_from(*list, 1);
    write_span word = {list->data, 0};
    while (word.length < list->length && list->data[word.length] > ' ') word.length++;
    *list = span_from(*list, word.length);
    return word;
}

#endif
