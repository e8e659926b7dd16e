// Finds a page's columns of running text. Poppler alternates between them where they hold listings or
// figures.
#include <stdlib.h>

#include "pdf_page.h"

enum { COLUMN_LINES_MIN = 4 };

static void add_gutter(pdf_page *page, float position) {
    if (page->gutter_count < PDF_GUTTERS_MAX &&
        mocra_pdf_count_gutters(page, position - page->width / 8, position + page->width / 8) == 0)
        page->gutters[page->gutter_count++] = position;
}

// A column has another beside it, or fills one half of the page.
void mocra_pdf_find_gutters(pdf_page *page) {
    const pdf_block *blocks = pdf_blocks(page);
    uint32_t count = pdf_block_count(page) <= PDF_PARTS_MAX ? pdf_block_count(page) : 0;
    page->gutter_count = 0;
    for (uint32_t index = 0; index < count; index++) {
        if (!pdf_is_prose(page, index, COLUMN_LINES_MIN)) continue;
        pdf_area area = blocks[index].area;
        bool is_half = area.right - area.left > 0.3f * page->width;
        if (is_half && area.left > 0.47f * page->width && area.left < 0.55f * page->width)
            add_gutter(page, area.left - 4);
        if (is_half && area.right > 0.45f * page->width && area.right < 0.52f * page->width)
            add_gutter(page, area.right + 4);
        for (uint32_t other = 0; other < count; other++) {
            pdf_area beside = blocks[other].area;
            if (pdf_is_prose(page, other, COLUMN_LINES_MIN) && beside.right < area.left &&
                pdf_overlap(area.top, area.bottom, beside.top, beside.bottom) > 0)
                add_gutter(page, area.left - 4);
        }
    }
}

size_t mocra_pdf_count_gutters(const pdf_page *page, float left, float right) {
    size_t count = 0;
    for (size_t index = 0; index < page->gutter_count; index++)
        count += left < page->gutters[index] && page->gutters[index] < right;
    return count;
}

static int compare_places(const void *first, const void *second) {
    const pdf_place *left = first, *right = second;
    if (left->position != right->position) return left->position < right->position ? -1 : 1;
    return (left->index > right->index) - (left->index < right->index);
}

void mocra_pdf_sort(pdf_place *places, size_t count) {
    qsort(places, count, sizeof *places, compare_places);
}

// A block across the columns, such as a title, starts a new set of them. Poppler's order stays within a
// column.
pdf_place *mocra_pdf_reading_order(const pdf_page *page) {
    const pdf_block *blocks = pdf_blocks(page);
    uint32_t count = pdf_block_count(page);
    pdf_place *order = malloc(count * sizeof *order);
    if (order == NULL) return NULL;
    for (uint32_t index = 0; index < count; index++)
        order[index] = (pdf_place){page->gutter_count > 0 ? blocks[index].area.top : 0, index};
    if (page->gutter_count == 0) return order;
    mocra_pdf_sort(order, count);
    size_t section = 0;
    for (uint32_t at = 0; at < count; at++) {
        pdf_area area = blocks[order[at].index].area;
        float margin = page->width / 30;
        bool is_across = mocra_pdf_count_gutters(page, area.left + margin, area.right - margin) > 0;
        section += is_across * (PDF_GUTTERS_MAX + 2);
        size_t column = is_across ? 0 : 1 + mocra_pdf_count_gutters(page, 0, (area.left + area.right) / 2);
        order[at].position = (float)(section + column);
    }
    mocra_pdf_sort(order, count);
    return order;
}
