// Reads the output of `pdftotext -bbox-layout`, which has one tag or word per line.
#include "pdf_page.h"

static const uint32_t HASH_START = 2166136261u;

// Reads the number after the next quotation mark, and removes it from `tag`.
static float take_number(write_span *tag) {
    const uint8_t *quote = tag->length > 0 ? memchr(tag->data, '"', tag->length) : NULL;
    if (quote == NULL) return 0;
    *tag = span_from(*tag, (size_t)(quote - tag->data) + 1);
    float value = 0, scale = span_starts(*tag, "-") ? -1 : 1;
    size_t at = 0;
    for (bool is_fraction = false; at < tag->length && tag->data[at] != '"'; at++) {
        is_fraction |= tag->data[at] == '.';
        if (!is_digit(tag->data[at]) || at > 9) continue;
        value = value * 10 + (float)(tag->data[at] - '0');
        if (is_fraction) scale /= 10;
    }
    *tag = span_from(*tag, at + (at < tag->length));
    return value * scale;
}

static pdf_area take_area(write_span *tag) {
    pdf_area area;
    area.left = take_number(tag);
    area.top = take_number(tag);
    area.right = take_number(tag);
    area.bottom = take_number(tag);
    return area;
}

// Ignores case and all punctuation but hyphens.
static uint32_t hash_word(uint32_t hash, write_span word) {
    for (size_t at = 0; at < word.length; at++)
        if (is_letter(word.data[at]) || word.data[at] == '-' || word.data[at] >= 0x80)
            hash = (hash ^ to_lower(word.data[at])) * 16777619u;
    return hash;
}

bool mocra_pdf_has_compound(const pdf_page *page, write_span head, write_span tail) {
    uint32_t bit = hash_word(hash_word(HASH_START, head), tail) >> (32 - PDF_COMPOUND_BITS);
    return page->compounds[bit / 8] >> bit % 8 & 1;
}

// Poppler also ends a word where the font or the baseline changes, so only a gap is a space.
static void add_word(pdf_page *page, write_span tag, pdf_area *previous) {
    pdf_area area = take_area(&tag);
    if (pdf_line_count(page) == 0 || !span_starts(tag, ">")) return;
    write_span word = span_from(tag, 1);
    const uint8_t *end = memchr(word.data, '<', word.length);
    if (end != NULL) word.length = (size_t)(end - word.data);
    if (mocra_write_trim_start(word).length == 0) return;
    pdf_line *line = &pdf_lines(page)[pdf_line_count(page) - 1];
    float height = pdf_height(*previous), gap = area.left - previous->right;
    bool touches = line->words > 0 && gap < height / 12 && gap > -height / 2;
    bool is_small = touches && pdf_height(area) < 0.85f * height;
    bool is_raised = is_small && area.bottom < previous->bottom - height / 5;
    bool is_lowered = is_small && area.top > previous->top + height / 3;
    bool joins_numbers = is_digit(last_byte(&page->text)) && is_digit(word.data[0]);
    if (line->words > 0 && (!touches || (joins_numbers && !is_raised && !is_lowered)))
        put_byte(&page->text, ' ');
    put_string(&page->text, is_raised ? "<sup>" : is_lowered ? "<sub>" : "");
    put_span(&page->text, word);
    put_string(&page->text, is_raised ? "</sup>" : is_lowered ? "</sub>" : "");
    line->length = page->text.length - line->start;
    if (line->words++ == 0) line->first_word_width = area.right - area.left;
    pdf_blocks(page)[line->block].words++;
    *previous = area;
    if (memchr(word.data, '-', word.length - 1) == NULL) return;
    uint32_t bit = hash_word(HASH_START, word) >> (32 - PDF_COMPOUND_BITS);
    page->compounds[bit / 8] |= (uint8_t)(1 << bit % 8);
}

static void drop_empty_line(pdf_page *page) {
    if (pdf_line_count(page) > 0 && pdf_lines(page)[pdf_line_count(page) - 1].length == 0)
        page->lines.length -= sizeof(pdf_line);
}

static void add_line(pdf_page *page, write_span tag) {
    if (pdf_block_count(page) == 0) return;
    drop_empty_line(page);
    pdf_line line = {.area = take_area(&tag), .start = page->text.length, .block = pdf_block_count(page) - 1};
    line.right = line.below = line.row = line.table = line.next_row = MOCRA_PDF_NONE;
    pdf_blocks(page)[line.block].lines++;
    put_bytes(&page->lines, &line, sizeof line);
}

bool mocra_pdf_read_page(pdf_page *page, write_span *input) {
    page->text.length = page->lines.length = page->blocks.length = 0;
    pdf_area previous = {0};
    bool is_open = false;
    while (input->length > 0 && !*page->text.failed) {
        const uint8_t *end = memchr(input->data, '\n', input->length);
        size_t size = end != NULL ? (size_t)(end - input->data) + 1 : input->length;
        write_span tag = span_trim((write_span){input->data, size});
        *input = span_from(*input, size);
        if (span_starts(tag, "<word ")) {
            add_word(page, tag, &previous);
        } else if (span_starts(tag, "<line ")) {
            add_line(page, tag);
        } else if (span_starts(tag, "<block ")) {
            drop_empty_line(page);
            pdf_block block = {.area = take_area(&tag), .first_line = pdf_line_count(page)};
            put_bytes(&page->blocks, &block, sizeof block);
        } else if (span_starts(tag, "<page ")) {
            page->width = take_number(&tag);
            is_open = true;
        } else if (is_open && span_starts(tag, "</page>")) {
            break;
        }
    }
    drop_empty_line(page);
    return is_open && !*page->text.failed;
}

bool mocra_pdf_starts_with_marker(write_span text) {
    static const char *const bullets[] = {"•", "◦", "▪", "■", "●", "○", "‣", "·", "–", "-", "*", "\uf0b7"};
    write_span word = span_next_word(&text);
    for (size_t index = 0; index < sizeof bullets / sizeof *bullets; index++)
        if (span_is(word, bullets[index])) return true;
    if (word.length < 2 || word.length > 8 || memchr(".)]", word.data[word.length - 1], 3) == NULL)
        return false;
    word.length--;
    if (word.data[0] == '(' || word.data[0] == '[') word = span_from(word, 1);
    if (word.length == 1 && is_letter(word.data[0])) return true;
    // A sentence may end with a year.
    size_t digits = 0;
    for (size_t at = 0; at < word.length; at++) {
        digits = is_digit(word.data[at]) ? digits + 1 : 0;
        if (digits > 3 || (digits == 0 && word.data[at] != '.')) return false;
    }
    return digits > 0;
}
