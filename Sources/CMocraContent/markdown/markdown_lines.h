// Writes blocks inside lists and quotes. A container's marker is written with its first block, so that empty
// ones leave no trace.
#ifndef MOCRA_MARKDOWN_LINES_H
#define MOCRA_MARKDOWN_LINES_H

#include "../writing/write_buffer.h"

// Deeper lists and quotes are written at this depth.
enum { MARKDOWN_DEPTH_MAX = 16, MARKDOWN_NUMBER_MAX = 999999999 };

typedef struct markdown_container {
    uint32_t node;
    // '>' for a quote, '-' or '*' for a bullet list, and '.' or ')' for an ordered list.
    uint8_t marker;
    // False for a list before its first item. An item lasts until the next one starts.
    bool is_active;
    // The quote or the current item has no block yet.
    bool is_fresh;
    bool has_written;
    // ' ' or 'x' if the current item is a task, or else 0.
    uint8_t task;
    uint8_t indent;
    // The `type` of an `ol` element, or else 0.
    uint8_t numbering;
    bool is_reversed;
    int64_t number;
    int64_t next_number;
    int64_t written_number;
    // What follows the bullet of an item such as "b." or "iv.", for which Markdown has no marker.
    char label[24];
} markdown_container;

typedef struct markdown_lines {
    write_buffer *out;
    size_t out_bytes_max;
    markdown_container containers[MARKDOWN_DEPTH_MAX];
    size_t depth;
    // The markers of the active containers around the last block.
    uint8_t last_markers[MARKDOWN_DEPTH_MAX + 1];
    bool was_paragraph;
    // A rule is pending. It is written only between two blocks, and not between the items of a list.
    bool has_rule;
    // What starts each further line of the current block.
    uint8_t prefix[MARKDOWN_DEPTH_MAX * sizeof("999999999. ")];
    size_t prefix_length;
} markdown_lines;

// Writes the separator and the markers before a block.
void mocra_markdown_start_block(markdown_lines *lines, bool is_paragraph);
// Starts another line of the current block.
void mocra_markdown_new_line(markdown_lines *lines);
// Continues the current block with text that may have several lines.
void mocra_markdown_put_lines(markdown_lines *lines, write_span text);

static inline bool is_ordered(const markdown_container *container) {
    return container->marker == '.' || container->marker == ')';
}

#endif
