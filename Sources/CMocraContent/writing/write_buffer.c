// See write_buffer.h.
#include "write_buffer.h"

#include <stdlib.h>

bool mocra_write_grow(write_buffer *buffer, size_t more) {
    size_t capacity = buffer->capacity * 2 + 256;
    if (capacity <= buffer->length + more) capacity = buffer->length + more + 256;
    uint8_t *data = *buffer->failed ? NULL : realloc(buffer->data, capacity);
    if (data == NULL) {
        *buffer->failed = true;
        return false;
    }
    buffer->data = data;
    buffer->capacity = capacity;
    return true;
}

size_t mocra_write_character(write_span text, uint32_t *code) {
    static const uint32_t smallest[] = {0, 0, 0x80, 0x800, 0x10000};
    uint8_t first = text.data[0];
    *code = first;
    if (first < 0x80) return 1;
    size_t length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
    if (first < 0xc2 || first > 0xf4 || text.length < length) return 0;
    uint32_t value = first & (0x7fu >> length);
    for (size_t at = 1; at < length; at++) {
        if ((text.data[at] & 0xc0) != 0x80) return 0;
        value = value << 6 | (text.data[at] & 0x3f);
    }
    *code = value;
    return value < smallest[length] || value > 0x10ffff || (value >= 0xd800 && value < 0xe000) ? 0 : length;
}

// The length of the white space or control character at the start; 0 for any other character.
static inline size_t blank_length(const uint8_t *data, size_t length, bool *is_space) {
    uint8_t first = data[0];
    if (first < 0x80) {
        *is_space = first == ' ' || (first >= '\t' && first <= '\r');
        return first <= ' ' || first == 0x7f;
    }
    if (first == 0xc2 && length >= 2) {
        *is_space = data[1] == 0x85 || data[1] == 0xa0;
        // A soft hyphen shows only where a line ends, so it counts as a control character.
        return (data[1] >= 0x80 && data[1] <= 0xa0) || data[1] == 0xad ? 2 : 0;
    }
    if (first < 0xe1 || length < 3) return 0;
    uint32_t bytes = (uint32_t)first << 16 | (uint32_t)data[1] << 8 | data[2];
    *is_space = bytes == 0xe19a80 || (bytes >= 0xe28080 && bytes <= 0xe2808a) || bytes == 0xe280a8 ||
                bytes == 0xe280a9 || bytes == 0xe280af || bytes == 0xe2819f || bytes == 0xe38080;
    // A stray byte order mark counts as a control character.
    return *is_space || bytes == 0xefbbbf ? 3 : 0;
}

write_span mocra_write_trim_blanks(write_span text) {
    bool is_space;
    for (size_t blank; text.length > 0 && (blank = blank_length(text.data, text.length, &is_space)) > 0;)
        text = span_from(text, blank);
    return text;
}

enum { RUN_BYTES = 16 };

// If the next RUN_BYTES + 1 bytes are printable ASCII with single spaces, returns how many can be copied
// unchanged. Otherwise 0.
static inline size_t collapsed_length(const uint8_t *data) {
    typedef int8_t bytes __attribute__((vector_size(RUN_BYTES)));
    bytes own, next;
    memcpy(&own, data, sizeof(own));
    memcpy(&next, data + 1, sizeof(next));
    bytes others = (own < ' ') | (own == 0x7f) | (next < ' ') | (next == 0x7f) | ((own | next) == ' ');
    return __builtin_reduce_or(others) != 0 ? 0 : RUN_BYTES - (data[RUN_BYTES] == ' ');
}

void mocra_write_collapse(write_buffer *buffer, write_span text, bool *gap) {
    if (!reserve(buffer, text.length + 1)) return;
    uint8_t *out = buffer->data;
    size_t written = buffer->length;
    bool has_gap = *gap;
    for (size_t at = 0; at < text.length;) {
        bool is_space;
        size_t blank = blank_length(text.data + at, text.length - at, &is_space);
        if (blank > 0) {
            has_gap |= is_space;
            at += blank;
            continue;
        }
        if (has_gap && written > 0) out[written++] = ' ';
        has_gap = false;
        for (size_t count; text.length - at > RUN_BYTES && (count = collapsed_length(text.data + at)) > 0;
             at += count) {
            memcpy(out + written, text.data + at, RUN_BYTES);
            written += count;
        }
        // Neither printable ASCII nor a continuation byte starts a blank.
        do out[written++] = text.data[at++];
        while (at < text.length && text.data[at] > ' ' && text.data[at] < 0xc0 && text.data[at] != 0x7f);
    }
    buffer->length = written;
    *gap = has_gap;
}

static size_t valid_length(write_span text) {
    size_t at = 0;
    while (at < text.length) {
        uint64_t block = UINT64_MAX;
        if (text.length - at >= sizeof(block)) memcpy(&block, text.data + at, sizeof(block));
        uint32_t code;
        size_t length = (block & 0x8080808080808080u) == 0
                            ? sizeof(block)
                            : mocra_write_character(span_from(text, at), &code);
        if (length == 0) break;
        at += length;
    }
    return at;
}

void mocra_write_repair(write_buffer *buffer) {
    write_span rest = span_of(buffer);
    size_t valid = valid_length(rest);
    if (valid == rest.length) return;
    write_buffer repaired = {.failed = buffer->failed};
    while (valid < rest.length) {
        put_bytes(&repaired, rest.data, valid);
        put_string(&repaired, "\xef\xbf\xbd");
        rest = span_from(rest, valid + 1);
        valid = valid_length(rest);
    }
    put_span(&repaired, rest);
    free(buffer->data);
    *buffer = repaired;
}
