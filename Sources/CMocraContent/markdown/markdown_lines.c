// See markdown_lines.h.
#include "markdown_lines.h"

#include <stdio.h>

static void add_to_prefix(markdown_lines *lines, const markdown_container *container) {
    memset(lines->prefix + lines->prefix_length, ' ', container->indent);
    if (container->marker == '>') lines->prefix[lines->prefix_length] = '>';
    lines->prefix_length += container->indent;
}

static void put_empty_line(markdown_lines *lines) {
    size_t length = lines->prefix_length;
    while (length > 0 && lines->prefix[length - 1] == ' ') length--;
    put_byte(lines->out, '\n');
    put_bytes(lines->out, lines->prefix, length);
}

void mocra_markdown_new_line(markdown_lines *lines) {
    put_byte(lines->out, '\n');
    put_bytes(lines->out, lines->prefix, lines->prefix_length);
}

// `has_text` is true if a paragraph follows directly.
static void put_marker(markdown_lines *lines, markdown_container *container, bool has_text) {
    size_t start = lines->out->length;
    if (is_ordered(container)) {
        char digits[16];
        put_bytes(lines->out, digits,
                  (size_t)snprintf(digits, sizeof(digits), "%u", (unsigned)container->number));
        container->written_number = container->number;
    }
    put_byte(lines->out, container->marker);
    put_byte(lines->out, ' ');
    container->indent = (uint8_t)(lines->out->length - start);
    container->is_fresh = false;
    container->has_written = true;
    add_to_prefix(lines, container);
    if (container->label[0] == '\0') return;
    put_string(lines->out, container->label);
    container->task = 0;
    if (has_text) {
        put_byte(lines->out, ' ');
    } else {
        put_empty_line(lines);
        mocra_markdown_new_line(lines);
    }
}

// Whether a new item needs no blank line before it: it continues a list, or starts one below its parent's
// text.
static bool is_tight(const markdown_lines *lines, const markdown_container *item,
                     const markdown_container *parent, uint8_t last_marker) {
    if (item->marker == '>') return false;
    if (item->has_written) return true;
    return parent != NULL && parent->marker != '>' && lines->was_paragraph && last_marker == 0 &&
           (!is_ordered(item) || item->number == 1);
}

void mocra_markdown_start_block(markdown_lines *lines, bool is_paragraph) {
    markdown_container *active[MARKDOWN_DEPTH_MAX];
    size_t count = 0;
    for (size_t index = 0; index < lines->depth; index++)
        if (lines->containers[index].is_active) active[count++] = &lines->containers[index];
    size_t level = 0;
    lines->prefix_length = 0;
    for (; level < count && !active[level]->is_fresh; level++) add_to_prefix(lines, active[level]);
    markdown_container *first = level < count ? active[level] : NULL;
    // A renderer reads only a list's first number, so a new list starts where the count does not go up by
    // one.
    if (first != NULL && is_ordered(first) && first->number != first->written_number + 1)
        first->has_written = false;
    if (lines->out->length > 0) {
        if (lines->has_rule && (first == NULL || !first->has_written)) {
            put_empty_line(lines);
            mocra_markdown_new_line(lines);
            put_string(lines->out, "---");
            lines->was_paragraph = false;
            lines->last_markers[level] = 0;
        }
        if (first == NULL ||
            !is_tight(lines, first, level > 0 ? active[level - 1] : NULL, lines->last_markers[level]))
            put_empty_line(lines);
        mocra_markdown_new_line(lines);
    }
    // Two lists in a row would merge if they had the same marker.
    if (first != NULL && first->marker != '>' && !first->has_written &&
        first->marker == lines->last_markers[level])
        first->marker = first->marker == '.'   ? ')'
                        : first->marker == ')' ? '.'
                        : first->marker == '-' ? '*'
                                               : '-';
    for (size_t index = level; index < count; index++)
        put_marker(lines, active[index], is_paragraph && index + 1 == count);
    // GitHub sees a task only after the first marker of a line.
    if (level + 1 == count && is_paragraph && first->task != 0)
        put_string(lines->out, first->task == 'x' ? "[x] " : "[ ] ");
    for (size_t index = 0; index <= MARKDOWN_DEPTH_MAX; index++)
        lines->last_markers[index] = index < count ? active[index]->marker : 0;
    lines->was_paragraph = is_paragraph;
    lines->has_rule = false;
}

void mocra_markdown_put_lines(markdown_lines *lines, write_span text) {
    const uint8_t *end;
    while (lines->prefix_length > 0 && text.length > 0 &&
           (end = memchr(text.data, '\n', text.length)) != NULL) {
        if (lines->out->length > lines->out_bytes_max) return;
        put_bytes(lines->out, text.data, (size_t)(end - text.data));
        text = span_from(text, (size_t)(end - text.data) + 1);
        if (text.length == 0 || text.data[0] == '\n')
            put_empty_line(lines);
        else
            mocra_markdown_new_line(lines);
    }
    put_span(lines->out, text);
}
