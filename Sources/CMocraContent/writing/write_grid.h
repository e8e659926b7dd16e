// Lays a table's cells out on a grid, for Markdown and plain text. A cell that spans several places is
// repeated in each of them.
#ifndef MOCRA_WRITE_GRID_H
#define MOCRA_WRITE_GRID_H

#include "write_page.h"

// Spans are ignored in a table where they would reach past this column.
enum { GRID_SPAN_COLUMNS_MAX = 256 };

typedef struct write_grid {
    write_page *page;
    uint32_t table;
    bool has_spans;
    // Whether short rows get empty cells at their end.
    bool pads;
    size_t columns;
    // The current row, its number, and its next free column.
    uint32_t row;
    size_t row_number;
    size_t column;
    // By column: the first row that no cell from above covers, and that cell with its place in the output.
    struct write_cover {
        size_t free_from;
        uint32_t cell;
        size_t start;
        size_t length;
    } covers[GRID_SPAN_COLUMNS_MAX];
} write_grid;

// Appends one cell to the page's output.
typedef void (*write_cell_writer)(void *context, uint32_t cell);

void mocra_write_grid_init(write_grid *grid, write_page *page, uint32_t table);

// Moves to the next row that has content. Returns false after the last.
bool mocra_write_grid_next_row(write_grid *grid);

// Writes the places of the current row, each followed by a tab, or in Markdown by a pipe.
void mocra_write_grid_row(write_grid *grid, bool pads, void *context, write_cell_writer put_cell);

// The first cell from a node on, among its siblings; 0 if none.
static inline uint32_t cell_from(const write_page *page, uint32_t node) {
    while (node != 0 && page->facts[node].role != ROLE_CELL) node = page->nodes[node].next;
    return node;
}

#endif
