// Splices, finds and decompresses gzip members; see mocra_warc.h.
#include <libdeflate.h>
#include <string.h>
#include <zlib.h>

#include "deflate_walk.h"
#include "mocra_warc.h"

// RFC 1952, section 2.3.
enum { SIGNATURE_BYTES = 3, HEADER_BYTES = 10, TRAILER_BYTES = 8 };
enum { FLAG_TEXT = 1, FLAG_EXTRA = 4, FLAG_NAME = 8, FLAG_COMMENT = 16 };

static const uint8_t header[HEADER_BYTES] = {0x1F, 0x8B, 8, 0, 0, 0, 0, 0, 0, 255};
static const uint8_t terminator[] = {'\r', '\n', '\r', '\n'};

static uint32_t get_word(const uint8_t *data) {
    return (uint32_t)data[0] | (uint32_t)data[1] << 8 | (uint32_t)data[2] << 16 | (uint32_t)data[3] << 24;
}

static uint8_t *put_word(uint8_t *out, uint32_t word) {
    for (int shift = 0; shift < 32; shift += 8) *out++ = (uint8_t)(word >> shift);
    return out;
}

// A stored block after its three header bits and their padding (RFC 1951, section 3.2.4).
static uint8_t *put_stored(uint8_t *out, const uint8_t *data, size_t length) {
    return mempcpy(put_word(out, (uint32_t)(length | ~length << 16)), data, length);
}

// Where the deflate stream begins. At least `end` for a header that is invalid or has its own checksum.
static size_t stream_start(const uint8_t *member, size_t end) {
    uint8_t flags = member[SIGNATURE_BYTES];
    if (memcmp(member, header, SIGNATURE_BYTES) != 0) return end;
    if ((flags & ~(FLAG_TEXT | FLAG_EXTRA | FLAG_NAME | FLAG_COMMENT)) != 0) return end;
    size_t at = HEADER_BYTES;
    if (flags & FLAG_EXTRA) at += 2 + (get_word(member + at) & 0xFFFF);
    if ((flags & FLAG_NAME) && at < end) at += strnlen((const char *)member + at, end - at) + 1;
    if ((flags & FLAG_COMMENT) && at < end) at += strnlen((const char *)member + at, end - at) + 1;
    return at;
}

// Copies a stream so that it continues, and adds the header bits of a final stored block.
static uint8_t *put_continued(uint8_t *out, const uint8_t *stream, deflate_layout layout) {
    uint8_t *end = mempcpy(out, stream, layout.end_bit / 8);
    unsigned used_bits = layout.end_bit % 8;
    // The stream's padding bits need not be zero.
    unsigned rest = used_bits == 0 ? 0 : stream[layout.end_bit / 8] & ((1u << used_bits) - 1);
    *end++ = (uint8_t)(rest | 1u << used_bits);
    if (used_bits + 3 > 8) *end++ = 0;
    out[layout.last_block_bit / 8] ^= 1u << layout.last_block_bit % 8;
    return end;
}

size_t mocra_warc_splice(const uint8_t *heads, size_t heads_length, const uint8_t *body, size_t body_length,
                         const uint8_t *member, size_t member_length, uint8_t *out) {
    if (heads_length > UINT16_MAX || member_length < HEADER_BYTES + TRAILER_BYTES) return 0;
    size_t end = member_length - TRAILER_BYTES;
    size_t start = stream_start(member, end);
    if (start >= end || get_word(member + end + 4) != body_length) return 0;
    uint32_t body_crc = libdeflate_crc32(0, body, body_length);
    deflate_layout layout;
    if (get_word(member + end) != body_crc || !mocra_deflate_walk(member + start, end - start, &layout))
        return 0;
    if ((layout.end_bit + 7) / 8 != end - start || layout.content_bytes != body_length) return 0;

    uint8_t *at = mempcpy(out, header, HEADER_BYTES);
    // A stored block ends on a byte boundary, so the stream's own stored blocks stay aligned.
    *at++ = 0;
    at = put_stored(at, heads, heads_length);
    at = put_continued(at, member + start, layout);
    at = put_stored(at, terminator, sizeof(terminator));
    uLong crc = crc32_combine(libdeflate_crc32(0, heads, heads_length), body_crc, (z_off_t)body_length);
    at = put_word(at, libdeflate_crc32((uint32_t)crc, terminator, sizeof(terminator)));
    at = put_word(at, (uint32_t)(heads_length + body_length + sizeof(terminator)));
    return (size_t)(at - out);
}

size_t mocra_warc_find_member(const uint8_t *data, size_t at, size_t length) {
    for (; at + SIGNATURE_BYTES <= length; at++) {
        const uint8_t *found = memchr(data + at, header[0], length - at - (SIGNATURE_BYTES - 1));
        if (found == NULL) break;
        at = (size_t)(found - data);
        if (memcmp(found, header, SIGNATURE_BYTES) == 0) return at;
    }
    return length;
}

bool mocra_warc_inflate(const uint8_t *member, size_t member_length, uint8_t *out, size_t out_length) {
    struct libdeflate_decompressor *decompressor = libdeflate_alloc_decompressor();
    if (decompressor == NULL) return false;
    size_t used = 0;
    enum libdeflate_result result =
        libdeflate_gzip_decompress_ex(decompressor, member, member_length, out, out_length, &used, NULL);
    libdeflate_free_decompressor(decompressor);
    return result == LIBDEFLATE_SUCCESS && used == member_length;
}
