// See markdown_table.h.
#include "markdown_table.h"

static bool is_header(const write_page *page, uint32_t row) {
    if (page->nodes[page->nodes[row].parent].element == MOCRA_HTML_THEAD) return true;
    // Many tables have bold text instead of header cells.
    for (uint32_t cell = cell_from(page, page->nodes[row].first_child); cell != 0;
         cell = cell_from(page, page->nodes[cell].next))
        if (!is_header_cell(page, cell) && page->facts[cell].contents & HAS_PLAIN_TEXT) return false;
    return page->facts[row].contents & HAS_TEXT;
}

static void put_uniform_row(write_buffer *out, const char *place, size_t count) {
    put_byte(out, '|');
    while (count-- > 0) put_string(out, place);
}

static void put_delimiter_row(const write_grid *grid, markdown_lines *lines) {
    mocra_markdown_new_line(lines);
    put_uniform_row(lines->out, " --- |", grid->columns);
}

void mocra_markdown_table(write_page *page, markdown_lines *lines, uint32_t table, void *context,
                          write_cell_writer put_cell) {
    write_grid grid;
    mocra_write_grid_init(&grid, page, table);
    for (bool is_first = true; mocra_write_grid_next_row(&grid); is_first = false) {
        bool is_header_row = is_first && is_header(page, grid.row);
        if (is_first) mocra_markdown_start_block(lines, false);
        if (is_first && !is_header_row) {
            // Markdown has no table without a header, so it gets an empty one.
            put_uniform_row(&page->out, " |", grid.columns);
            put_delimiter_row(&grid, lines);
        }
        if (!is_header_row) mocra_markdown_new_line(lines);
        put_byte(&page->out, '|');
        mocra_write_grid_row(&grid, grid.pads || is_header_row, context, put_cell);
        if (is_header_row) put_delimiter_row(&grid, lines);
    }
}

static const char *name_of(const write_page *page, uint32_t node) {
    write_role role = page->facts[node].role;
    return role == ROLE_TABLE ? "table" : role == ROLE_ROW ? "tr" : is_header_cell(page, node) ? "th" : "td";
}

static void flush(markdown_lines *lines, write_buffer *tags) {
    lines->has_rule = false;
    mocra_markdown_start_block(lines, false);
    mocra_markdown_put_lines(lines, span_of(tags));
    tags->length = 0;
}

// A renderer reads Markdown between tags only after a blank line, which plain text does not need.
static bool put_plain_cell(write_page *page, write_buffer *tags, uint32_t cell) {
    if (!(page->facts[cell].contents & HAS_CONTENT)) return true;
    uint32_t node = cell;
    while (page->facts[node].role == ROLE_CELL || page->facts[node].role == ROLE_BLOCK) {
        if (page->nodes[node].first_child != page->nodes[node].last_child) return false;
        node = page->nodes[node].first_child;
    }
    write_facts facts = page->facts[node];
    if (facts.role != ROLE_TEXT || facts.hints & (HINT_STRUCK | HINT_KEEPS_LINES)) return false;
    bool gap = false;
    page->code.length = 0;
    mocra_write_collapse(&page->code, text_of(page, node), &gap);
    mocra_write_escaped(tags, span_of(&page->code), false);
    return true;
}

bool mocra_markdown_open_tag(write_page *page, markdown_lines *lines, write_buffer *tags, uint32_t node) {
    write_role role = page->facts[node].role;
    put_string(tags, role == ROLE_ROW && tags->length > 0 ? "\n<" : "<");
    put_string(tags, name_of(page, node));
    if (role == ROLE_CELL) {
        mocra_write_number_attribute(page, tags, node, "colspan");
        mocra_write_number_attribute(page, tags, node, "rowspan");
    }
    put_byte(tags, '>');
    if (role != ROLE_CELL) return true;
    bool is_plain = put_plain_cell(page, tags, node);
    if (is_plain)
        mocra_markdown_close_tag(page, lines, tags, node);
    else
        flush(lines, tags);
    return !is_plain;
}

void mocra_markdown_close_tag(write_page *page, markdown_lines *lines, write_buffer *tags, uint32_t node) {
    bool is_table = page->facts[node].role == ROLE_TABLE;
    put_string(tags, is_table && tags->length > 0 ? "\n</" : "</");
    put_string(tags, name_of(page, node));
    put_byte(tags, '>');
    if (is_table) flush(lines, tags);
}
