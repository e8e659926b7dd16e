// Plain text: a blank line between paragraphs, a line for each list item and table row, and tabs between
// cells.
#include "write_grid.h"

// Inserting a mark shifts the text after it, so nesting is limited to bound the cost.
enum { MARK_DEPTH_MAX = 4 };

typedef struct text_writer {
    write_page *page;
    // What separates the next text from the last. Only the strongest is written.
    uint32_t line_feeds;
    bool gap;
    uint32_t item_depth;
    // The cell being written, or 0, and where it starts in the output.
    uint32_t cell;
    size_t cell_start;
    // Where the open superscripts, subscripts and struck texts start, and where the last marked index ended.
    size_t mark_starts[MARK_DEPTH_MAX];
    uint32_t mark_depth;
    uint32_t strike_depth;
    size_t index_end;
} text_writer;

static bool enter(void *context, uint32_t node);
static void leave(void *context, uint32_t node);

static void separate(text_writer *writer, uint32_t line_feeds) {
    if (writer->cell != 0)
        writer->gap = true;
    else if (line_feeds > writer->line_feeds)
        writer->line_feeds = line_feeds;
}

static void put_separator(text_writer *writer) {
    write_buffer *out = &writer->page->out;
    if (out->length > 0) put_repeated(out, '\n', writer->line_feeds);
    writer->line_feeds = 0;
    writer->gap = false;
}

static void put_words(text_writer *writer, write_span text) {
    if (writer->line_feeds > 0 || (writer->cell != 0 && writer->page->out.length == writer->cell_start)) {
        text = mocra_write_trim_start(text);
        if (text.length == 0) return;
        put_separator(writer);
    }
    mocra_write_collapse(&writer->page->out, text, &writer->gap);
}

static void put_code(text_writer *writer, uint32_t node) {
    write_span code = mocra_write_code(writer->page, node);
    while (code.length > 0 && code.data[0] == '\n') code = span_from(code, 1);
    while (code.length > 0 && code.data[code.length - 1] <= ' ') code.length--;
    separate(writer, 2);
    if (writer->cell != 0) {
        put_words(writer, code);
    } else if (code.length > 0) {
        put_separator(writer);
        put_span(&writer->page->out, code);
    }
    separate(writer, 2);
}

static void separate_block(text_writer *writer, uint32_t node) {
    uint8_t element = writer->page->nodes[node].element;
    write_role role = writer->page->facts[node].role;
    bool is_line =
        writer->item_depth > 0 || role == ROLE_ITEM || role == ROLE_TERM || element == MOCRA_HTML_DD;
    separate(writer, is_line ? 1 : 2);
}

// Puts marks around what was written from `start` on, without its outer white space.
static void enclose(write_buffer *out, size_t start, const char *opening, const char *closing) {
    size_t length = strlen(opening);
    while (start < out->length && out->data[start] <= ' ') start++;
    if (start >= out->length || !reserve(out, length)) return;
    memmove(out->data + start + length, out->data + start, out->length - start);
    memcpy(out->data + start, opening, length);
    out->length += length;
    put_string(out, closing);
}

// Whether raised or lowered text would change the meaning of its base by joining it, as in 2^n and 10^6.
// Ordinals, signs such as ® and [1], and the numbers of a chemical formula do not.
bool mocra_write_needs_mark(write_span index, uint8_t base, bool is_raised) {
    static const char *const suffixes[] = {"st", "nd", "rd", "th", "er", "re", "ère", "ème", "tm", "sm"};
    for (size_t at = 0; is_raised && at < sizeof suffixes / sizeof *suffixes; at++)
        if (span_is(index, suffixes[at])) return false;
    uint8_t first = index.data[0];
    if (is_digit(first)) return is_raised || !is_letter(base);
    // 0xce and 0xcf begin the Greek letters.
    return is_letter(first) || first == '-' || first == '+' || first == '(' || first == 0xce ||
           first == 0xcf || span_starts(index, "−") || span_starts(index, "–");
}

bool mocra_write_is_compound(write_span index) {
    if (index.data[0] == '(' && index.data[index.length - 1] == ')') return false;
    for (size_t at = 1; at < index.length; at++) {
        if (is_digit(index.data[at - 1]) && is_letter(index.data[at])) return true;
        bool is_operator =
            memchr(" +-*/=^", index.data[at], 7) != NULL || span_starts(span_from(index, at), "−");
        if (is_operator && at + 1 < index.length) return true;
    }
    return false;
}

static void mark_index(text_writer *writer, size_t start, bool is_raised) {
    write_buffer *out = &writer->page->out;
    if (start == 0 || start >= out->length || out->data[start - 1] <= ' ') return;
    write_span index = span_from(span_of(out), start);
    if (!mocra_write_needs_mark(index, out->data[start - 1], is_raised)) return;
    if (mocra_write_is_compound(index))
        enclose(out, start, is_raised ? "^(" : "_(", ")");
    else
        enclose(out, start, is_raised ? "^" : "_", "");
    writer->index_end = out->length;
}

static void open_mark(text_writer *writer) {
    if (writer->mark_depth < MARK_DEPTH_MAX)
        writer->mark_starts[writer->mark_depth] = writer->page->out.length;
    writer->mark_depth++;
}

static void close_mark(text_writer *writer, write_role role) {
    writer->strike_depth -= role == ROLE_STRIKE;
    if (--writer->mark_depth >= MARK_DEPTH_MAX) return;
    size_t start = writer->mark_starts[writer->mark_depth];
    if (role != ROLE_STRIKE)
        mark_index(writer, start, role == ROLE_SUPERSCRIPT);
    else if (writer->strike_depth == 0)
        enclose(&writer->page->out, start, "~~", "~~");
}

static void put_break(text_writer *writer) {
    separate(writer, writer->line_feeds > 0 ? 2 : 1);
}

static void put_text(text_writer *writer, uint32_t node) {
    write_page *page = writer->page;
    write_facts facts = page->facts[node];
    write_span text = text_of(page, node), line;
    size_t start = page->out.length;
    // What follows an exponent must not extend it.
    bool joins_index =
        start == writer->index_end && text.length > 0 && (is_letter(text.data[0]) || is_digit(text.data[0]));
    writer->gap |= joins_index || facts.hints & (HINT_APART | HINT_APART_IN_TEXT);
    for (; take_line(facts, &text, &line); put_break(writer)) put_words(writer, line);
    put_words(writer, line);
    if (facts.hints & HINT_STRUCK && writer->strike_depth == 0) enclose(&page->out, start, "~~", "~~");
}

static void put_apart(text_writer *writer, write_span text) {
    writer->gap = true;
    put_words(writer, text);
    writer->gap = true;
}

static void put_cell(void *context, uint32_t cell) {
    text_writer *writer = context;
    writer->cell = cell;
    writer->cell_start = writer->page->out.length;
    walk(writer->page, cell, writer, enter, leave);
    writer->cell = 0;
}

static void put_table(text_writer *writer, uint32_t table) {
    write_page *page = writer->page;
    for (uint32_t child = page->nodes[table].first_child; child != 0; child = page->nodes[child].next)
        if (page->nodes[child].element == MOCRA_HTML_CAPTION) walk(page, child, writer, enter, leave);
    write_grid grid;
    mocra_write_grid_init(&grid, page, table);
    while (mocra_write_grid_next_row(&grid)) {
        separate(writer, 1);
        put_separator(writer);
        mocra_write_grid_row(&grid, grid.pads, writer, put_cell);
        while (last_byte(&page->out) == '\t') page->out.length--;
    }
}

static bool enter(void *context, uint32_t node) {
    text_writer *writer = context;
    write_page *page = writer->page;
    write_role role = page->facts[node].role;
    bool is_display;
    switch (role) {
    case ROLE_SKIP:
    case ROLE_PLAYER:
        return false;
    case ROLE_CHECKBOX:
    case ROLE_ICON:
        put_apart(writer, label_of(page, node));
        return false;
    case ROLE_IMAGE:
        // A picture that is all of a cell is its value.
        if (writer->cell != 0 && !(page->facts[writer->cell].contents & HAS_TEXT))
            put_apart(writer, attribute_of(page, node, "alt"));
        return false;
    case ROLE_TEXT:
        put_text(writer, node);
        return false;
    case ROLE_MATH: {
        write_span tex = mocra_write_tex(page, node, &is_display);
        separate(writer, is_display);
        put_words(writer, tex);
        separate(writer, is_display);
        return false;
    }
    case ROLE_PRE:
        put_code(writer, node);
        return false;
    case ROLE_BREAK:
        put_break(writer);
        return false;
    case ROLE_LINK:
        // Style sheets set adjacent links apart.
        writer->gap |= node != page->options->root && page->nodes[node].previous != 0 &&
                       page->facts[page->nodes[node].previous].role == ROLE_LINK;
        return true;
    case ROLE_SPACED:
        writer->gap = true;
        return true;
    case ROLE_SUPERSCRIPT:
    case ROLE_SUBSCRIPT:
    case ROLE_STRIKE:
        writer->strike_depth += role == ROLE_STRIKE;
        open_mark(writer);
        return true;
    case ROLE_TABLE:
        separate_block(writer, node);
        if (writer->cell != 0) return true;
        put_table(writer, node);
        separate_block(writer, node);
        return false;
    default:
        if (role >= ROLE_BLOCK) separate_block(writer, node);
        writer->item_depth += role == ROLE_ITEM;
        return true;
    }
}

static void leave(void *context, uint32_t node) {
    text_writer *writer = context;
    write_role role = writer->page->facts[node].role;
    writer->item_depth -= role == ROLE_ITEM;
    if (role == ROLE_SUPERSCRIPT || role == ROLE_SUBSCRIPT || role == ROLE_STRIKE)
        close_mark(writer, role);
    else if (role == ROLE_SPACED)
        writer->gap = true;
    else if (role >= ROLE_BLOCK)
        separate_block(writer, node);
}

void mocra_write_text(write_page *page) {
    text_writer writer = {.page = page};
    walk(page, page->options->root, &writer, enter, leave);
}
