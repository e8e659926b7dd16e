// The byte-level work on WARC records: their digests, and their gzip members (RFC 1952).
#ifndef MOCRA_WARC_H
#define MOCRA_WARC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { MOCRA_WARC_DIGEST_BYTES = 20, MOCRA_WARC_SPLICE_EXTRA_BYTES = 16 };

// A record's block, which is `head` and then `body`.
typedef struct mocra_warc_block {
    const uint8_t *head;
    size_t head_length;
    const uint8_t *body;
    size_t body_length;
} mocra_warc_block;

// Writes two SHA-1 digests for each block: its own, and then that of its body alone. Some processors hash
// several blocks at once, and do best if the longest come first. False if OpenSSL fails.
bool mocra_warc_digest_blocks(const mocra_warc_block *blocks, size_t count, uint8_t *digests);

// Writes one gzip member of `heads`, `body` and CRLF CRLF, by copying the deflate stream of `member`. The
// caller must have decoded `body` from `member`. `out` needs heads_length + member_length +
// MOCRA_WARC_SPLICE_EXTRA_BYTES.
//
// Returns the length. Returns 0 if `heads` has 64 KiB or more, or unless `member` is exactly one complete
// member that zlib accepts, with the length and checksum of `body`.
size_t mocra_warc_splice(const uint8_t *heads, size_t heads_length, const uint8_t *body, size_t body_length,
                         const uint8_t *member, size_t member_length, uint8_t *out);

// The offset of the first gzip signature from `at` on, or `length`.
size_t mocra_warc_find_member(const uint8_t *data, size_t at, size_t length);

// Decompresses in one pass. False unless `member` is exactly one valid member, which fills `out`.
bool mocra_warc_inflate(const uint8_t *member, size_t member_length, uint8_t *out, size_t out_length);

#endif
