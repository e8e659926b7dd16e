// What the bytes of a token mean: character references, line ends, NUL and the case of names.
// HTML Standard, sections 13.2.3.5 and 13.2.5.72 to 80. Knows no tokens.
#ifndef MOCRA_HTML_TEXT_H
#define MOCRA_HTML_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef enum mocra_html_form {
    // A text read as data: references, and NUL as it is.
    MOCRA_HTML_FORM_DATA = 0,
    // Of a title or textarea: references.
    MOCRA_HTML_FORM_RCDATA,
    // Scripts, styles, comments, identifiers of document types.
    MOCRA_HTML_FORM_RAW,
    // A CDATA section: NUL as it is.
    MOCRA_HTML_FORM_CDATA,
    // References as attributes have them: "&copy=" is none.
    MOCRA_HTML_FORM_ATTRIBUTE,
    // Of tags, attributes and document types: letters in lower case.
    MOCRA_HTML_FORM_NAME,
} mocra_html_form;

// Decoding makes a text this many times as long at most.
#define MOCRA_HTML_TEXT_GROWTH_MAX 3

// Whether the bytes mean themselves, so that they need no decoding.
bool mocra_html_text_is_plain(const uint8_t *data, size_t length, mocra_html_form form);

// Writes what the bytes mean and gives its length. `out` has room for MOCRA_HTML_TEXT_GROWTH_MAX times
// `length`.
size_t mocra_html_text_decode(const uint8_t *data, size_t length, mocra_html_form form, uint8_t *out);

// Appends a text to `written` bytes of `out`, each run of Unicode's white space as one space, and none at the
// beginning. `*gap` says whether white space came before, and then whether it did at the end. A NUL stands
// for nothing. Gives the new length; `out` has room for `length` and one more.
size_t mocra_html_text_collapse(const uint8_t *data, size_t length, uint8_t *out, size_t written, bool *gap);

// How many bytes at the start are ASCII and not NUL.
size_t mocra_html_text_ascii_length(const uint8_t *data, size_t length);

// Whether "charset" stands in the bytes, in letters of either case.
bool mocra_html_text_mentions_charset(const uint8_t *data, size_t length);

#endif
