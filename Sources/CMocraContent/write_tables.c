// Tells tables of data from tables that only arrange blocks.
#include "write_page.h"

// Calls `visit` for each written row of a table. XHTML may have rows without a row group.
static void each_row(write_page *page, uint32_t table, void *context,
                     void (*visit)(write_page *, uint32_t, void *)) {
    const mocra_html_node *nodes = page->nodes;
    for (uint32_t child = nodes[table].first_child; child != 0; child = nodes[child].next) {
        if (page->facts[child].role != ROLE_BLOCK) continue;
        if (nodes[child].element == MOCRA_HTML_TR) {
            visit(page, child, context);
        } else if (mocra_html_traits[nodes[child].element] & MOCRA_HTML_TABLE_PART) {
            for (uint32_t row = nodes[child].first_child; row != 0; row = nodes[row].next)
                if (nodes[row].element == MOCRA_HTML_TR && page->facts[row].role == ROLE_BLOCK)
                    visit(page, row, context);
        }
    }
}

static bool is_cell(const write_page *page, uint32_t node) {
    uint8_t element = page->nodes[node].element;
    return (element == MOCRA_HTML_TD || element == MOCRA_HTML_TH) && page->facts[node].role != ROLE_SKIP;
}

// Counts only the rows and cells that have content.
typedef struct table_size {
    uint32_t rows;
    uint32_t columns;
} table_size;

static void measure_row(write_page *page, uint32_t row, void *context) {
    table_size *size = context;
    uint32_t cells = 0;
    for (uint32_t cell = page->nodes[row].first_child; cell != 0; cell = page->nodes[cell].next)
        cells += is_cell(page, cell) && page->facts[cell].contents & HAS_CONTENT;
    size->rows += cells > 0;
    if (cells > size->columns) size->columns = cells;
}

static void mark_row(write_page *page, uint32_t row, void *context) {
    (void)context;
    page->facts[row].role = ROLE_ROW;
    for (uint32_t cell = page->nodes[row].first_child; cell != 0; cell = page->nodes[cell].next)
        if (is_cell(page, cell)) page->facts[cell].role = ROLE_CELL;
}

write_role mocra_write_table_role(write_page *page, uint32_t table) {
    write_facts facts = page->facts[table];
    if (facts.contents & HAS_CODE_CELL && !(facts.contents & (HAS_PRE | HAS_TABLE))) return ROLE_PRE;
    if (facts.hints & HINT_PRESENTATION || facts.contents & HAS_TABLE) return ROLE_BLOCK;
    table_size size = {0};
    each_row(page, table, &size, measure_row);
    if (size.rows < 2 && (size.columns < 2 || facts.contents & HAS_BLOCK)) return ROLE_BLOCK;
    if (!(facts.contents & HAS_HEADER_CELL) &&
        (size.columns < 2 || facts.contents & (HAS_HEADING | HAS_PRE | HAS_QUOTE)))
        return ROLE_BLOCK;
    each_row(page, table, NULL, mark_row);
    return ROLE_TABLE;
}
