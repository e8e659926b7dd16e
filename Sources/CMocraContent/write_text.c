// Plain text: a blank line between paragraphs, a line for each list item and table row, and tabs between
// cells.
#include "write_grid.h"

// The elements that may lie between a superscript and its text.
enum { INDEX_DEPTH_MAX = 4 };

typedef struct text_writer {
    write_page *page;
    // What separates the next text from the last. Only the strongest is written.
    uint32_t line_feeds;
    bool gap;
    uint32_t item_depth;
    // The cell being written, or 0, and where it starts in the output.
    uint32_t cell;
    size_t cell_start;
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

// A number raised or lowered directly after a digit would otherwise join it: 10^6 must not become 106.
static void mark_index(text_writer *writer, uint32_t node) {
    write_page *page = writer->page;
    if (writer->gap || !(page->facts[node].hints & HINT_AFTER_DIGIT) || !is_digit(last_byte(&page->out)))
        return;
    uint32_t child = node;
    for (int depth = 0; depth < INDEX_DEPTH_MAX && child != 0; depth++) {
        if (page->facts[child].role <= ROLE_TEXT || page->facts[child].role >= ROLE_BREAK) break;
        child = page->nodes[child].first_child;
    }
    if (child != 0 && page->facts[child].role != ROLE_TEXT) return;
    write_span text =
        child != 0 && !(page->facts[child].hints & HINT_APART) ? text_of(page, child) : (write_span){0};
    if (text.length > 0 && (is_digit(text.data[0]) || text.data[0] == '-' || span_starts(text, "−")))
        put_byte(&page->out, page->facts[node].role == ROLE_SUPERSCRIPT ? '^' : '_');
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
        return false;
    case ROLE_ICON:
        put_apart(writer, label_of(page, node));
        return false;
    case ROLE_IMAGE:
        // A picture that is all of a cell is its value.
        if (writer->cell != 0 && !(page->facts[writer->cell].contents & HAS_TEXT))
            put_apart(writer, attribute_of(page, node, "alt"));
        return false;
    case ROLE_TEXT:
        writer->gap |= (page->facts[node].hints & (HINT_APART | HINT_APART_IN_TEXT)) != 0;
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
    case ROLE_SUBSCRIPT:
        mark_index(writer, node);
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
    if (role == ROLE_SPACED)
        writer->gap = true;
    else if (role >= ROLE_BLOCK)
        separate_block(writer, node);
}

void mocra_write_text(write_page *page) {
    text_writer writer = {.page = page};
    walk(page, page->options->root, &writer, enter, leave);
}
