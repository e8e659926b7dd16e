// Finds the links of a Markdown document. Source: GitHub Flavored Markdown, sections 4.5, 4.7 and 6.3 to 6.9.
#include <errno.h>
#include <stdlib.h>

#include "../writing/write_buffer.h"
#include "mocra_content_documents.h"

// Longer runs of backticks open no code span, which bounds the searches for a closing one.
enum { BACKTICKS_MAX = 16, BRACKETS_MAX = 64, TAG_BYTES_MAX = 4096 };

typedef struct link_scanner {
    write_buffer out;
    // The open code fence; a length of 0 if none.
    uint8_t fence;
    size_t fence_length;
    // The open brackets of the paragraph, innermost in the lowest bit, which is set for an image.
    uint64_t images;
    unsigned brackets;
    bool is_in_comment;
} link_scanner;

static bool is_punctuation(uint8_t byte) {
    return byte > ' ' && byte < 0x7f && !is_letter(byte) && !is_digit(byte);
}

static size_t run_length(write_span text, uint8_t byte) {
    size_t length = 0;
    while (length < text.length && text.data[length] == byte) length++;
    return length;
}

// Character references stay, because the HTML parser decodes them.
static void put_link(link_scanner *scanner, write_span url) {
    if (url.length == 0) return;
    put_string(&scanner->out, "<a href=\"");
    for (size_t at = 0; at < url.length; at++) {
        if (url.data[at] == '\\' && at + 1 < url.length && is_punctuation(url.data[at + 1])) at++;
        if (url.data[at] == '"')
            put_string(&scanner->out, "&quot;");
        else
            put_byte(&scanner->out, url.data[at]);
    }
    put_string(&scanner->out, "\"></a>");
}

// Removes a destination from the start of `text`.
static write_span take_destination(write_span *text) {
    *text = span_trim(*text);
    bool is_bracketed = span_starts(*text, "<");
    size_t at = is_bracketed;
    for (size_t depth = 0; at < text->length; at++) {
        uint8_t byte = text->data[at];
        if (is_bracketed ? byte == '>' : byte <= ' ' || (byte == ')' && depth == 0)) break;
        if (byte == '\\' && at + 1 < text->length) at++;
        if (!is_bracketed) depth = depth + (byte == '(') - (byte == ')');
    }
    write_span url = span_from((write_span){text->data, at}, is_bracketed);
    *text = span_from(*text, at + (is_bracketed && at < text->length));
    return url;
}

// Whether what follows a destination is nothing, or a title.
static bool ends_destination(write_span rest, bool is_inline) {
    rest = span_trim(rest);
    return rest.length == 0 || memchr("\"'()", rest.data[0], 3 + is_inline) != NULL;
}

// Each of these reads what starts at the first byte of `text`, and returns the rest.
static write_span after_bracket(link_scanner *scanner, write_span text) {
    if (scanner->brackets == 0) return span_from(text, 1);
    bool is_image = scanner->images & 1;
    scanner->brackets--;
    scanner->images >>= 1;
    if (!span_starts(text, "](")) return span_from(text, 1);
    text = span_from(text, 2);
    write_span url = take_destination(&text);
    if (!is_image && ends_destination(text, true)) put_link(scanner, url);
    return text;
}

static write_span after_code(write_span text, uint32_t *unclosed) {
    size_t opening = run_length(text, '`');
    text = span_from(text, opening);
    if (opening > BACKTICKS_MAX || *unclosed >> opening & 1) return text;
    for (size_t at = 0; at < text.length;) {
        size_t run = run_length(span_from(text, at), '`');
        if (run == opening) return span_from(text, at + run);
        at += run > 0 ? run : 1;
    }
    *unclosed |= UINT32_C(1) << opening;
    return text;
}

static write_span after_bare_url(link_scanner *scanner, write_span text, bool is_bracketed) {
    write_span url = {text.data, 0};
    for (size_t depth = 0; url.length < text.length; url.length++) {
        uint8_t byte = text.data[url.length];
        if (byte <= ' ' || memchr("<>\"`]", byte, 5) != NULL) break;
        if (!is_bracketed && byte == ')' && depth == 0) break;
        depth = depth + (byte == '(') - (byte == ')');
    }
    text = span_from(text, url.length);
    while (!is_bracketed && memchr("?!.,:;*_~'", url.data[url.length - 1], 10) != NULL) url.length--;
    // A URL in brackets is the text of a link, which may lead elsewhere.
    if (!span_starts(text, "](")) put_link(scanner, url);
    return text;
}

static bool starts_url(write_span text) {
    return span_starts(text, "http://") || span_starts(text, "https://");
}

// An `a` tag is copied, so that its `rel` counts. The URLs in other tags are no links.
static write_span after_tag(link_scanner *scanner, write_span text) {
    write_span rest = span_from(text, 1);
    if (starts_url(rest)) return after_bare_url(scanner, rest, true);
    scanner->is_in_comment = span_starts(rest, "!--");
    if (rest.length == 0 || !is_letter(rest.data[0])) return rest;
    size_t end = 1, quotes = 0;
    while (end < text.length && end < TAG_BYTES_MAX && text.data[end] != '>' && text.data[end] != '<')
        quotes += text.data[end++] == '"';
    if (end == text.length || text.data[end] != '>' || quotes % 2 != 0) return rest;
    if (span_starts(text, "<a ")) put_bytes(&scanner->out, text.data, end + 1);
    return span_from(text, end + 1);
}

static void read_inline(link_scanner *scanner, write_span text) {
    uint32_t unclosed = 0;
    while (text.length > 0) {
        uint8_t byte = text.data[0];
        if (scanner->is_in_comment) {
            scanner->is_in_comment = !span_starts(text, "-->");
            text = span_from(text, 1);
        } else if (byte == '[' || span_starts(text, "![")) {
            scanner->images = scanner->images << 1 | (byte == '!');
            scanner->brackets += scanner->brackets < BRACKETS_MAX;
            text = span_from(text, 1 + (byte == '!'));
        } else if (byte == ']') {
            text = after_bracket(scanner, text);
        } else if (byte == '`') {
            text = after_code(text, &unclosed);
        } else if (byte == '<') {
            text = after_tag(scanner, text);
        } else if (starts_url(text)) {
            text = after_bare_url(scanner, text, false);
        } else {
            text = span_from(text, byte == '\\' && text.length > 1 ? 2 : 1);
        }
    }
}

static bool read_definition(link_scanner *scanner, write_span line) {
    const uint8_t *end = line.data[0] == '[' ? memchr(line.data, ']', line.length) : NULL;
    if (end == NULL || span_starts(line, "[^") || scanner->is_in_comment) return false;
    write_span rest = span_from(line, (size_t)(end - line.data));
    if (!span_starts(rest, "]:")) return false;
    rest = span_from(rest, 2);
    write_span url = take_destination(&rest);
    if (!ends_destination(rest, false)) return false;
    put_link(scanner, url);
    return true;
}

static void read_line(link_scanner *scanner, write_span line) {
    line = span_trim(line);
    while (span_starts(line, ">")) line = span_trim(span_from(line, 1));
    if (line.length == 0) {
        scanner->brackets = 0;
        return;
    }
    uint8_t first = line.data[0];
    size_t run = first == '`' || first == '~' ? run_length(line, first) : 0;
    if (scanner->fence_length > 0) {
        if (first == scanner->fence && run >= scanner->fence_length && run == line.length)
            scanner->fence_length = 0;
    } else if (run >= 3 && (first == '~' || memchr(line.data + run, '`', line.length - run) == NULL)) {
        scanner->fence = first;
        scanner->fence_length = run;
    } else if (!read_definition(scanner, line)) {
        read_inline(scanner, line);
    }
}

int mocra_content_markdown_links(const uint8_t *data, size_t length, mocra_content_output *out) {
    bool failed = false;
    link_scanner scanner = {.out = {.failed = &failed}};
    for (size_t start = 0; start < length;) {
        const uint8_t *end = memchr(data + start, '\n', length - start);
        size_t size = end != NULL ? (size_t)(end - data) - start : length - start;
        read_line(&scanner, (write_span){data + start, size});
        start += size + 1;
    }
    if (failed) {
        free(scanner.out.data);
        return -ENOMEM;
    }
    *out = (mocra_content_output){scanner.out.data, scanner.out.length, false};
    return 0;
}
