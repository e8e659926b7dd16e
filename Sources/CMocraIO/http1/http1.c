// Response heads and their framing, as in mocra_http1.h. No allocation and no I/O; results are spans in the
// caller's bytes. Knows nothing of sockets, buffers or time.
//
// The parser accepts what browsers accept, as long as the length of the body is unambiguous:
// - A line may end in LF (RFC 9112 §2.2), and white space before a colon (§5.1) is not part of the name.
// - A folded line (§5.2) stays part of its value: the span holds the bytes as received, and `folded` tells
//   the reader to replace each control character by a space.
// - Any other malformed line goes to http1_lenient.c. A NUL is an error.
// - Chunked takes precedence over Content-Length (§6.3). Invalid or conflicting lengths are an error, even
//   where no body follows. An empty length or -1 means that the server does not know it.
// - If a proxy on the way could have framed the response differently, the connection is not reused, so that
//   leftover bytes cannot be read as the next response.
#include "mocra_http1.h"

#include <string.h>

#include "http1_lenient.h"
#include "mocra_http1_scan.h"

enum { STATUS_CODE_OFFSET = sizeof("HTTP/1.1 ") - 1, STATUS_CODE_BYTES = 3 };
_Static_assert(MOCRA_HTTP1_HEADERS_MAX <= UINT16_MAX, "header_count holds the number of headers");

// The largest Content-Length, because callers count bytes in signed integers.
static const uint64_t length_max = INT64_MAX;

// The input of one call. `length` bytes may be read; the head ends at `end`, behind an LF.
typedef struct input {
    const uint8_t *data;
    size_t length;
    size_t end;
    mocra_scan_path path;
} input;

// The framing, connection and coding headers seen so far.
typedef struct facts {
    uint64_t length;
    uint32_t lengths;  // values of Content-Length
    uint16_t coding;
    bool chunked;
    bool length_unknown;  // Content-Length is empty or -1
    bool length_bad;
    bool transfer_bad;
    bool close;
    bool keep_alive;
} facts;

// MARK: bytes and lists

static uint8_t lower(uint8_t byte) {
    return byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte | 0x20) : byte;
}

static bool blank(uint8_t byte) {
    return byte == ' ' || byte == '\t';
}

static bool line_break(uint8_t byte) {
    return byte == '\r' || byte == '\n';
}

static bool equals(const uint8_t *data, mocra_span span, const char *name, size_t name_length) {
    if (span.length != name_length) {
        return false;
    }
    for (size_t i = 0; i < name_length; i++) {
        if (lower(data[span.offset + i]) != (uint8_t)name[i]) {
            return false;
        }
    }
    return true;
}

#define EQUALS(data, span, literal) equals(data, span, literal, sizeof(literal) - 1)

// Takes the next element off a comma-separated list (RFC 9110 §5.6.1), white space around it removed.
// Elements may be empty.
static bool list_next(const uint8_t *data, mocra_span *rest, mocra_span *element) {
    if (rest->length == 0) {
        return false;
    }
    uint32_t from = rest->offset;
    uint32_t end = rest->offset + rest->length;
    uint32_t comma = from;
    while (comma < end && data[comma] != ',') {
        comma++;
    }
    uint32_t to = comma;
    while (from < to && data[from] <= ' ') {
        from++;
    }
    while (to > from && data[to - 1] <= ' ') {
        to--;
    }
    *element = (mocra_span){from, to - from};
    uint32_t next = comma < end ? comma + 1 : end;
    *rest = (mocra_span){next, end - next};
    return true;
}

// MARK: status line

static bool is_digit(uint8_t byte) {
    return byte >= '0' && byte <= '9';
}

// Whether the input starts like "HTTP/1.1 200 ".
static bool status_is_usual(const uint8_t *data, size_t length) {
    if (length <= STATUS_CODE_OFFSET + STATUS_CODE_BYTES) {
        return false;
    }
    const uint8_t *code = data + STATUS_CODE_OFFSET;
    return memcmp(data, "HTTP/1.1 ", STATUS_CODE_OFFSET) == 0 && code[0] != '0' && is_digit(code[0]) &&
           is_digit(code[1]) && is_digit(code[2]) && code[3] == ' ';
}

// MARK: header fields

// Scans from `at` to the end of the line. Returns false at a control character.
static bool line_take(const input *in, size_t at, size_t *text_end, size_t *next) {
    at += mocra_scan_text(in->path, in->data + at, in->length - at);
    if (at >= in->end) {
        return false;
    }
    *text_end = at;
    if (in->data[at] == '\r') {
        at++;
    }
    if (at >= in->end || in->data[at] != '\n') {
        return false;
    }
    *next = at + 1;
    return true;
}

// Reads the header at *at, including folded lines. Returns false if it is malformed. Sets *doubtful if
// another parser might read it differently.
static bool field_take(const input *in, size_t *at, mocra_header *field, bool *folded, bool *doubtful) {
    size_t start = *at;
    size_t name_end = start + mocra_scan_token(in->path, in->data + start, in->length - start);
    size_t colon = name_end;
    while (colon < in->end && blank(in->data[colon])) {
        colon++;
    }
    if (name_end == start || colon >= in->end || in->data[colon] != ':') {
        return false;
    }
    size_t from = colon + 1;
    size_t to = 0;
    size_t next = 0;
    // Scan from the start of the line, not the colon, so that the CPU can overlap the two scans.
    if (!line_take(in, start, &to, &next)) {
        return false;
    }
    *doubtful = colon > name_end;
    while (next < in->end && blank(in->data[next])) {
        *folded = true;
        *doubtful = true;
        if (!line_take(in, next, &to, &next)) {
            return false;
        }
    }
    while (from < to && (blank(in->data[from]) || line_break(in->data[from]))) {
        from++;
    }
    while (to > from && (blank(in->data[to - 1]) || line_break(in->data[to - 1]))) {
        to--;
    }
    field->name = (mocra_span){(uint32_t)start, (uint32_t)(name_end - start)};
    field->value = (mocra_span){(uint32_t)from, (uint32_t)(to - from)};
    *at = next;
    return true;
}

static bool length_parse(const uint8_t *data, mocra_span digits, uint64_t *out) {
    uint64_t value = 0;
    for (uint32_t i = 0; i < digits.length; i++) {
        uint8_t byte = data[digits.offset + i];
        if (byte < '0' || byte > '9') {
            return false;
        }
        uint64_t digit = (uint64_t)(byte - '0');
        if (value > (length_max - digit) / 10) {
            return false;
        }
        value = value * 10 + digit;
    }
    *out = value;
    return digits.length > 0;
}

static void content_length_read(const uint8_t *data, mocra_span value, facts *facts) {
    if (value.length == 0 || EQUALS(data, value, "-1")) {
        facts->length_unknown = facts->close = true;
        return;
    }
    mocra_span element;
    while (list_next(data, &value, &element)) {
        uint64_t length = 0;
        if (!length_parse(data, element, &length) || (facts->lengths > 0 && length != facts->length)) {
            facts->length_bad = true;
            return;
        }
        facts->length = length;
        facts->lengths++;
    }
    // A trailing comma is invalid.
    facts->length_bad = facts->length_bad || data[value.offset - 1] == ',';
}

static void connection_read(const uint8_t *data, mocra_span value, facts *facts) {
    mocra_span element;
    while (list_next(data, &value, &element)) {
        facts->close = facts->close || EQUALS(data, element, "close");
        facts->keep_alive = facts->keep_alive || EQUALS(data, element, "keep-alive");
    }
}

static bool equals_any(const uint8_t *data, mocra_span span, const char *const *names) {
    for (; *names != NULL; names++) {
        if (equals(data, span, *names, strlen(*names))) {
            return true;
        }
    }
    return false;
}

// A value such as "none" or "UTF-8" names no coding and is ignored. A real coding without a decoder is
// UNKNOWN, because its bytes would otherwise pass for the content.
static mocra_coding coding_named(const uint8_t *data, mocra_span name) {
    static const char *const unsupported[] = {
        "aes128gcm",    "brotli", "bzip2",  "compress", "dcb",        "dcz", "exi",  "lz4",       "lzma",
        "pack200-gzip", "sdch",   "snappy", "x-bzip2",  "x-compress", "xz",  "zlib", "zstandard", NULL};
    // Quotes and parameters are not part of the name.
    uint32_t quote = name.length > 0 && data[name.offset] == '"' ? 1 : 0;
    name.offset += quote;
    name.length = (uint32_t)mocra_scan_token(MOCRA_SCAN_SCALAR, data + name.offset, name.length - quote);
    if (EQUALS(data, name, "gzip") || EQUALS(data, name, "x-gzip")) {
        return MOCRA_CODING_GZIP;
    }
    if (EQUALS(data, name, "br")) {
        return MOCRA_CODING_BROTLI;
    }
    if (EQUALS(data, name, "zstd")) {
        return MOCRA_CODING_ZSTD;
    }
    if (EQUALS(data, name, "deflate") || EQUALS(data, name, "x-deflate")) {
        return MOCRA_CODING_DEFLATE;
    }
    return equals_any(data, name, unsupported) ? MOCRA_CODING_UNKNOWN : MOCRA_CODING_IDENTITY;
}

uint16_t mocra_coding_add(uint16_t coding, const uint8_t *value, size_t length) {
    mocra_span rest = {0, length < UINT32_MAX ? (uint32_t)length : UINT32_MAX};
    mocra_span element;
    while (coding != MOCRA_CODING_UNKNOWN && list_next(value, &rest, &element)) {
        mocra_coding next = coding_named(value, element);
        if (next == MOCRA_CODING_IDENTITY) {
            continue;
        }
        uint32_t shift = 0;
        while (coding >> shift != 0) {
            shift += MOCRA_CODING_BITS;
        }
        if (next == MOCRA_CODING_UNKNOWN || shift == MOCRA_CODING_BITS * MOCRA_CODINGS_MAX) {
            return MOCRA_CODING_UNKNOWN;
        }
        coding = (uint16_t)(coding | (uint32_t)next << shift);
    }
    return coding;
}

// Ignoring a misspelt "chunked" would leave the chunk sizes in the body.
static bool resembles_chunked(const uint8_t *data, mocra_span name) {
    uint32_t length = sizeof("chunk") - 1;
    for (uint32_t i = 0; i + length <= name.length; i++) {
        if (equals(data, (mocra_span){name.offset + i, length}, "chunk", length)) {
            return true;
        }
    }
    return false;
}

static void transfer_encoding_read(const uint8_t *data, mocra_span value, facts *facts) {
    if (!facts->chunked && EQUALS(data, value, "chunked")) {
        facts->chunked = true;
        return;
    }
    facts->close = true;
    mocra_span element;
    while (list_next(data, &value, &element)) {
        if (EQUALS(data, element, "chunked")) {
            facts->chunked = true;
        } else if (coding_named(data, element) != MOCRA_CODING_IDENTITY || resembles_chunked(data, element)) {
            facts->transfer_bad = true;
        }
    }
}

// Reads the headers that decide on framing, connection and coding. False when one of them is
// doubtful.
static bool field_read(const uint8_t *data, const mocra_header *field, bool doubtful, facts *facts) {
    switch (field->name.length) {
    case sizeof("connection") - 1:
        if (EQUALS(data, field->name, "connection")) {
            connection_read(data, field->value, facts);
            return !doubtful;
        }
        return true;
    case sizeof("content-length") - 1:
        if (EQUALS(data, field->name, "content-length")) {
            content_length_read(data, field->value, facts);
            return !doubtful;
        }
        return true;
    case sizeof("content-encoding") - 1:
        if (EQUALS(data, field->name, "content-encoding")) {
            facts->coding = mocra_coding_add(facts->coding, data + field->value.offset, field->value.length);
            return !doubtful;
        }
        return true;
    case sizeof("transfer-encoding") - 1:
        if (EQUALS(data, field->name, "transfer-encoding")) {
            transfer_encoding_read(data, field->value, facts);
            return !doubtful;
        }
        return true;
    default:
        return true;
    }
}

// MARK: framing

// RFC 9112 §6.3, with the choices at the top of this file.
static int framing_decide(const facts *facts, bool head_request, mocra_http1_head *head) {
    if (facts->length_bad || (facts->length_unknown && facts->lengths > 0)) {
        return MOCRA_ERR_FRAMING_AMBIGUOUS;
    }
    bool chunked = facts->chunked;
    if (facts->transfer_bad) {
        return MOCRA_ERR_TRANSFER_ENCODING;
    }
    bool never_body = head->status < 200 || head->status == 204;
    bool disputed = chunked && (facts->lengths > 0 || head->minor_version == 0);
    bool persistent = !facts->close && !disputed && (head->minor_version == 1 || facts->keep_alive);
    head->content_length = 0;
    if (head_request || never_body || head->status == 304) {
        head->framing = MOCRA_FRAMING_NONE;
        // A server that announces a forbidden body (RFC 9110 §8.6, RFC 9112 §6.1) may send it, and it would
        // be read as the next response. After 101 the connection is no longer HTTP.
        bool announced = never_body && (chunked || facts->length > 0);
        head->keep_alive = persistent && !announced && head->status != 101;
    } else if (chunked) {
        head->framing = MOCRA_FRAMING_CHUNKED;
        head->keep_alive = persistent;
    } else if (facts->lengths > 0) {
        head->framing = facts->length > 0 ? MOCRA_FRAMING_LENGTH : MOCRA_FRAMING_NONE;
        head->content_length = facts->length;
        head->keep_alive = persistent;
    } else {
        head->framing = MOCRA_FRAMING_CLOSE;
        head->keep_alive = false;
    }
    head->coding = facts->coding;
    return MOCRA_OK;
}

// MARK: head

// Copies a head, except for its unused header slots.
static void head_copy(const mocra_http1_head *from, mocra_http1_head *out) {
    memcpy(out, from, offsetof(mocra_http1_head, headers));
    memcpy(out->headers, from->headers, from->header_count * sizeof(from->headers[0]));
}

// Reads the header lines from `at` to the empty line. Offsets that the slow path advances are copies, so that
// the fast path can keep its own in registers.
static int fields_parse(const input *in, size_t at, mocra_http1_head *head, facts *facts) {
    size_t end = in->end - (in->data[in->end - 2] == '\r' ? 2 : 1);
    uint32_t count = 0;
    while (at < end) {
        size_t start = at;
        mocra_header field;
        bool doubtful = false;
        if (__builtin_expect(!field_take(in, &at, &field, &head->folded, &doubtful), false)) {
            size_t next = start;
            mocra_header repaired;
            bool is_field = http1_lenient_field(in->data, &next, end, &repaired);
            if (memchr(in->data + start, 0, next - start) != NULL) {
                return MOCRA_ERR_HEADER_SYNTAX;
            }
            at = next;
            head->folded = facts->close = true;
            if (!is_field) {
                continue;
            }
            field = repaired;
        }
        if (!field_read(in->data, &field, doubtful, facts)) {
            facts->close = true;
        }
        if (count < MOCRA_HTTP1_HEADERS_MAX) {
            head->headers[count] = field;
        } else if (count == MOCRA_HTTP1_HEADERS_MAX) {
            head->unindexed = (uint32_t)start;
        } else if (count == MOCRA_HTTP1_FIELDS_MAX) {
            return MOCRA_ERR_HEADER_TOO_MANY;
        }
        count++;
    }
    head->header_count = (uint16_t)(count < MOCRA_HTTP1_HEADERS_MAX ? count : MOCRA_HTTP1_HEADERS_MAX);
    return MOCRA_OK;
}

// Parses a complete head.
static int head_parse(const input *in, http1_status line, bool head_request, mocra_http1_head *out) {
    const uint8_t *code = in->data + line.code;
    size_t reason = line.code + STATUS_CODE_BYTES;
    size_t text_end = 0;
    size_t at = 0;
    facts facts = {0};
    if (!line_take(in, reason, &text_end, &at)) {
        text_end = http1_lenient_line(in->data, reason, in->end, &at);
        if (memchr(in->data + reason, 0, text_end - reason) != NULL) {
            return MOCRA_ERR_NOT_HTTP;
        }
        facts.close = true;
    }
    mocra_http1_head head;
    head.minor_version = line.minor_version;
    head.status = (uint16_t)((code[0] - '0') * 100 + (code[1] - '0') * 10 + (code[2] - '0'));
    reason += blank(in->data[reason]) ? 1 : 0;
    head.reason = (mocra_span){(uint32_t)reason, (uint32_t)(text_end - reason)};
    head.head_bytes = head.unindexed = (uint32_t)in->end;
    head.folded = false;
    int status = fields_parse(in, at, &head, &facts);
    if (status == MOCRA_OK) {
        status = framing_decide(&facts, head_request, &head);
    }
    if (status == MOCRA_OK) {
        head_copy(&head, out);
    }
    return status;
}

int mocra_http1_parse_head(const uint8_t *data, size_t length, size_t scanned, bool head_request,
                           mocra_http1_head *out) {
    if (length > UINT32_MAX) {
        length = UINT32_MAX;  // Spans are 32 bits wide, and a caller bounds a head far below that.
    }
    http1_status line = {.code = STATUS_CODE_OFFSET, .minor_version = 1};
    int status = status_is_usual(data, length) ? MOCRA_OK : http1_lenient_status(data, length, &line);
    if (status != MOCRA_OK) {
        return status;
    }
    // The empty line may have begun in the last two bytes that an earlier call saw.
    size_t from = scanned > 3 ? scanned - 3 : 0;
    from = from < line.code ? line.code : from;
    from = from > length ? length : from;
    input in = {data, length, 0, mocra_scan_best()};
    size_t found = mocra_scan_head_end(in.path, data + from, length - from);
    if (found == 0) {
        return MOCRA_MORE;
    }
    in.end = from + found;
    return head_parse(&in, line, head_request, out);
}

bool mocra_http1_next(const mocra_http1_head *head, const uint8_t *data, size_t *cursor, mocra_header *out) {
    if (*cursor < head->header_count) {
        *out = head->headers[(*cursor)++];
        return true;
    }
    // From here on the cursor is an offset, which is larger than any index.
    *cursor = *cursor == head->header_count ? head->unindexed : *cursor;
    while (*cursor < head->head_bytes) {
        if (http1_lenient_field(data, cursor, head->head_bytes, out)) {
            return true;
        }
    }
    return false;
}

mocra_header mocra_http1_find(const mocra_http1_head *head, const uint8_t *data, const char *name,
                              size_t name_length) {
    for (int i = 0; i < head->header_count; i++) {
        if (equals(data, head->headers[i].name, name, name_length)) {
            return head->headers[i];
        }
    }
    mocra_header field;
    for (size_t at = head->unindexed; at < head->head_bytes;) {
        if (http1_lenient_field(data, &at, head->head_bytes, &field) &&
            equals(data, field.name, name, name_length)) {
            return field;
        }
    }
    return (mocra_header){0};
}
