// Plain text: a blank line between paragraphs, a line for each list item and table row, and tabs between
// cells.
#include "write_page.h"

typedef struct text_writer {
    write_page *page;
    // What separates the next text from the last. Only the strongest is written.
    uint32_t line_feeds;
    uint32_t tabs;
    bool gap;
    uint32_t item_depth;
    bool is_in_cell;
    bool row_has_cell;
} text_writer;

static void separate(text_writer *writer, uint32_t line_feeds) {
    if (writer->is_in_cell)
        writer->gap = true;
    else if (line_feeds > writer->line_feeds)
        writer->line_feeds = line_feeds;
}

static void put_separator(text_writer *writer) {
    write_buffer *out = &writer->page->out;
    if (writer->line_feeds == 0 && writer->tabs == 0) return;
    if (out->length > 0) put_repeated(out, '\n', writer->line_feeds);
    put_repeated(out, '\t', writer->tabs);
    writer->line_feeds = writer->tabs = 0;
    writer->gap = false;
}

static void put_words(text_writer *writer, write_span text) {
    if (writer->line_feeds > 0 || writer->tabs > 0) {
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
    if (writer->is_in_cell) {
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
    bool is_line = writer->item_depth > 0 || role == ROLE_ITEM || role == ROLE_ROW || role == ROLE_TERM ||
                   element == MOCRA_HTML_DD || element == MOCRA_HTML_THEAD || element == MOCRA_HTML_TBODY ||
                   element == MOCRA_HTML_TFOOT;
    separate(writer, is_line ? 1 : 2);
}

// A number raised directly after a digit would otherwise join it: 10^6 must not become 106.
static bool is_exponent(const text_writer *writer, uint32_t node) {
    const write_page *page = writer->page;
    const write_buffer *out = &page->out;
    if (writer->gap || writer->line_feeds > 0 || writer->tabs > 0) return false;
    uint32_t child = page->nodes[node].first_child;
    if (out->length == 0 || !is_digit(out->data[out->length - 1]) || child == 0 ||
        !page->nodes[child].is_text)
        return false;
    write_span text = source_of(page, page->nodes[child].content);
    return text.length > 0 && !(page->facts[child].contents & HAS_WORDS && text.data[0] != '-');
}

static bool enter(void *context, uint32_t node) {
    text_writer *writer = context;
    write_page *page = writer->page;
    write_role role = page->facts[node].role;
    bool is_display;
    switch (role) {
    case ROLE_SKIP:
        return false;
    case ROLE_TEXT:
        put_words(writer, text_of(page, node));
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
        separate(writer, writer->line_feeds > 0 ? 2 : 1);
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
        if (is_exponent(writer, node)) put_repeated(&page->out, '^', 1);
        return true;
    case ROLE_CELL:
        writer->tabs += writer->row_has_cell;
        writer->row_has_cell = writer->is_in_cell = true;
        return true;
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
    if (role == ROLE_ROW) {
        writer->row_has_cell = false;
        writer->tabs = 0;
    }
    if (role == ROLE_CELL)
        writer->is_in_cell = false;
    else if (role == ROLE_SPACED)
        writer->gap = true;
    else if (role >= ROLE_BLOCK)
        separate_block(writer, node);
}

void mocra_write_text(write_page *page) {
    text_writer writer = {.page = page};
    walk(page, page->options->root, &writer, enter, leave);
}
