// See markdown_table.h.
#include "markdown_table.h"

// Spans are ignored in a table where they would reach past SPAN_COLUMNS_MAX, or make more places than the
// budget allows. Short rows are padded within the same budget; renderers pad the others.
enum { SPAN_COLUMNS_MAX = 256, PLACES_PER_CELL_MAX = 16 };

typedef struct table_grid {
    write_page *page;
    uint32_t table;
    bool has_spans;
    size_t columns;
    size_t rows;
    size_t cells;
    size_t places;
    // The current row, its number, and its next free column.
    uint32_t row;
    size_t row_number;
    size_t column;
    // By column, the number of the first row that no cell from above covers.
    size_t free_from[SPAN_COLUMNS_MAX];
} table_grid;

// Moves to the next row, or to the first if there is no current one. Returns false after the last.
static bool next_row(table_grid *grid) {
    const write_page *page = grid->page;
    uint32_t node = grid->row != 0 ? mocra_html_tree_skip(page->tree, grid->row, grid->table)
                                   : page->nodes[grid->table].first_child;
    while (node != 0 && page->facts[node].role != ROLE_ROW) {
        bool is_group = page->facts[node].role == ROLE_BLOCK && page->nodes[node].parent == grid->table;
        node = is_group ? mocra_html_tree_next(page->tree, node, grid->table)
                        : mocra_html_tree_skip(page->tree, node, grid->table);
    }
    // Spans end with their row group.
    if (node != 0 && (grid->row == 0 || page->nodes[node].parent != page->nodes[grid->row].parent))
        memset(grid->free_from, 0, sizeof(grid->free_from));
    grid->row = node;
    grid->row_number++;
    grid->column = 0;
    return node != 0;
}

static uint32_t cell_from(const write_page *page, uint32_t node) {
    while (node != 0 && page->facts[node].role != ROLE_CELL) node = page->nodes[node].next;
    return node;
}

// Returns the column of the current row's next cell.
static size_t place_cell(table_grid *grid, uint32_t cell) {
    if (!grid->has_spans) return grid->column++;
    while (grid->column < SPAN_COLUMNS_MAX && grid->free_from[grid->column] > grid->row_number)
        grid->column++;
    size_t column = grid->column;
    uint32_t width = mocra_write_number(grid->page, cell, "colspan", 1);
    uint32_t height = mocra_write_number(grid->page, cell, "rowspan", 1);
    grid->column += width > 0 ? width : 1;
    for (size_t covered = column; height != 1 && covered < grid->column && covered < SPAN_COLUMNS_MAX;
         covered++)
        grid->free_from[covered] = height == 0 ? SIZE_MAX : grid->row_number + height;
    return column;
}

static void measure(table_grid *grid) {
    const write_page *page = grid->page;
    grid->columns = grid->rows = grid->cells = grid->places = 0;
    while (next_row(grid)) {
        size_t width = 0;
        for (uint32_t cell = cell_from(page, page->nodes[grid->row].first_child); cell != 0;
             cell = cell_from(page, page->nodes[cell].next)) {
            width = place_cell(grid, cell) + 1;
            grid->cells++;
        }
        if (width > grid->columns) grid->columns = width;
        grid->places += width;
        grid->rows++;
    }
}

static bool is_header(const write_page *page, uint32_t row) {
    if (page->nodes[page->nodes[row].parent].element == MOCRA_HTML_THEAD) return true;
    // Many tables have bold text instead of header cells.
    for (uint32_t cell = cell_from(page, page->nodes[row].first_child); cell != 0;
         cell = cell_from(page, page->nodes[cell].next))
        if (page->nodes[cell].element != MOCRA_HTML_TH && page->facts[cell].contents & HAS_PLAIN_TEXT)
            return false;
    return page->facts[row].contents & HAS_TEXT;
}

static void put_places(write_buffer *out, const char *place, size_t count) {
    while (count-- > 0) put_string(out, place);
}

static void put_delimiter_row(const table_grid *grid, markdown_lines *lines) {
    mocra_markdown_new_line(lines);
    put_byte(lines->out, '|');
    put_places(lines->out, " --- |", grid->columns);
}

void mocra_markdown_table(write_page *page, markdown_lines *lines, uint32_t table, void *context,
                          void (*put_cell)(void *, uint32_t)) {
    table_grid grid = {.page = page, .table = table, .has_spans = true};
    measure(&grid);
    size_t places_max = grid.cells * PLACES_PER_CELL_MAX;
    if (grid.columns > SPAN_COLUMNS_MAX || grid.places > places_max) {
        grid.has_spans = false;
        measure(&grid);
    }
    bool pads = grid.rows * grid.columns <= places_max;
    bool has_started = false;
    while (!is_stopped(page) && next_row(&grid)) {
        uint32_t first = cell_from(page, page->nodes[grid.row].first_child);
        if (!(page->facts[grid.row].contents & HAS_CONTENT)) {
            for (uint32_t cell = first; cell != 0; cell = cell_from(page, page->nodes[cell].next))
                place_cell(&grid, cell);
            continue;
        }
        bool is_header_row = !has_started && is_header(page, grid.row);
        if (!has_started) mocra_markdown_start_block(lines, false);
        if (!has_started && !is_header_row) {
            // Markdown has no table without a header, so it gets an empty one.
            put_byte(&page->out, '|');
            put_places(&page->out, " |", grid.columns);
            put_delimiter_row(&grid, lines);
        }
        has_started = true;
        if (!is_header_row) mocra_markdown_new_line(lines);
        put_byte(&page->out, '|');
        size_t written = 0;
        for (uint32_t cell = first; cell != 0; cell = cell_from(page, page->nodes[cell].next)) {
            size_t column = place_cell(&grid, cell);
            put_places(&page->out, " |", column - written);
            put_byte(&page->out, ' ');
            put_cell(context, cell);
            put_string(&page->out, last_byte(&page->out) == ' ' ? "|" : " |");
            written = column + 1;
        }
        if (pads || is_header_row) put_places(&page->out, " |", grid.columns - written);
        if (is_header_row) put_delimiter_row(&grid, lines);
    }
}
