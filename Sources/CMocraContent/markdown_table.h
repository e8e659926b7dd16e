// Lays a table's cells out on a grid. A cell that spans several places is written in the first of them.
#ifndef MOCRA_MARKDOWN_TABLE_H
#define MOCRA_MARKDOWN_TABLE_H

#include "markdown_lines.h"
#include "write_page.h"

// Writes a table of data. `put_cell` appends the Markdown of one cell to the page's output.
void mocra_markdown_table(write_page *page, markdown_lines *lines, uint32_t table, void *context,
                          void (*put_cell)(void *, uint32_t));

#endif
