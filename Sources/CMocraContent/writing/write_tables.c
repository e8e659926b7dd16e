// Tells tables of data from tables that only arrange blocks.
#include "write_page.h"

static bool is_row(const write_page *page, uint32_t node) {
    write_facts facts = page->facts[node];
    return facts.role == ROLE_BLOCK && (page->nodes[node].element == MOCRA_HTML_TR || facts.hints & HINT_ROW);
}

// Calls `visit` for each written row of a table. XHTML may have rows without a row group. Returns whether all
// content but a caption is in those rows.
static bool each_row(write_page *page, uint32_t table, void *context,
                     void (*visit)(write_page *, uint32_t, void *)) {
    const mocra_html_node *nodes = page->nodes;
    bool is_regular = true;
    for (uint32_t child = nodes[table].first_child; child != 0; child = nodes[child].next) {
        if (is_row(page, child)) {
            visit(page, child, context);
        } else if (page->facts[child].role != ROLE_BLOCK) {
            is_regular &= !(page->facts[child].contents & HAS_CONTENT);
        } else if (nodes[child].element != MOCRA_HTML_CAPTION) {
            for (uint32_t row = nodes[child].first_child; row != 0; row = nodes[row].next) {
                if (is_row(page, row))
                    visit(page, row, context);
                else
                    is_regular &= !(page->facts[row].contents & HAS_CONTENT);
            }
        }
    }
    return is_regular;
}

static bool is_cell(const write_page *page, uint32_t node) {
    uint8_t element = page->nodes[node].element;
    write_facts facts = page->facts[node];
    if (facts.hints & HINT_CELL && (facts.role == ROLE_SPACED || facts.role == ROLE_BLOCK)) return true;
    return (element == MOCRA_HTML_TD || element == MOCRA_HTML_TH) && facts.role == ROLE_BLOCK;
}

// Counts only the rows and cells that have content.
typedef struct table_size {
    uint32_t rows;
    uint32_t columns;
    // The header cells of its own, and content that is in no cell.
    uint32_t headers;
    bool has_stray_content;
} table_size;

static void measure_row(write_page *page, uint32_t row, void *context) {
    table_size *size = context;
    uint32_t cells = 0;
    for (uint32_t cell = page->nodes[row].first_child; cell != 0; cell = page->nodes[cell].next) {
        if (!(page->facts[cell].contents & HAS_CONTENT)) continue;
        cells += is_cell(page, cell);
        size->headers += is_header_cell(page, cell);
        size->has_stray_content |= !is_cell(page, cell);
    }
    size->rows += cells > 0;
    if (cells > size->columns) size->columns = cells;
}

static void mark_row(write_page *page, uint32_t row, void *context) {
    uint32_t hints = *(const uint32_t *)context;
    page->facts[row].role = ROLE_ROW;
    page->facts[row].hints |= hints;
    for (uint32_t cell = page->nodes[row].first_child; cell != 0; cell = page->nodes[cell].next) {
        if (!is_cell(page, cell)) continue;
        page->facts[cell].role = ROLE_CELL;
        page->facts[cell].hints |= hints;
    }
}

write_role mocra_write_table_role(write_page *page, uint32_t table) {
    write_facts facts = page->facts[table];
    if (facts.contents & HAS_CODE_CELL && !(facts.contents & (HAS_PRE | HAS_TABLE))) return ROLE_PRE;
    if (facts.hints & HINT_PRESENTATION) return ROLE_BLOCK;
    table_size size = {0};
    if (!each_row(page, table, &size, measure_row) || size.has_stray_content) return ROLE_BLOCK;
    if (size.rows < 2 && (size.columns < 2 || facts.contents & HAS_BLOCK)) return ROLE_BLOCK;
    if (size.headers == 0 && (size.columns < 2 || facts.contents & (HAS_HEADING | HAS_PRE | HAS_QUOTE)))
        return ROLE_BLOCK;
    if (facts.contents & HAS_TABLE && (size.headers < 2 || size.columns < 2)) return ROLE_BLOCK;
    uint32_t hints = facts.contents & (HAS_TABLE | HAS_PRE | HAS_ORDERED_LIST) ? HINT_TAGGED : 0;
    page->facts[table].hints |= hints;
    each_row(page, table, &hints, mark_row);
    return ROLE_TABLE;
}
