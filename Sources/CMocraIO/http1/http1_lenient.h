// The slow path of the head parser: status lines and header lines that are malformed, but that browsers read.
#ifndef MOCRA_HTTP1_LENIENT_H
#define MOCRA_HTTP1_LENIENT_H

#include "mocra_http1.h"

typedef struct http1_status {
    size_t code;  // offset of the three digits
    uint8_t minor_version;
} http1_status;

// Finds the status code. MOCRA_MORE, or NOT_HTTP at the first byte that rules out a status line.
int http1_lenient_status(const uint8_t *data, size_t length, http1_status *out);
// The offset of the first CR or LF in [at, end), or `end`. *next is the start of the following line.
size_t http1_lenient_line(const uint8_t *data, size_t at, size_t end, size_t *next);
// Reads the header line at *at < end with its continuation lines, and advances *at. False if the line is to
// be ignored: it has no valid name, or it sets a cookie that contains a control character.
bool http1_lenient_field(const uint8_t *data, size_t *at, size_t end, mocra_header *field);

#endif
