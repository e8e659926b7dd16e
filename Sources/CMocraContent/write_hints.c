// Reads what an element's class, style and role say about it, in one pass over its attributes.
#include "write_page.h"

static uint8_t hints_of_word(write_span word) {
    switch (to_lower(word.data[0])) {
    case 'a':
        return span_is(word, "arithmatex") ? HINT_MATH : 0;
    case 'b':
        return span_is(word, "blob-num") ? HINT_GUTTER : span_is(word, "blob-code") ? HINT_CODE_CELL : 0;
    case 'c':
        if (span_is(word, "code-line") || span_is(word, "cm-line")) return HINT_LINE;
        return span_starts(word, "clipboard") || (span_starts(word, "copy") && !span_starts(word, "copyr"))
                   ? HINT_COPY
                   : 0;
    case 'g':
        return span_is(word, "gutter") ? HINT_GUTTER : 0;
    case 'h':
        return span_is(word, "hljs-ln-numbers") ? HINT_GUTTER : 0;
    case 'k':
        return span_is(word, "katex-html") ? HINT_RENDERED_MATH : 0;
    case 'l':
        if (span_is(word, "line")) return HINT_LINE;
        if (span_is(word, "latex")) return HINT_MATH;
        return span_starts(word, "lineno") || span_starts(word, "linenum") || span_starts(word, "line-num") ||
                       span_is(word, "ln") || span_is(word, "lnt")
                   ? HINT_GUTTER
                   : 0;
    case 'm':
        if (span_is(word, "math") || span_starts(word, "math-") || span_starts(word, "mwe-math-fallback") ||
            span_is(word, "mathjax-tex"))
            return HINT_MATH;
        return span_is(word, "mathjax") || span_starts(word, "mathjax_") ? HINT_RENDERED_MATH : 0;
    case 'r':
        return span_is(word, "rouge-gutter") ? HINT_GUTTER : 0;
    case 't':
        return span_is(word, "token-line") ? HINT_LINE : span_is(word, "tex") ? HINT_MATH : 0;
    default:
        return 0;
    }
}

// Whether the rest of a declaration, after the property's name, gives it this value.
static bool is_set_to(write_span rest, const char *value) {
    rest = mocra_write_trim_start(rest);
    return span_starts(rest, ":") && span_starts(mocra_write_trim_start(span_from(rest, 1)), value);
}

static bool style_hides(write_span style) {
    while (style.length > 0) {
        style = mocra_write_trim_start(style);
        if (span_starts(style, "display") && is_set_to(span_from(style, 7), "none")) return true;
        if (span_starts(style, "visibility") && is_set_to(span_from(style, 10), "hidden")) return true;
        const uint8_t *end = memchr(style.data, ';', style.length);
        if (end == NULL) break;
        style = span_from(style, (size_t)(end - style.data) + 1);
    }
    return false;
}

uint8_t mocra_write_hints(const write_page *page, uint32_t node) {
    mocra_html_range range = page->nodes[node].attributes;
    mocra_html_attribute attribute;
    uint8_t hints = 0;
    for (uint32_t at = range.start;
         at < range.end && mocra_html_attribute_next(page->tree->data, &at, range.end, &attribute);) {
        write_span name = source_of(page, attribute.name);
        write_span value = source_of(page, attribute.value);
        if (span_is(name, "class")) {
            for (write_span word; (word = span_next_word(&value)).length > 0;) hints |= hints_of_word(word);
        } else if (span_is(name, "style")) {
            if (style_hides(value)) hints |= HINT_HIDDEN;
        } else if (span_is(name, "hidden")) {
            if (!span_is(value, "until-found")) hints |= HINT_HIDDEN;
        } else if (span_is(name, "role")) {
            if (span_is(value, "presentation") || span_is(value, "none")) hints |= HINT_PRESENTATION;
        }
    }
    return hints;
}
