// See mocra_inline_style.h.
#include "mocra_inline_style.h"

#include "select_bytes.h"

static unsigned read_display(byte_span value) {
    if (span_starts(value, "none")) return STYLED_HIDDEN;
    if (span_starts(value, "block") || span_starts(value, "table-row")) return STYLED_BLOCK;
    if (span_starts(value, "table-cell")) return STYLED_BOX;
    return span_contains(value, "flex") || span_contains(value, "grid") ? STYLED_CONTAINER : 0;
}

static unsigned read_white_space(byte_span value) {
    if (span_starts(value, "pre-line") || span_starts(value, "break-spaces")) return STYLED_LINES;
    if (span_starts(value, "pre")) return STYLED_LINES | STYLED_PREFORMATTED;
    return span_starts(value, "normal") || span_starts(value, "nowrap") ? STYLED_FLOWING : 0;
}

static unsigned read_declaration(byte_span name, byte_span value) {
    if (span_is(name, "display")) return read_display(value);
    if (span_is(name, "visibility")) return span_starts(value, "hidden") ? STYLED_HIDDEN : 0;
    if (span_is(name, "white-space")) return read_white_space(value);
    if (span_is(name, "text-decoration") || span_is(name, "text-decoration-line"))
        return span_contains(value, "line-through") ? STYLED_STRUCK : 0;
    if (span_is(name, "user-select") || span_is(name, "-webkit-user-select"))
        return span_starts(value, "none") ? STYLED_UNSELECTABLE : 0;
    if (!span_is(name, "font-family")) return 0;
    return span_contains(value, "mono") || span_contains(value, "courier") || span_contains(value, "consolas")
               ? STYLED_MONOSPACE
               : 0;
}

// The place of the next colon, semicolon or ampersand, or the length.
static size_t next_sign(byte_span text, size_t at) {
    for (; at < text.length; at += BYTE_LANES) {
        byte_lanes bytes = lanes_load(text.data + at, text.length - at);
        unsigned signs = lanes_between(bytes, ':', ';') | lanes_between(bytes, '&', '&');
        if (signs != 0) return at + (size_t)__builtin_ctz(signs);
    }
    return text.length;
}

unsigned mocra_content_read_style(const uint8_t *data, size_t length) {
    unsigned found = 0;
    for (byte_span rest = {data, length}; rest.length > 0;) {
        // The semicolon of a character reference, such as the &quot; around a font's name, ends nothing.
        size_t end = 0, colon = 0;
        for (bool is_reference = false;; end++) {
            end = next_sign(rest, end);
            if (end == rest.length || (rest.data[end] == ';' && !is_reference)) break;
            is_reference = rest.data[end] == '&' || (is_reference && rest.data[end] != ';');
            if (rest.data[end] == ':' && colon == 0) colon = end;
        }
        if (colon > 0)
            found |= read_declaration(span_trimmed((byte_span){rest.data, colon}),
                                      span_trimmed((byte_span){rest.data + colon + 1, end - colon - 1}));
        rest = span_from(rest, end + (end < rest.length));
    }
    return found;
}
