// Writes a table of data with pipes, or with HTML tags where its cells hold blocks.
#ifndef MOCRA_MARKDOWN_TABLE_H
#define MOCRA_MARKDOWN_TABLE_H

#include "../writing/write_grid.h"
#include "markdown_lines.h"

// `put_cell` appends the Markdown of one cell to the page's output.
void mocra_markdown_table(write_page *page, markdown_lines *lines, uint32_t table, void *context,
                          write_cell_writer put_cell);

// These two write the tags of a table, a row or a cell. Tags collect in `tags`, until a cell needs Markdown
// or the table ends. The first returns whether the element's content is still to be written.
bool mocra_markdown_open_tag(write_page *page, markdown_lines *lines, write_buffer *tags, uint32_t node);
void mocra_markdown_close_tag(write_page *page, markdown_lines *lines, write_buffer *tags, uint32_t node);

#endif
