// Detects links that can be resolved without a URL parser.
#ifndef MOCRA_HTML_PATH_H
#define MOCRA_HTML_PATH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// How many of the first `length` bytes are a plain path: letters, digits and "()*+,-./_~", with no dot at the
// start of a segment. `readable` bytes, at least `length`, may be read; the more, the faster.
size_t mocra_html_plain_path_length(const uint8_t *path, size_t length, size_t readable);

// Whether parsing would give this http or https URL back unchanged, in a page of UTF-8. False if in doubt.
bool mocra_html_is_serialized_url(const uint8_t *url, size_t length);

#endif
