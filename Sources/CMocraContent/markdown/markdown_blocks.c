// GitHub-flavoured Markdown: turns the roles of a page's nodes into blocks and inline content.
#include <stdlib.h>

#include "../writing/write_page.h"
#include "markdown_inline.h"
#include "markdown_lines.h"
#include "markdown_numbers.h"
#include "markdown_table.h"

typedef struct markdown_writer {
    write_page *page;
    markdown_lines lines;
    markdown_inline line;
    write_buffer rendered;
    // The tags of an HTML table that are not written yet.
    write_buffer tags;
    // The heading or cell being written; 0 if none. Both have one line, so blocks inside them are flattened.
    uint32_t heading;
    uint32_t cell;
    // The link around the current node; 0 if none. If it holds a heading, only that is linked.
    uint32_t link;
    bool is_link_applied;
    bool link_awaits_heading;
} markdown_writer;

static bool enter(void *context, uint32_t node);
static void leave(void *context, uint32_t node);

static bool is_one_line(const markdown_writer *writer) {
    return writer->heading != 0 || writer->cell != 0;
}

static markdown_container *innermost(markdown_writer *writer) {
    return writer->lines.depth > 0 ? &writer->lines.containers[writer->lines.depth - 1] : NULL;
}

static void apply_link(markdown_writer *writer, bool applies) {
    if (applies == writer->is_link_applied) return;
    writer->is_link_applied = applies;
    (applies ? mocra_markdown_push_style : mocra_markdown_pop_style)(&writer->line, STYLE_LINK);
}

// A link around blocks is repeated in each of them, so it ends after the first that has text.
static void end_spent_link(markdown_writer *writer) {
    if (writer->line.link_has_text) apply_link(writer, false);
}

static void finish_block(markdown_writer *writer) {
    if (writer->line.text.length == 0) return;
    write_buffer *out = &writer->page->out;
    mocra_markdown_start_block(&writer->lines, writer->heading == 0);
    if (writer->heading != 0) {
        put_repeated(out, '#', writer->page->nodes[writer->heading].element - MOCRA_HTML_H1 + 1u);
        put_byte(out, ' ');
    }
    writer->rendered.length = 0;
    mocra_markdown_finish_inline(&writer->line, writer->heading != 0 ? PLACE_HEADING : PLACE_PARAGRAPH,
                                 &writer->rendered);
    mocra_markdown_put_lines(&writer->lines, span_of(&writer->rendered));
    end_spent_link(writer);
}

static void separate(markdown_writer *writer) {
    if (is_one_line(writer))
        writer->line.has_break = true;
    else
        finish_block(writer);
}

static void open_link(markdown_writer *writer, uint32_t node) {
    write_page *page = writer->page;
    if (!(page->facts[node].contents & HAS_CONTENT)) return;
    write_span url = mocra_write_link_url(page, node);
    if (url.length == 0) return;
    // Links cannot nest, so an inner one ends the outer one.
    apply_link(writer, false);
    mocra_markdown_set_link(&writer->line, url);
    writer->link = node;
    writer->link_awaits_heading = page->facts[node].contents & HAS_HEADING && !is_one_line(writer);
    apply_link(writer, !writer->link_awaits_heading);
}

static void add_image(markdown_writer *writer, uint32_t node) {
    write_span url = mocra_write_image_url(writer->page, node);
    if (url.length > 0) mocra_markdown_add_image(&writer->line, attribute_of(writer->page, node, "alt"), url);
}

static void add_tex(markdown_writer *writer, write_span tex, bool is_display) {
    if (tex.length == 0) return;
    is_display &= !is_one_line(writer);
    if (is_display) finish_block(writer);
    mocra_markdown_add_math(&writer->line, tex, is_display);
    if (is_display) finish_block(writer);
}

static void add_math(markdown_writer *writer, uint32_t node) {
    bool is_display;
    write_span tex = mocra_write_tex(writer->page, node, &is_display);
    add_tex(writer, tex, is_display);
}

// Formulas in the text must not be escaped.
static void add_words(markdown_writer *writer, write_span text) {
    write_formula formula = {0};
    size_t written = 0;
    while (writer->line.depths[STYLE_CODE] == 0 && mocra_write_find_formula(writer->page, text, &formula)) {
        mocra_markdown_add_text(&writer->line, (write_span){text.data + written, formula.start - written});
        bool is_display = false;
        write_span source = {text.data + formula.start, formula.end - formula.start};
        write_span tex = mocra_write_clean_tex(writer->page, source, &is_display);
        add_tex(writer, tex, is_display);
        written = formula.end;
    }
    mocra_markdown_add_text(&writer->line, span_from(text, written));
}

// Two breaks in a row end the paragraph, unless that would end a link.
static void add_break(markdown_writer *writer) {
    if (writer->line.has_break && !writer->is_link_applied) separate(writer);
    writer->line.has_break = true;
}

static void add_text(markdown_writer *writer, uint32_t node) {
    write_facts facts = writer->page->facts[node];
    bool is_struck = facts.hints & HINT_STRUCK && facts.contents & HAS_TEXT;
    writer->line.gap |= (facts.hints & HINT_APART) != 0;
    if (is_struck) mocra_markdown_push_style(&writer->line, STYLE_STRIKE);
    write_span text = text_of(writer->page, node), line;
    for (; take_line(facts, &text, &line); add_break(writer)) add_words(writer, line);
    add_words(writer, line);
    if (is_struck) mocra_markdown_pop_style(&writer->line, STYLE_STRIKE);
}

static void add_label(markdown_writer *writer, write_span label) {
    writer->line.gap = true;
    mocra_markdown_add_text(&writer->line, label);
    writer->line.gap = true;
}

static void add_player(markdown_writer *writer, uint32_t node) {
    mocra_markdown_set_link(&writer->line, mocra_write_player_url(writer->page, node));
    apply_link(writer, true);
    add_label(writer, mocra_write_player_label(writer->page, node));
    apply_link(writer, false);
}

static void add_checkbox(markdown_writer *writer, uint32_t node) {
    markdown_container *item = innermost(writer);
    if (item != NULL && item->marker != '>' && item->is_fresh && writer->line.text.length == 0 &&
        !is_one_line(writer))
        item->task = has_attribute(writer->page, node, "checked") ? 'x' : ' ';
    else
        add_label(writer, label_of(writer->page, node));
}

static void add_code_lines(markdown_writer *writer, write_span code) {
    mocra_markdown_push_style(&writer->line, STYLE_CODE);
    while (code.length > 0) {
        const uint8_t *end = memchr(code.data, '\n', code.length);
        size_t length = end != NULL ? (size_t)(end - code.data) + 1 : code.length;
        mocra_markdown_add_text(&writer->line, (write_span){code.data, length});
        writer->line.has_break = true;
        code = span_from(code, length);
    }
    mocra_markdown_pop_style(&writer->line, STYLE_CODE);
}

static void put_code_block(markdown_writer *writer, uint32_t node) {
    write_page *page = writer->page;
    separate(writer);
    if (!(page->facts[node].contents & HAS_TEXT)) return;
    write_span code = mocra_write_code(page, node);
    if (is_one_line(writer)) {
        add_code_lines(writer, code);
        return;
    }
    size_t backticks = mocra_markdown_backticks(code);
    size_t fence = backticks < 3 ? 3 : backticks + 1;
    mocra_markdown_start_block(&writer->lines, false);
    put_repeated(&page->out, '`', fence);
    put_span(&page->out, mocra_write_code_language(page, node));
    writer->rendered.length = 0;
    put_byte(&writer->rendered, '\n');
    put_span(&writer->rendered, code);
    put_byte(&writer->rendered, '\n');
    put_repeated(&writer->rendered, '`', fence);
    mocra_markdown_put_lines(&writer->lines, span_of(&writer->rendered));
}

static void put_cell(void *context, uint32_t cell) {
    markdown_writer *writer = context;
    writer->cell = cell;
    walk(writer->page, cell, writer, enter, leave);
    writer->cell = 0;

    mocra_markdown_finish_inline(&writer->line, PLACE_CELL, &writer->page->out);
    end_spent_link(writer);
}

// Captions come first, as paragraphs. Returns whether the rows are still to be written.
static bool open_table(markdown_writer *writer, uint32_t table) {
    write_page *page = writer->page;
    for (uint32_t child = page->nodes[table].first_child; child != 0; child = page->nodes[child].next) {
        if (page->nodes[child].element != MOCRA_HTML_CAPTION) continue;
        walk(page, child, writer, enter, leave);
        page->facts[child].role = ROLE_SKIP;
    }
    finish_block(writer);
    if (page->facts[table].hints & HINT_TAGGED)
        return mocra_markdown_open_tag(page, &writer->lines, &writer->tags, table);
    mocra_markdown_table(page, &writer->lines, table, writer, put_cell);
    return false;
}

static void open_container(markdown_writer *writer, uint32_t node) {
    const write_page *page = writer->page;
    if (writer->lines.depth == MARKDOWN_DEPTH_MAX) return;
    bool is_quote = page->facts[node].role == ROLE_QUOTE;
    writer->lines.containers[writer->lines.depth++] = (markdown_container){
        .node = node,
        .marker = is_quote                                     ? '>'
                  : page->nodes[node].element == MOCRA_HTML_OL ? '.'
                                                               : '-',
        .is_active = is_quote,
        .is_fresh = is_quote,
    };
    if (page->nodes[node].element == MOCRA_HTML_OL) mocra_markdown_number_list(page, innermost(writer));
}

static void open_item(markdown_writer *writer, uint32_t node) {
    markdown_container *list = innermost(writer);
    if (list == NULL || list->marker == '>') return;
    list->is_active = list->is_fresh = true;
    list->task = 0;
    if (list->numbering != 0) mocra_markdown_number_item(writer->page, list, node);
}

static bool enter_block(markdown_writer *writer, uint32_t node) {
    write_role role = writer->page->facts[node].role;
    separate(writer);
    if (role == ROLE_TERM) mocra_markdown_push_style(&writer->line, STYLE_STRONG);
    if (is_one_line(writer)) return true;
    switch (role) {
    case ROLE_HEADING:
        writer->heading = node;
        if (writer->link_awaits_heading && writer->page->facts[node].contents & HAS_CONTENT) {
            writer->link_awaits_heading = false;
            apply_link(writer, true);
        }
        break;
    case ROLE_LIST:
    case ROLE_QUOTE:
        open_container(writer, node);
        break;
    case ROLE_ITEM:
        open_item(writer, node);
        break;
    case ROLE_RULE:
        writer->lines.has_rule = true;
        break;
    case ROLE_TABLE:
        return open_table(writer, node);
    case ROLE_ROW:
    case ROLE_CELL:
        return mocra_markdown_open_tag(writer->page, &writer->lines, &writer->tags, node);
    default:
        break;
    }
    return true;
}

// The style that an element gives its text; STYLES if none.
static markdown_style style_of(write_facts facts) {
    switch (facts.role) {
    case ROLE_STRONG:
    case ROLE_TERM:
        return STYLE_STRONG;
    case ROLE_EMPHASIS:
        return STYLE_EMPHASIS;
    case ROLE_STRIKE:
        return STYLE_STRIKE;
    case ROLE_CODE:
        return STYLE_CODE;
    // A footnote's link is clear without the tags, unless it touches a number.
    case ROLE_SUPERSCRIPT:
        return facts.contents & HAS_LINK && !(facts.hints & HINT_AFTER_DIGIT) ? STYLES : STYLE_SUPERSCRIPT;
    case ROLE_SUBSCRIPT:
        return facts.contents & HAS_LINK && !(facts.hints & HINT_AFTER_DIGIT) ? STYLES : STYLE_SUBSCRIPT;
    default:
        return STYLES;
    }
}

static void add_sign(markdown_writer *writer, write_span sign) {
    if (sign.length > 0) mocra_markdown_add_text(&writer->line, sign);
}

static bool enter(void *context, uint32_t node) {
    markdown_writer *writer = context;
    write_facts facts = writer->page->facts[node];
    switch (facts.role) {
    case ROLE_SKIP:
        return false;
    case ROLE_TEXT:
        add_text(writer, node);
        return false;
    case ROLE_ICON:
        add_label(writer, label_of(writer->page, node));
        return false;
    case ROLE_PLAYER:
        add_player(writer, node);
        return false;
    case ROLE_IMAGE:
        add_image(writer, node);
        return false;
    case ROLE_MATH:
        add_math(writer, node);
        return false;
    case ROLE_CHECKBOX:
        add_checkbox(writer, node);
        return false;
    case ROLE_PRE:
        put_code_block(writer, node);
        return false;
    case ROLE_BREAK:
        add_break(writer);
        return false;
    case ROLE_LINK:
        open_link(writer, node);
        return true;
    case ROLE_SPACED:
        writer->line.gap = true;
        return true;
    }
    if (facts.role >= ROLE_BLOCK) return enter_block(writer, node);
    // A code span holds no styles and styles do not nest, but 2^2^n must not become 22n or 2^2n.
    if (facts.role == ROLE_SUPERSCRIPT && writer->line.depths[STYLE_CODE] > 0)
        add_sign(writer, mocra_write_exponent(writer->page, node).opener);
    else if (style_of(facts) == STYLE_SUPERSCRIPT && writer->line.depths[STYLE_SUPERSCRIPT] > 0 &&
             facts.contents & HAS_TEXT)
        mocra_markdown_add_text(&writer->line, (write_span){(const uint8_t *)"^", 1});
    if (style_of(facts) != STYLES) mocra_markdown_push_style(&writer->line, style_of(facts));
    return true;
}

static void leave(void *context, uint32_t node) {
    markdown_writer *writer = context;
    write_facts facts = writer->page->facts[node];
    if (facts.role == ROLE_SUPERSCRIPT && writer->line.depths[STYLE_CODE] > 0)
        add_sign(writer, mocra_write_exponent(writer->page, node).closer);
    if (style_of(facts) != STYLES) mocra_markdown_pop_style(&writer->line, style_of(facts));
    if (facts.role == ROLE_SPACED) writer->line.gap = true;
    if (facts.role == ROLE_LINK && node == writer->link) {
        apply_link(writer, false);
        writer->link_awaits_heading = false;
    }
    if (facts.role < ROLE_BLOCK) return;
    if (facts.role == ROLE_HEADING && node == writer->heading) {
        finish_block(writer);
        writer->heading = 0;
    }
    separate(writer);
    if (facts.hints & HINT_TAGGED && !is_one_line(writer))
        mocra_markdown_close_tag(writer->page, &writer->lines, &writer->tags, node);
    if (innermost(writer) != NULL && innermost(writer)->node == node) writer->lines.depth--;
}

void mocra_write_markdown(write_page *page) {
    write_buffer empty = {.failed = &page->failed};
    markdown_writer writer = {
        .page = page,
        .lines = {.out = &page->out, .out_bytes_max = page->out_bytes_max},
        .line = {.text = empty, .marks = empty, .destinations = empty, .link = empty},
        .rendered = empty,
        .tags = empty,
    };
    walk(page, page->options->root, &writer, enter, leave);
    finish_block(&writer);
    free(writer.line.text.data);
    free(writer.line.marks.data);
    free(writer.line.destinations.data);
    free(writer.line.link.data);
    free(writer.rendered.data);
    free(writer.tags.data);
}
