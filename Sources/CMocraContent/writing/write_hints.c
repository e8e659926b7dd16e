// Reads what an element's class, style and role say about it, in one pass over its attributes.
#include "mocra_inline_style.h"
#include "write_page.h"

static uint32_t hints_of_word(write_span word) {
    switch (to_lower(word.data[0])) {
    case 'a':
        if (span_is(word, "ace_line")) return HINT_LINE;
        return span_is(word, "arithmatex") ? HINT_MATH : span_is(word, "ace_text-layer") ? HINT_LISTING : 0;
    case 'b':
        return span_is(word, "blob-num") ? HINT_GUTTER : span_is(word, "blob-code") ? HINT_CODE_CELL : 0;
    case 'c':
        if (span_is(word, "code-line") || span_is(word, "cm-line")) return HINT_LINE;
        if (span_is(word, "code-line-number")) return HINT_GUTTER;
        if (span_is(word, "code") || span_is(word, "codeblock") || span_is(word, "code-block") ||
            span_is(word, "cm-content"))
            return HINT_LISTING;
        return span_starts(word, "clipboard") || (span_starts(word, "copy") && !span_starts(word, "copyr"))
                   ? HINT_COPY
                   : 0;
    case 'd':
        return span_is(word, "d-block") ? HINT_SPACED : span_is(word, "d-flex") ? HINT_CONTAINER : 0;
    case 'e':
        return span_is(word, "editsection") ? HINT_EDIT : 0;
    case 'f':
        return span_is(word, "fragment") ? HINT_LISTING : span_is(word, "flex") ? HINT_CONTAINER : 0;
    case 'g':
        return span_is(word, "gutter") ? HINT_GUTTER : 0;
    case 'h':
        return span_is(word, "hljs-ln-numbers") ? HINT_GUTTER : span_is(word, "highlight") ? HINT_LISTING : 0;
    case 'k':
        return span_is(word, "katex-html") ? HINT_RENDERED_MATH : 0;
    case 'l':
        if (span_is(word, "line")) return HINT_LINE;
        if (span_is(word, "line-through")) return HINT_STRUCK;
        if (span_is(word, "latex")) return HINT_MATH;
        return span_starts(word, "lineno") || span_starts(word, "linenum") || span_starts(word, "line-num") ||
                       span_is(word, "ln") || span_is(word, "lnt")
                   ? HINT_GUTTER
                   : 0;
    case 'm':
        if (span_is(word, "mw-editsection")) return HINT_EDIT;
        if (span_is(word, "math") || span_starts(word, "math-") || span_starts(word, "mwe-math-fallback") ||
            span_is(word, "mathjax-tex"))
            return HINT_MATH;
        return span_is(word, "mathjax") || span_starts(word, "mathjax_") ? HINT_RENDERED_MATH : 0;
    case 'p':
        return span_is(word, "programlisting") ? HINT_LISTING | HINT_PREFORMATTED : 0;
    case 'r':
        return span_is(word, "rouge-gutter") ? HINT_GUTTER : 0;
    case 's':
        return span_is(word, "select-none")  ? HINT_UNSELECTABLE
               : span_is(word, "sourcecode") ? HINT_LISTING
                                             : 0;
    case 'v':
        return span_is(word, "view-lines") ? HINT_LISTING : span_is(word, "view-line") ? HINT_LINE : 0;
    case 'w':
        return span_starts(word, "whitespace-pre") ? HINT_KEEPS_LINES : 0;
    case 't':
        if (span_is(word, "text-decoration-line-through")) return HINT_STRUCK;
        // Doxygen's style sheet hides these tooltips.
        if (span_is(word, "ttc")) return HINT_HIDDEN;
        return span_is(word, "token-line") ? HINT_LINE : span_is(word, "tex") ? HINT_MATH : 0;
    default:
        return 0;
    }
}

static uint32_t hints_of_style(write_span style) {
    unsigned found = mocra_content_read_style(style.data, style.length);
    return (found & STYLED_HIDDEN ? HINT_HIDDEN : 0) |
           (found & STYLED_BLOCK ? HINT_OWN_LINE | HINT_SPACED : 0) | (found & STYLED_BOX ? HINT_SPACED : 0) |
           (found & STYLED_CONTAINER ? HINT_CONTAINER : 0) |
           (found & STYLED_PREFORMATTED ? HINT_PREFORMATTED : 0) | (found & STYLED_STRUCK ? HINT_STRUCK : 0) |
           (found & STYLED_LINES ? HINT_KEEPS_LINES : 0) | (found & STYLED_FLOWING ? HINT_FLOWING : 0) |
           (found & STYLED_MONOSPACE ? HINT_LISTING : 0) |
           (found & STYLED_UNSELECTABLE ? HINT_UNSELECTABLE : 0);
}

static uint32_t hints_of_role(write_span role) {
    if (span_is(role, "presentation") || span_is(role, "none")) return HINT_PRESENTATION;
    if (span_is(role, "table") || span_is(role, "grid") || span_is(role, "treegrid")) return HINT_TABLE;
    if (span_is(role, "row")) return HINT_ROW;
    if (span_is(role, "cell") || span_is(role, "gridcell")) return HINT_CELL | HINT_SPACED;
    if (span_is(role, "columnheader") || span_is(role, "rowheader"))
        return HINT_CELL | HINT_HEADER_CELL | HINT_SPACED;
    if (span_is(role, "img")) return HINT_LABELLED;
    bool is_item = span_is(role, "tab") || span_is(role, "listitem") || span_is(role, "option") ||
                   span_is(role, "radio");
    return is_item ? HINT_SPACED : 0;
}

uint8_t mocra_write_numbering(const write_page *page, uint32_t list) {
    write_span style = raw_attribute(page, list, "style"), classes = raw_attribute(page, list, "class");
    if (span_has(style, "lower-alpha") || span_has(style, "lower-latin") || span_has(classes, "loweralpha"))
        return 'a';
    if (span_has(style, "upper-alpha") || span_has(style, "upper-latin") || span_has(classes, "upperalpha"))
        return 'A';
    if (span_has(style, "lower-roman") || span_has(classes, "lowerroman")) return 'i';
    if (span_has(style, "upper-roman") || span_has(classes, "upperroman")) return 'I';
    write_span type = raw_attribute(page, list, "type");
    return span_is(type, "a") || span_is(type, "i") ? type.data[0] : '1';
}

uint32_t mocra_write_hints(const write_page *page, uint32_t node) {
    mocra_html_range range = page->nodes[node].attributes;
    mocra_html_attribute attribute;
    uint32_t hints = 0;
    for (uint32_t at = range.start;
         at < range.end && mocra_html_attribute_next(page->tree->data, &at, range.end, &attribute);) {
        write_span name = source_of(page, attribute.name);
        write_span value = source_of(page, attribute.value);
        if (span_is(name, "class")) {
            for (write_span word; (word = span_next_word(&value)).length > 0;) hints |= hints_of_word(word);
        } else if (span_is(name, "style")) {
            hints |= hints_of_style(value);
        } else if (span_is(name, "hidden")) {
            if (!span_is(value, "until-found")) hints |= HINT_HIDDEN;
        } else if (span_is(name, "role")) {
            hints |= hints_of_role(value);
        } else if (span_is(name, "aria-label") || span_is(name, "aria-checked")) {
            hints |= HINT_LABELLED;
        } else if (span_is(name, "aria-hidden")) {
            if (span_is(value, "true")) hints |= HINT_UNSELECTABLE;
        } else if (span_is(name, "data-math") || span_is(name, "data-latex") || span_is(name, "data-tex")) {
            if (value.length > 0 && !span_is(value, "true")) hints |= HINT_TEX_ATTRIBUTE;
        }
    }
    return hints;
}
