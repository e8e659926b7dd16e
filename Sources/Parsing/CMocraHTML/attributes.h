// The attribute states of the tokenizer, shared with the reader so that both can inline them.
#ifndef MOCRA_ATTRIBUTES_H
#define MOCRA_ATTRIBUTES_H

#include "bytes.h"
#include "mocra_html_tokenizer.h"

static inline uint32_t skip_spaces(const uint8_t *data, uint32_t at, uint32_t end) {
    while (at < end && is(data[at], SPACE)) at++;
    return at;
}

// Sections 13.2.5.32 to 40. False at the tag's ">" or at the end of the bytes, where `at` then is.
static inline bool next_attribute(const uint8_t *data, uint32_t *place, uint32_t end,
                                  mocra_html_attribute *out, bool *closes_itself) {
    uint32_t at = *place;
    for (;; at++) {
        at = skip_spaces(data, at, end);
        if (at == end || data[at] != '/') break;
        if (at + 1 < end && data[at + 1] == '>') *closes_itself = true;
    }
    *place = at;
    if (at == end || data[at] == '>') return false;
    out->name.start = at;  // A leading equals sign is part of the name.
    out->name.end = at = find_end(data, at + 1, end, ENDS_ATTRIBUTE_NAME);
    out->value = (mocra_html_range){at, at};
    *place = at;
    at = skip_spaces(data, at, end);
    if (at == end || data[at] != '=') return true;
    at = skip_spaces(data, at + 1, end);
    if (at < end && (data[at] == '"' || data[at] == '\'')) {
        out->value.start = at + 1;
        out->value.end = find_byte(data, at + 1, end, data[at]);
        at = out->value.end < end ? out->value.end + 1 : end;
    } else {
        // An unquoted value, which is empty if ">" follows the equals sign.
        out->value.start = at;
        out->value.end = at = find_end(data, at, end, ENDS_UNQUOTED_VALUE);
    }
    *place = at;
    return true;
}

#endif
