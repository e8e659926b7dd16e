// Poppler reads a table column by column. Lines on one baseline are a row, unless a gutter between two
// columns of running text separates them.
#include <stdlib.h>

#include "pdf_page.h"

enum { OPEN_TABLES_MAX = 8 };

typedef struct table_finder {
    pdf_page *page;
    pdf_line *lines;
    // The latest rows, which a row below may continue.
    uint32_t open[OPEN_TABLES_MAX];
    size_t rows;
} table_finder;

// Whether two lines belong to adjacent columns of running text, and so form no table row. This works even
// where no gutter could be measured.
static bool are_columns(const table_finder *finder, const pdf_line *left, const pdf_line *right) {
    const pdf_page *page = finder->page;
    return left->block != right->block && left->words > 2 && right->words > 2 &&
           pdf_is_prose(page, left->block, 2) && pdf_is_prose(page, right->block, 2);
}

static float row_bottom(const pdf_line *lines, uint32_t row) {
    float bottom = lines[row].area.bottom;
    for (uint32_t cell = row; cell != MOCRA_PDF_NONE; cell = lines[cell].right)
        for (uint32_t part = cell; part != MOCRA_PDF_NONE; part = lines[part].below)
            if (lines[part].area.bottom > bottom) bottom = lines[part].area.bottom;
    return bottom;
}

static void add_row(table_finder *finder, const pdf_place *cells, size_t count) {
    pdf_line *lines = finder->lines, *first = &lines[cells[0].index];
    for (size_t index = 0; index < count; index++) {
        for (uint32_t part = cells[index].index; part != MOCRA_PDF_NONE; part = lines[part].below)
            lines[part].row = cells[0].index;
        if (index > 0) lines[cells[index - 1].index].right = cells[index].index;
    }
    first->table = cells[0].index;
    first->row_right = lines[cells[count - 1].index].area.right;
    for (size_t age = 1; age <= OPEN_TABLES_MAX && age <= finder->rows; age++) {
        uint32_t row = finder->open[(finder->rows - age) % OPEN_TABLES_MAX];
        if (lines[row].next_row != MOCRA_PDF_NONE ||
            pdf_overlap(first->area.left, first->row_right, lines[row].area.left, lines[row].row_right) <= 0)
            continue;
        if (first->area.top - row_bottom(lines, row) < 2.2f * pdf_height(first->area)) {
            lines[row].next_row = cells[0].index;
            first->table = lines[row].table;
        }
        break;
    }
    finder->open[finder->rows++ % OPEN_TABLES_MAX] = cells[0].index;
}

// A line alone on its baseline may continue the cell above it in its block. Otherwise it ends the tables
// above it.
static void add_single(table_finder *finder, uint32_t index) {
    pdf_line *lines = finder->lines, *line = &lines[index];
    if (index > 0 && line[-1].block == line->block && line[-1].row != MOCRA_PDF_NONE &&
        line->below == MOCRA_PDF_NONE) {
        const pdf_line *row = &lines[line[-1].row];
        // A line below a row's first cell is as likely to be ordinary text as a continuation of that cell.
        float limit = row->right != MOCRA_PDF_NONE ? lines[row->right].area.left : 0;
        bool fits =
            line[-1].area.left >= limit ? line->area.left > row->area.right : line->area.right < limit;
        if (fits && row->next_row == MOCRA_PDF_NONE) {
            line[-1].below = index;
            line->row = line[-1].row;
            return;
        }
    }
    for (size_t slot = 0; slot < OPEN_TABLES_MAX && slot < finder->rows; slot++) {
        pdf_line *row = &lines[finder->open[slot]];
        if (pdf_overlap(line->area.left, line->area.right, row->area.left, row->row_right) > 0)
            row->row_right = row->area.left;
    }
}

// Divides the lines of one baseline, from left to right, at the gutters.
static void add_band(table_finder *finder, pdf_place *band, size_t count) {
    const pdf_page *page = finder->page;
    const pdf_line *lines = finder->lines;
    bool has_prose = false;
    for (size_t index = 0; index < count; index++) {
        const pdf_line *line = &lines[band[index].index];
        band[index].position = line->area.left;
        has_prose |= line->words > 4 || pdf_is_prose(page, line->block, 2);
    }
    mocra_pdf_sort(band, count);
    // A table may be as wide as the page.
    bool is_wide = count >= 4 && !has_prose;
    size_t start = 0;
    for (size_t end = 1; end <= count; end++) {
        const pdf_line *left = &lines[band[end - 1].index], *right = &lines[band[end % count].index];
        bool may_cross = is_wide && end - start >= 2 && count - end >= 2;
        if (end < count && right->area.left > (left->area.left + left->area.right) / 2 &&
            !are_columns(finder, left, right) &&
            (may_cross || mocra_pdf_count_gutters(page, left->area.left, right->area.left + 1) == 0))
            continue;
        if (end - start > 1)
            add_row(finder, band + start, end - start);
        else
            add_single(finder, band[start].index);
        start = end;
    }
}

static float middle(pdf_area area) {
    return (area.top + area.bottom) / 2;
}

// Whether a line has none other on its baseline. `order` is sorted.
static bool is_alone(const pdf_place *order, size_t count, size_t at, float height) {
    return (at == 0 || order[at].position - order[at - 1].position > 0.4f * height) &&
           (at + 1 == count || order[at + 1].position - order[at].position > 0.4f * height);
}

// A cell of two lines may be centred on the single lines of its row. It takes their place in `order`, whose
// new length is returned.
static uint32_t join_centred_cells(table_finder *finder, pdf_place *order, uint32_t count) {
    pdf_line *lines = finder->lines;
    for (uint32_t at = 0; at + 3 < count; at++) {
        uint32_t upper = order[at].index, end = at + 1;
        if (upper == MOCRA_PDF_NONE) continue;
        pdf_area area = lines[upper].area;
        if (!is_alone(order, count, at, pdf_height(area))) continue;
        for (; end < count && order[end].index != MOCRA_PDF_NONE &&
               order[end].position - order[at].position < 0.9f * pdf_height(area);
             end++) {
            pdf_area other = lines[order[end].index].area;
            if (pdf_overlap(area.left, area.right, other.left, other.right) > 0) break;
        }
        if (end - at < 3 || end == count || order[end].index != upper + 1 ||
            lines[upper + 1].block != lines[upper].block)
            continue;
        lines[upper].below = upper + 1;
        order[at].position = order[at + 1].position;
        order[end].index = MOCRA_PDF_NONE;
    }
    uint32_t kept = 0;
    for (uint32_t at = 0; at < count; at++)
        if (order[at].index != MOCRA_PDF_NONE) order[kept++] = order[at];
    return kept;
}

bool mocra_pdf_find_tables(pdf_page *page) {
    uint32_t total = pdf_line_count(page), count = 0;
    if (total < 2 || total > PDF_PARTS_MAX || pdf_block_count(page) > PDF_PARTS_MAX) return true;
    table_finder finder = {.page = page, .lines = pdf_lines(page)};
    pdf_place *order = malloc(total * sizeof *order);
    if (order == NULL) return false;
    for (uint32_t index = 0; index < total; index++) {
        pdf_area area = finder.lines[index].area;
        // Text that runs up the margin has no row.
        if (finder.lines[index].length < 4 || pdf_height(area) < 2 * (area.right - area.left))
            order[count++] = (pdf_place){middle(area), index};
    }
    mocra_pdf_sort(order, count);
    count = join_centred_cells(&finder, order, count);
    for (uint32_t start = 0, end; start < count; start = end) {
        float limit = order[start].position + 0.4f * pdf_height(finder.lines[order[start].index].area);
        for (end = start + 1; end < count && order[end].position <= limit;) end++;
        add_band(&finder, order + start, end - start);
    }
    free(order);
    return true;
}
