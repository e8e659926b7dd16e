// Writes the pages of a PDF as paragraphs and tables. See mocra_content_documents.h.
#include <errno.h>
#include <stdlib.h>

#include "mocra_content_documents.h"
#include "pdf_page.h"

enum { COLUMNS_MAX = 64, HEAD_BYTES_MAX = 4096, WORD_BYTES_MAX = 64 };

typedef struct pdf_writer {
    pdf_page page;
    write_buffer out;
} pdf_writer;

// Whether a hyphen at the end of a line only divides a word. That of "10-15" or "anti-Roman" does not.
static bool is_divided(const pdf_page *page, write_span before, write_span after) {
    size_t start = before.length - 1;
    for (; start > 0 && before.data[start - 1] > ' '; start--) {
        uint8_t byte = before.data[start - 1];
        if (before.length - start > WORD_BYTES_MAX || !(is_letter(byte) || byte >= 0x80 || byte == '('))
            return false;
    }
    write_span head = span_from(before, start), tail = span_next_word(&after);
    if (head.length < 3 || tail.length == 0 || memchr(tail.data, '-', tail.length) != NULL) return false;
    uint8_t last = head.data[head.length - 2], first = tail.data[0];
    // Lead bytes 0xc3 to 0xd1 begin Latin, Greek and Cyrillic letters.
    bool continues = (first >= 'a' && first <= 'z') || (first >= 0xc3 && first <= 0xd1);
    return continues && last >= 'a' && !mocra_pdf_has_compound(page, head, tail);
}

// Whether the line ends because the next word did not fit.
static bool is_wrapped(const pdf_page *page, const pdf_line *line, const pdf_line *next) {
    float free_space = pdf_blocks(page)[line->block].area.right - line->area.right;
    const pdf_block *block = &pdf_blocks(page)[line->block];
    bool is_long = line->area.right - line->area.left > page->width / 3 ||
                   (line->words >= 5 && block->words >= 5 * block->lines && block->lines > 2);
    bool ends_statement = memchr(";{}", pdf_text(page, line).data[line->length - 1], 3) != NULL;
    return is_long && !ends_statement && free_space < next->first_word_width + pdf_height(line->area) &&
           !mocra_pdf_starts_with_marker(pdf_text(page, next));
}

// Writes a line after the one before it, which the output ends with.
static void put_continuation(pdf_writer *writer, const pdf_line *previous, const pdf_line *line) {
    const pdf_page *page = &writer->page;
    write_span before = pdf_text(page, previous), text = pdf_text(page, line);
    bool has_hyphen = before.length > 1 && before.data[before.length - 1] == '-' &&
                      before.data[before.length - 2] != ' ' && before.data[before.length - 2] != '-';
    bool has_dash = before.length > 3 && span_is(span_from(before, before.length - 3), "–") &&
                    is_digit(before.data[before.length - 4]);
    if (*writer->out.failed) return;
    if (has_hyphen && is_divided(page, before, text))
        writer->out.length--;
    else if (!has_hyphen && !has_dash)
        put_string(&writer->out, is_wrapped(page, previous, line) ? " " : "<br>");
    put_span(&writer->out, text);
}

static void put_cell(pdf_writer *writer, uint32_t cell) {
    pdf_line *lines = pdf_lines(&writer->page);
    put_span(&writer->out, pdf_text(&writer->page, &lines[cell]));
    lines[cell].is_written = true;
    for (; lines[cell].below != MOCRA_PDF_NONE; cell = lines[cell].below) {
        put_continuation(writer, &lines[cell], &lines[lines[cell].below]);
        lines[lines[cell].below].is_written = true;
    }
}

// The columns are those of the row with the most cells. Returns their number, or 0 for a list or a single
// row.
static size_t find_columns(const pdf_page *page, uint32_t table, pdf_area columns[COLUMNS_MAX]) {
    const pdf_line *lines = pdf_lines(page);
    size_t most = 0, rows = 0, items = 0;
    for (uint32_t row = table; row != MOCRA_PDF_NONE; row = lines[row].next_row, rows++) {
        pdf_area cells[COLUMNS_MAX];
        size_t count = 0;
        for (uint32_t cell = row; cell != MOCRA_PDF_NONE && count < COLUMNS_MAX; cell = lines[cell].right)
            cells[count++] = lines[cell].area;
        items +=
            count == 2 && lines[row].words == 1 && mocra_pdf_starts_with_marker(pdf_text(page, &lines[row]));
        if (count > most) memcpy(columns, cells, (most = count) * sizeof *cells);
    }
    return rows < 2 || items == rows ? 0 : most;
}

static void put_table_row(pdf_writer *writer, uint32_t row, const pdf_area *columns, size_t count) {
    const pdf_line *lines = pdf_lines(&writer->page);
    size_t cells = 0, written = 0;
    for (uint32_t cell = row; cell != MOCRA_PDF_NONE; cell = lines[cell].right) cells++;
    put_string(&writer->out, "<tr>");
    for (uint32_t cell = row; cell != MOCRA_PDF_NONE; cell = lines[cell].right, cells--) {
        pdf_area area = lines[cell].area;
        // A row with fewer cells leaves the columns empty that fit its cells worst.
        for (; written + cells < count; written++) {
            const pdf_area *own = &columns[written];
            if (pdf_overlap(area.left, area.right, own[0].left, own[0].right) >=
                pdf_overlap(area.left, area.right, own[1].left, own[1].right))
                break;
            put_string(&writer->out, "<td>");
        }
        put_string(&writer->out, "<td>");
        put_cell(writer, cell);
        written++;
    }
}

static void put_table(pdf_writer *writer, uint32_t table) {
    const pdf_line *lines = pdf_lines(&writer->page);
    pdf_area columns[COLUMNS_MAX];
    size_t count = find_columns(&writer->page, table, columns);
    if (count > 0) put_string(&writer->out, "<table>");
    for (uint32_t row = table; row != MOCRA_PDF_NONE; row = lines[row].next_row) {
        if (count > 0) {
            put_table_row(writer, row, columns, count);
            continue;
        }
        for (uint32_t cell = row; cell != MOCRA_PDF_NONE; cell = lines[cell].right) {
            put_string(&writer->out, cell == row ? "<p>" : " ");
            put_cell(writer, cell);
        }
    }
    if (count > 0) put_string(&writer->out, "</table>");
}

static void put_block(pdf_writer *writer, uint32_t block) {
    pdf_line *lines = pdf_lines(&writer->page);
    const pdf_line *previous = NULL;
    for (pdf_line *line = lines + pdf_blocks(&writer->page)[block].first_line;
         line < lines + pdf_line_count(&writer->page) && line->block == block; line++) {
        if (line->row != MOCRA_PDF_NONE) {
            if (!line->is_written) put_table(writer, lines[line->row].table);
            previous = NULL;
            continue;
        }
        if (previous != NULL) {
            put_continuation(writer, previous, line);
        } else {
            put_string(&writer->out, "<p>");
            put_span(&writer->out, pdf_text(&writer->page, line));
        }
        previous = line;
    }
}

static bool put_page(pdf_writer *writer) {
    pdf_page *page = &writer->page;
    mocra_pdf_find_gutters(page);
    pdf_place *order = mocra_pdf_reading_order(page);
    bool is_laid_out = order != NULL && mocra_pdf_find_tables(page);
    for (uint32_t index = 0; is_laid_out && index < pdf_block_count(page); index++)
        put_block(writer, order[index].index);
    free(order);
    return is_laid_out;
}

// Programs fill in the name of a file or a placeholder where the author gave no title.
static bool is_title(write_span title) {
    static const char *const endings[] = {".doc",  ".docx", ".dvi", ".indd", ".odt", ".pdf", ".ppt",
                                          ".pptx", ".ps",   ".qxd", ".rtf",  ".tex", ".xls", ".xlsx"};
    for (size_t index = 0; index < sizeof endings / sizeof *endings; index++) {
        size_t size = strlen(endings[index]);
        if (title.length > size && span_is(span_from(title, title.length - size), endings[index]))
            return false;
    }
    return title.length > 0 && !span_starts(title, "untitled") && !span_starts(title, "microsoft word - ") &&
           !span_is(title, "powerpoint presentation") && !span_is(title, "(anonymous)");
}

static void put_title(write_buffer *out, write_span head) {
    if (head.length > HEAD_BYTES_MAX) head.length = HEAD_BYTES_MAX;
    while (head.length > 0 && !span_starts(head, "<title>")) head = span_from(head, 1);
    if (head.length == 0) return;
    head = span_from(head, strlen("<title>"));
    const uint8_t *end = memchr(head.data, '<', head.length);
    write_span title = span_trim((write_span){head.data, end != NULL ? (size_t)(end - head.data) : 0});
    if (!is_title(title)) return;
    put_string(out, "<title>");
    put_span(out, title);
    put_string(out, "</title>");
}

int mocra_content_pdf_as_html(const uint8_t *data, size_t length, mocra_content_output *out,
                              mocra_content_pages *pages) {
    bool failed = false;
    write_buffer empty = {.failed = &failed};
    pdf_writer writer = {.page = {.text = empty, .lines = empty, .blocks = empty}, .out = empty};
    write_span input = {data, length};
    mocra_content_pages counted = {0};
    put_title(&writer.out, input);
    while (mocra_pdf_read_page(&writer.page, &input)) {
        counted.total++;
        if (pdf_line_count(&writer.page) == 0)
            counted.without_text++;
        else if (!put_page(&writer))
            failed = true;
    }
    free(writer.page.text.data);
    free(writer.page.lines.data);
    free(writer.page.blocks.data);
    mocra_write_repair(&writer.out);
    if (failed) {
        free(writer.out.data);
        return -ENOMEM;
    }
    *out = (mocra_content_output){writer.out.data, writer.out.length, false};
    *pages = counted;
    return 0;
}
