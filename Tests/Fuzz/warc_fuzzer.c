// folder: Outputs/CMocraWARC
// sources: all
// libraries: deflate crypto
// libFuzzer entry for WARC records, with zlib and OpenSSL as references. The input is read as a deflate
// stream and as a gzip member. Only what zlib accepts is spliced, and the result decodes to the record.
#define ZLIB_CONST
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include "deflate_walk.h"
#include "mocra_warc.h"

#define REQUIRE(condition) require((condition), #condition, __LINE__)

enum { INPUT_BYTES_MAX = 8192, CONTENT_BYTES_MAX = 1040 * INPUT_BYTES_MAX, RAW = -15, GZIP = 31 };
enum { BLOCKS_MAX = 12 };

typedef struct inflated {
    bool is_complete;
    size_t used;
    size_t length;
} inflated;

static uint8_t body[CONTENT_BYTES_MAX];
static uint8_t record[CONTENT_BYTES_MAX];

static void require(bool holds, const char *condition, int line) {
    if (!holds) {
        fprintf(stderr, "warc_fuzzer.c:%d: violated: %s\n", line, condition);
        abort();
    }
}

static inflated inflate_all(int format, const uint8_t *data, size_t size, uint8_t *out) {
    z_stream stream = {.next_in = data, .avail_in = size, .next_out = out, .avail_out = CONTENT_BYTES_MAX};
    REQUIRE(inflateInit2(&stream, format) == Z_OK);
    bool is_complete = inflate(&stream, Z_FINISH) == Z_STREAM_END;
    inflated result = {is_complete, stream.total_in, stream.total_out};
    inflateEnd(&stream);
    return result;
}

static void check_splice(const uint8_t *member, size_t size) {
    inflated sent = inflate_all(GZIP, member, size, body);
    const uint8_t *heads = member;
    size_t heads_length = size / 2;
    uint8_t *out = malloc(heads_length + size + MOCRA_WARC_SPLICE_EXTRA_BYTES);
    size_t length = mocra_warc_splice(heads, heads_length, body, sent.length, member, size, out);
    bool has_header_checksum = size > 3 && (member[3] & 2) != 0;
    REQUIRE((length > 0) == (sent.is_complete && sent.used == size && !has_header_checksum));
    if (length > 0) {
        inflated stored = inflate_all(GZIP, out, length, record);
        REQUIRE(stored.is_complete && stored.used == length);
        REQUIRE(stored.length == heads_length + sent.length + 4);
        REQUIRE(memcmp(record, heads, heads_length) == 0);
        REQUIRE(memcmp(record + heads_length, body, sent.length) == 0);
        REQUIRE(memcmp(record + stored.length - 4, "\r\n\r\n", 4) == 0);
        REQUIRE(mocra_warc_inflate(out, length, record, stored.length));
        REQUIRE(!mocra_warc_inflate(out, length, record, stored.length + 1));
    }
    free(out);
}

static void check_stream(const uint8_t *data, size_t size) {
    inflated sent = inflate_all(RAW, data, size, body);
    deflate_layout layout;
    REQUIRE(mocra_deflate_walk(data, size, &layout) == sent.is_complete);
    // Mutations rarely keep a checksum valid, so the stream gets a matching trailer.
    uint8_t *member = calloc(1, sent.used + 18);
    uint32_t trailer[] = {crc32(0, body, sent.length), sent.length};
    memcpy(member, "\x1F\x8B\x08", 3);
    memcpy(mempcpy(member + 10, data, sent.used), trailer, sizeof(trailer));
    check_splice(member, sent.used + 18);
    free(member);
}

// The input's last bytes choose the number of blocks, and where each has its parts.
static void check_digests(const uint8_t *data, size_t size) {
    mocra_warc_block blocks[BLOCKS_MAX];
    uint8_t digests[BLOCKS_MAX][2][SHA_DIGEST_LENGTH], expected[SHA_DIGEST_LENGTH];
    size_t count = data[size - 1] % BLOCKS_MAX + 1;
    for (size_t i = 0; i < count; i++) {
        size_t start = i == 0 ? 0 : data[size - 1 - 2 * i % size] * size / 255;
        size_t head = data[size - 1 - (2 * i + 1) % size] % (size - start + 1);
        blocks[i] = (mocra_warc_block){data + start, head, data + start + head, size - start - head};
    }
    REQUIRE(mocra_warc_digest_blocks(blocks, count, (uint8_t *)digests));
    for (size_t i = 0; i < count; i++) {
        SHA1(blocks[i].head, blocks[i].head_length + blocks[i].body_length, expected);
        REQUIRE(memcmp(digests[i][0], expected, sizeof(expected)) == 0);
        SHA1(blocks[i].body, blocks[i].body_length, expected);
        REQUIRE(memcmp(digests[i][1], expected, sizeof(expected)) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0 || size > INPUT_BYTES_MAX) return 0;
    check_stream(data, size);
    check_splice(data, size);
    check_digests(data, size);
    const uint8_t *signature = memmem(data, size, "\x1F\x8B\x08", 3);
    REQUIRE(mocra_warc_find_member(data, 0, size) == (signature == NULL ? size : (size_t)(signature - data)));
    return 0;
}
