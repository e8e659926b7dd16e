#include "runs.h"

// Values are packed in groups of this many.
enum { GROUP = 8 };

// Shorter runs are packed: they would break the byte patterns that zstd finds.
enum { RUN_MIN = 32 };

static void put_packed(buffer *out, const uint32_t *values, size_t count, unsigned width) {
    if (count == 0) return;
    size_t groups = (count + GROUP - 1) / GROUP;
    buffer_put_varint(out, groups << 1 | 1);
    uint8_t *at = buffer_reserve(out, groups * width);
    uint64_t bits = 0;
    unsigned filled = 0;
    for (size_t index = 0; index < groups * GROUP; index++) {
        if (index < count) bits |= (uint64_t)values[index] << filled;
        for (filled += width; filled >= 8; filled -= 8, bits >>= 8) *at++ = (uint8_t)bits;
    }
    out->length += groups * width;
}

void mocra_parquet_put_runs(buffer *out, const uint32_t *values, size_t count, unsigned width) {
    size_t written = 0, at = 0;
    while (at < count) {
        size_t end = at + 1;
        while (end < count && values[end] == values[at]) end++;
        if (end - at < RUN_MIN) {
            at += GROUP;
            continue;
        }
        put_packed(out, values + written, at - written, width);
        buffer_put_varint(out, (end - at) << 1);
        buffer_put(out, &values[at], (width + 7) / 8);
        written = at = end;
    }
    put_packed(out, values + written, count - written, width);
}

void mocra_parquet_read_runs(reader *input, uint32_t *values, size_t count, unsigned width) {
    uint64_t mask = (1ULL << width) - 1;
    size_t at = 0;
    while (at < count && !input->failed) {
        uint64_t header = reader_varint(input), length = (uint32_t)(header >> 1);
        if ((header & 1) == 0) {
            uint32_t value = (uint32_t)(reader_number(input, (width + 7) / 8) & mask);
            for (; length > 0 && at < count; length--) values[at++] = value;
            continue;
        }
        slice packed = reader_take(input, length * width);
        uint64_t bits = 0;
        unsigned filled = 0;
        for (size_t index = 0; index < packed.length; index++) {
            bits |= (uint64_t)packed.data[index] << filled;
            for (filled += 8; filled >= width; filled -= width, bits >>= width)
                if (at < count) values[at++] = (uint32_t)(bits & mask);
        }
    }
}
