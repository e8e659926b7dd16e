// Malformed status lines and header lines; see http1_lenient.h.
#include "http1_lenient.h"

#include <string.h>
#include <strings.h>

#include "mocra_http1_scan.h"

enum { LEADING_BYTES_MAX = 4, STATUS_BLANKS_MAX = 8, CODE_DIGITS = 3 };

static bool is_blank(uint8_t byte) {
    return byte == ' ' || byte == '\t';
}

static bool is_digit(uint8_t byte) {
    return byte >= '0' && byte <= '9';
}

// White space left over from the previous response, or part of a UTF-8 byte order mark.
static bool may_lead(uint8_t byte) {
    return is_blank(byte) || byte == '\r' || byte == '\n' || byte == 0xef || byte == 0xbb || byte == 0xbf;
}

// Advances *at over `pattern`, in which '#' is a digit and letters match in either case.
static bool match(const uint8_t *data, size_t length, size_t *at, const char *pattern) {
    for (; *pattern != '\0'; pattern++, (*at)++) {
        if (*at == length) return false;
        uint8_t byte = data[*at] >= 'A' && data[*at] <= 'Z' ? data[*at] | 0x20 : data[*at];
        if (*pattern == '#' ? !is_digit(byte) : byte != (uint8_t)*pattern) return false;
    }
    return true;
}

// Leaves *at at the byte that does not match, or at `length`.
static bool match_status(const uint8_t *data, size_t length, size_t *at, http1_status *out) {
    while (*at < length && *at < LEADING_BYTES_MAX && may_lead(data[*at])) (*at)++;
    if (!match(data, length, at, "http/#")) return false;
    int version = (data[*at - 1] - '0') * 10;
    if (match(data, length, at, ".")) {
        if (!match(data, length, at, "#")) return false;
        version += data[*at - 1] - '0';
    }
    size_t blanks = *at;
    while (*at < length && *at - blanks < STATUS_BLANKS_MAX && is_blank(data[*at])) (*at)++;
    if (*at == blanks || *at == length || data[*at] == '0') return false;
    if (!match(data, length, at, "###") || *at == length || is_digit(data[*at])) return false;
    *out = (http1_status){.code = *at - CODE_DIGITS, .minor_version = version > 10 ? 1 : 0};
    return true;
}

int http1_lenient_status(const uint8_t *data, size_t length, http1_status *out) {
    size_t at = 0;
    if (match_status(data, length, &at, out)) return MOCRA_OK;
    return at == length ? MOCRA_MORE : MOCRA_ERR_NOT_HTTP;
}

size_t http1_lenient_line(const uint8_t *data, size_t at, size_t end, size_t *next) {
    while (at < end && data[at] != '\r' && data[at] != '\n') at++;
    bool is_crlf = at + 1 < end && data[at] == '\r' && data[at + 1] == '\n';
    *next = at == end ? end : at + (is_crlf ? 2 : 1);
    return at;
}

static bool has_control(const uint8_t *data, size_t from, size_t to) {
    for (size_t i = from; i < to; i++) {
        uint8_t byte = data[i];
        if ((byte < ' ' && byte != '\t' && byte != '\r' && byte != '\n') || byte == 0x7f) return true;
    }
    return false;
}

bool http1_lenient_field(const uint8_t *data, size_t *at, size_t end, mocra_header *field) {
    static const char cookie[] = "set-cookie";
    size_t start = *at;
    size_t to = http1_lenient_line(data, start, end, at);
    while (*at < end && is_blank(data[*at])) to = http1_lenient_line(data, *at, end, at);
    size_t name_length = mocra_scan_token(MOCRA_SCAN_SCALAR, data + start, to - start);
    size_t from = start + name_length;
    while (from < to && is_blank(data[from])) from++;
    if (name_length == 0 || from == to || data[from++] != ':') return false;
    // Ignore a cookie with control characters, which could not be sent back.
    if (name_length == strlen(cookie) && strncasecmp((const char *)data + start, cookie, name_length) == 0 &&
        has_control(data, from, to))
        return false;
    while (from < to && data[from] <= ' ') from++;
    while (to > from && data[to - 1] <= ' ') to--;
    field->name = (mocra_span){(uint32_t)start, (uint32_t)name_length};
    field->value = (mocra_span){(uint32_t)from, (uint32_t)(to - from)};
    return true;
}
