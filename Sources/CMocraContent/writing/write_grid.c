// See write_grid.h.
#include "write_grid.h"

// Spans and padding may make this many places for each cell.
enum { PLACES_PER_CELL_MAX = 16 };

typedef struct grid_size {
    size_t rows;
    size_t cells;
    size_t places;
} grid_size;

// Moves to the next row, or to the first if there is no current one. Returns false after the last.
static bool next_row(write_grid *grid) {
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
        memset(grid->covers, 0, sizeof(grid->covers));
    grid->row = node;
    grid->row_number++;
    grid->column = 0;
    return node != 0;
}

static bool is_covered(const write_grid *grid, size_t column) {
    return column < GRID_SPAN_COLUMNS_MAX && grid->covers[column].free_from > grid->row_number;
}

// Returns the column of the current row's next cell, and moves to the end of its span.
static size_t place_cell(write_grid *grid, uint32_t cell) {
    if (!grid->has_spans) return grid->column++;
    while (is_covered(grid, grid->column)) grid->column++;
    size_t column = grid->column;
    uint32_t width = mocra_write_number(grid->page, cell, "colspan", 1);
    uint32_t height = mocra_write_number(grid->page, cell, "rowspan", 1);
    grid->column += width > 0 ? width : 1;
    for (size_t covered = column; covered < grid->column && covered < GRID_SPAN_COLUMNS_MAX; covered++)
        if (!is_covered(grid, covered))
            grid->covers[covered] = (struct write_cover){
                .cell = cell, .free_from = height == 0 ? SIZE_MAX : grid->row_number + height};
    return column;
}

static uint32_t first_cell(const write_grid *grid) {
    return cell_from(grid->page, grid->page->nodes[grid->row].first_child);
}

static uint32_t next_cell(const write_grid *grid, uint32_t cell) {
    return cell_from(grid->page, grid->page->nodes[cell].next);
}

static grid_size measure(write_grid *grid) {
    grid_size size = {0};
    grid->columns = 0;
    while (next_row(grid)) {
        size_t width = 0;
        for (uint32_t cell = first_cell(grid); cell != 0; cell = next_cell(grid, cell)) {
            width = place_cell(grid, cell) + 1;
            size.cells++;
        }
        if (width > grid->columns) grid->columns = width;
        size.places += width;
        size.rows++;
    }
    return size;
}

void mocra_write_grid_init(write_grid *grid, write_page *page, uint32_t table) {
    *grid = (write_grid){.page = page, .table = table, .has_spans = true};
    grid_size size = measure(grid);
    if (grid->columns > GRID_SPAN_COLUMNS_MAX || size.places > size.cells * PLACES_PER_CELL_MAX) {
        grid->has_spans = false;
        size = measure(grid);
        memset(grid->covers, 0, sizeof(grid->covers));
    }
    grid->pads = size.rows * grid->columns <= size.cells * PLACES_PER_CELL_MAX;
}

bool mocra_write_grid_next_row(write_grid *grid) {
    while (!is_stopped(grid->page) && next_row(grid)) {
        if (grid->page->facts[grid->row].contents & HAS_CONTENT) return true;
        for (uint32_t cell = first_cell(grid); cell != 0; cell = next_cell(grid, cell))
            place_cell(grid, cell);
    }
    return false;
}

static bool is_markdown(const write_grid *grid) {
    return grid->page->options->format == MOCRA_CONTENT_MARKDOWN;
}

static void start_place(const write_grid *grid) {
    if (is_markdown(grid)) put_byte(&grid->page->out, ' ');
}

static void end_place(const write_grid *grid) {
    write_buffer *out = &grid->page->out;
    put_string(out, !is_markdown(grid) ? "\t" : last_byte(out) == ' ' ? "|" : " |");
}

// Repeats may take a quarter of the output's limit, so that they do not cut off the page.
static void put_repeat(const write_grid *grid, struct write_cover cover) {
    write_page *page = grid->page;
    start_place(grid);
    if (page->repeated_bytes + cover.length <= page->out_bytes_max / 4 && reserve(&page->out, cover.length)) {
        page->repeated_bytes += cover.length;
        put_bytes(&page->out, page->out.data + cover.start, cover.length);
    }
    end_place(grid);
}

static void put_covered(const write_grid *grid, size_t first, size_t end) {
    for (size_t column = first; column < end; column++)
        put_repeat(grid, is_covered(grid, column) ? grid->covers[column] : (struct write_cover){0});
}

void mocra_write_grid_row(write_grid *grid, bool pads, void *context, write_cell_writer put_cell) {
    write_buffer *out = &grid->page->out;
    size_t written = 0;
    for (uint32_t cell = first_cell(grid); cell != 0; cell = next_cell(grid, cell)) {
        size_t column = place_cell(grid, cell);
        put_covered(grid, written, column);
        start_place(grid);
        size_t start = out->length;
        put_cell(context, cell);
        size_t length = out->length - start;
        end_place(grid);
        written = column + 1;
        // A cell that is the whole row is a heading or a note, and no value of the columns.
        bool is_whole_row = column == 0 && grid->column >= grid->columns;
        size_t end = is_whole_row ? written : grid->column < grid->columns ? grid->column : grid->columns;
        for (size_t covered = column; grid->has_spans && covered < end; covered++) {
            // Where spans overlap, the cell from above stays.
            if (grid->covers[covered].cell != cell) continue;
            grid->covers[covered].start = start;
            grid->covers[covered].length = length;
        }
        for (; written < end && (pads || next_cell(grid, cell) != 0); written++)
            put_repeat(grid, grid->covers[written]);
    }
    if (pads) put_covered(grid, written, grid->columns);
}
