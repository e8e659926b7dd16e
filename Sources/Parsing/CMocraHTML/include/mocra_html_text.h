// Decodes a token's text: character references, newlines, NUL and the case of names. HTML Standard, sections
// 13.2.3.5 and 13.2.5.72 to 80.
#ifndef MOCRA_HTML_TEXT_H
#define MOCRA_HTML_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef enum mocra_html_form {
    // Ordinary text. Character references are decoded, and NUL is preserved.
    MOCRA_HTML_FORM_DATA = 0,
    // The text of a title or textarea. Character references are decoded.
    MOCRA_HTML_FORM_RCDATA,
    // Scripts, styles, comments, identifiers of document types.
    MOCRA_HTML_FORM_RAW,
    // A CDATA section. NUL is preserved.
    MOCRA_HTML_FORM_CDATA,
    // An attribute value. Character references are decoded, except unterminated ones such as "&copy=".
    MOCRA_HTML_FORM_ATTRIBUTE,
    // The name of a tag, attribute or document type. ASCII letters are lowercased.
    MOCRA_HTML_FORM_NAME,
} mocra_html_form;

// The maximum ratio of decoded length to input length.
#define MOCRA_HTML_TEXT_GROWTH_MAX 3

// Whether the bytes can be used without decoding.
bool mocra_html_text_is_plain(const uint8_t *data, size_t length, mocra_html_form form);

// Decodes into `out` and returns the length. `out` must hold MOCRA_HTML_TEXT_GROWTH_MAX * `length` bytes.
size_t mocra_html_text_decode(const uint8_t *data, size_t length, mocra_html_form form, uint8_t *out);

// Appends text after the first `written` bytes of `out`, and returns the new length. It collapses each run of
// Unicode white space to one space, and drops leading white space and NULs. `*gap` carries a pending space
// from one call to the next. `out` needs `length` + 1 free bytes.
size_t mocra_html_text_collapse(const uint8_t *data, size_t length, uint8_t *out, size_t written, bool *gap);

// Whether the bytes are well-formed UTF-8 without NUL.
bool mocra_html_text_is_clean_utf8(const uint8_t *data, size_t length);

// Whether the bytes contain "charset", ignoring case.
bool mocra_html_text_mentions_charset(const uint8_t *data, size_t length);

#endif
