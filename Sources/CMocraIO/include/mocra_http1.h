// HTTP/1.1 responses (RFC 9110, RFC 9112): a parser without I/O and allocation. Results are offsets into the
// caller's bytes. Knows nothing of sockets, buffers or time.
#ifndef MOCRA_HTTP1_H
#define MOCRA_HTTP1_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "mocra_error.h"

// Headers that a head indexes. Further ones, up to FIELDS_MAX, are parsed again when they are read.
#define MOCRA_HTTP1_HEADERS_MAX 128
#define MOCRA_HTTP1_FIELDS_MAX 4096
#define MOCRA_HTTP1_TRAILER_BYTES_MAX 8192
#define MOCRA_HTTP1_CHUNK_LINE_BYTES_MAX 1024
// The limit on a body's total chunk-line overhead, beyond 32 bytes plus the data size for each chunk.
#define MOCRA_HTTP1_CHUNK_EXCESS_BYTES_MAX 65536

// A piece of the caller's bytes.
typedef struct mocra_span {
    uint32_t offset;
    uint32_t length;
} mocra_span;

typedef struct mocra_header {
    mocra_span name;
    mocra_span value;
} mocra_header;

typedef enum mocra_framing {
    MOCRA_FRAMING_NONE = 0,     // no body: HEAD, 1xx, 204, 304, or length 0
    MOCRA_FRAMING_LENGTH = 1,   // Content-Length
    MOCRA_FRAMING_CHUNKED = 2,  // Transfer-Encoding: chunked
    MOCRA_FRAMING_CLOSE = 3,    // until the connection ends
} mocra_framing;

typedef enum mocra_coding {
    MOCRA_CODING_IDENTITY = 0,
    MOCRA_CODING_GZIP = 1,  // gzip and x-gzip
    MOCRA_CODING_DEFLATE = 2,
    MOCRA_CODING_UNKNOWN = 3,  // an unsupported coding, or too many
    MOCRA_CODING_BROTLI = 4,
    MOCRA_CODING_ZSTD = 5,
} mocra_coding;
#define MOCRA_CODING_COUNT 6

// A chain of codings is packed into one number, with the first one applied in the lowest bits.
#define MOCRA_CODING_BITS 4
#define MOCRA_CODING_MASK 15u
#define MOCRA_CODINGS_MAX 4

// One parsed response head. Spans are offsets from the first byte given to mocra_http1_parse_head.
typedef struct mocra_http1_head {
    uint64_t content_length;  // valid for MOCRA_FRAMING_LENGTH
    uint32_t head_bytes;      // from the first byte to the end of the empty line
    uint32_t unindexed;       // offset of the first header that `headers` lacks, or head_bytes
    uint16_t status;          // 100…999
    uint16_t header_count;
    uint16_t coding;        // mocra_coding, or several in a row, from Content-Encoding
    uint8_t minor_version;  // 0, or 1 for 1.1 and above
    uint8_t framing;        // mocra_framing
    bool keep_alive;        // the connection may be used again once the body is read
    bool folded;            // values may hold line ends (RFC 9112 §5.2) or other control characters
    mocra_span reason;
    mocra_header headers[MOCRA_HTTP1_HEADERS_MAX];
} mocra_http1_head;

// Parses a response head from `data`. `scanned` is how many of these bytes an earlier call has already seen
// without finding the end (0 at first), so that a head that drips in costs linear time. `head_request`: the
// request was HEAD, so no body follows.
// Returns MOCRA_OK with *out filled, MOCRA_MORE when the head is not whole yet (then *out is untouched), or
// NOT_HTTP, HEADER_SYNTAX, HEADER_TOO_MANY, FRAMING_AMBIGUOUS, TRANSFER_ENCODING (*out untouched).
// NOT_HTTP comes as soon as the bytes cannot be a status line, not only once the head is whole.
// The caller bounds the head's size.
int mocra_http1_parse_head(const uint8_t *data, size_t length, size_t scanned, bool head_request,
                           mocra_http1_head *out);

// Adds the codings of one more Content-Encoding line (RFC 9110 §8.4) to `coding`, ignoring elements that name
// no coding. MOCRA_CODING_UNKNOWN if one is unsupported or there are more than MOCRA_CODINGS_MAX.
uint16_t mocra_coding_add(uint16_t coding, const uint8_t *value, size_t length);

// The first header with this case-insensitive name (`name` in lower case). If there is none, the name of the
// result is empty.
mocra_header mocra_http1_find(const mocra_http1_head *head, const uint8_t *data, const char *name,
                              size_t name_length);

// Iterates over all headers in order. *cursor is 0 at first. False at the end.
bool mocra_http1_next(const mocra_http1_head *head, const uint8_t *data, size_t *cursor, mocra_header *out);

// The state of one body.
typedef struct mocra_http1_body {
    uint64_t remaining;     // bytes left of the body (length) or of the chunk (chunked)
    uint32_t line_bytes;    // bytes of the chunk line or trailer section so far
    uint32_t excess_bytes;  // chunk-line overhead so far
    uint8_t framing;
    uint8_t state;
    bool bare_lf;  // a chunk line ended in LF without CR: the connection must not be reused
} mocra_http1_body;

// One step's result: `payload` bytes at `data + offset` belong to the body; `consumed` bytes are done with.
typedef struct mocra_http1_piece {
    size_t offset;
    size_t length;
    size_t consumed;
} mocra_http1_piece;

// Prepares the body that follows `head`.
void mocra_http1_body_init(mocra_http1_body *body, const mocra_http1_head *head);

// Consumes body bytes, and yields at most one piece per call. MOCRA_OK means that the body is complete, and
// bytes after piece.consumed are not part of this response. After MOCRA_MORE, call again with any bytes after
// `consumed`, or with new input. Fails with CHUNK_SYNTAX or TRAILER_TOO_LARGE. An empty body returns MOCRA_OK
// immediately.
int mocra_http1_body_step(mocra_http1_body *body, const uint8_t *data, size_t length,
                          mocra_http1_piece *piece);

// How many of the last bytes consumed belong to the trailer section, its closing empty line included.
uint32_t mocra_http1_body_trailer_bytes(const mocra_http1_body *body);

// The connection ended. MOCRA_OK when that completes the body (close-delimited), else BODY_SHORT.
int mocra_http1_body_eof(const mocra_http1_body *body);

#endif
