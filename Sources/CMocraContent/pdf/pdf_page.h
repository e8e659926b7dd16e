// One page of a PDF as poppler reads it: blocks of lines, in reading order. Lengths are in points, from the
// top left corner.
#ifndef MOCRA_PDF_PAGE_H
#define MOCRA_PDF_PAGE_H

#include "../writing/write_buffer.h"

#define MOCRA_PDF_NONE UINT32_MAX

enum { PDF_COMPOUND_BITS = 16, PDF_GUTTERS_MAX = 8 };

// Some searches are quadratic, so a page with more lines or blocks than this stays as poppler read it.
enum { PDF_PARTS_MAX = 6000 };

// A line or block, with the key to sort it by.
typedef struct pdf_place {
    float position;
    uint32_t index;
} pdf_place;

typedef struct pdf_area {
    float left, top, right, bottom;
} pdf_area;

typedef struct pdf_line {
    pdf_area area;
    // Its HTML, in the page's `text`.
    size_t start;
    size_t length;
    uint32_t block;
    uint32_t words;
    float first_word_width;
    // The next cell of its row, and the line that continues its cell.
    uint32_t right;
    uint32_t below;
    // The first line of its row, or of the row whose cell it continues. MOCRA_PDF_NONE in running text.
    uint32_t row;
    // In the first line of a row: the first lines of its table and of the next row, and the right edge.
    uint32_t table;
    uint32_t next_row;
    float row_right;
    bool is_written;
} pdf_line;

typedef struct pdf_block {
    pdf_area area;
    uint32_t first_line;
    uint32_t lines;
    uint32_t words;
} pdf_block;

typedef struct pdf_page {
    float width;
    write_buffer text;
    write_buffer lines;
    write_buffer blocks;
    // Where columns of running text meet.
    float gutters[PDF_GUTTERS_MAX];
    size_t gutter_count;
    // A bit for the hash of each word with a hyphen, on this page or an earlier one.
    uint8_t compounds[(1 << PDF_COMPOUND_BITS) / 8];
} pdf_page;

// Reads the next page, and removes it from `input`. Returns false if there is none.
bool mocra_pdf_read_page(pdf_page *page, write_span *input);

// Whether the document has so far had a word that consists of `head`, which ends in a hyphen, and `tail`.
bool mocra_pdf_has_compound(const pdf_page *page, write_span head, write_span tail);

void mocra_pdf_find_gutters(pdf_page *page);

// The number of gutters between two positions.
size_t mocra_pdf_count_gutters(const pdf_page *page, float left, float right);

// The blocks, column by column. The caller frees the result, which is NULL if memory runs out.
pdf_place *mocra_pdf_reading_order(const pdf_page *page);

// Sorts by position, and then by index.
void mocra_pdf_sort(pdf_place *places, size_t count);

// Links the lines that stand side by side into rows, and the rows into tables. Returns false if memory runs
// out.
bool mocra_pdf_find_tables(pdf_page *page);

// Whether text starts with the marker of a list item or a section, such as "2.", "(b)" or a bullet.
bool mocra_pdf_starts_with_marker(write_span text);

static inline pdf_line *pdf_lines(const pdf_page *page) {
    return (pdf_line *)(void *)page->lines.data;
}

static inline uint32_t pdf_line_count(const pdf_page *page) {
    return (uint32_t)(page->lines.length / sizeof(pdf_line));
}

static inline pdf_block *pdf_blocks(const pdf_page *page) {
    return (pdf_block *)(void *)page->blocks.data;
}

static inline uint32_t pdf_block_count(const pdf_page *page) {
    return (uint32_t)(page->blocks.length / sizeof(pdf_block));
}

static inline write_span pdf_text(const pdf_page *page, const pdf_line *line) {
    return (write_span){page->text.data + line->start, line->length};
}

static inline bool pdf_is_prose(const pdf_page *page, uint32_t index, uint32_t lines_min) {
    const pdf_block *block = &pdf_blocks(page)[index];
    return block->lines >= lines_min && block->words >= 4 * block->lines &&
           block->area.right - block->area.left > page->width / 5;
}

static inline float pdf_height(pdf_area area) {
    return area.bottom - area.top;
}

// Negative if the two are apart.
static inline float pdf_overlap(float start, float end, float other_start, float other_end) {
    return (end < other_end ? end : other_end) - (start > other_start ? start : other_start);
}

#endif
