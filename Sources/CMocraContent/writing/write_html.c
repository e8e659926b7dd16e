// Clean HTML. Tag and attribute names come from the lists here, and never from the page.
#include <stdio.h>
#include <stdlib.h>

#include "write_page.h"

typedef struct html_writer {
    write_page *page;
    write_buffer words;
    // White space is pending, and whether it would show: it does not at the start of a block.
    bool gap;
    bool is_in_line;
    // The link whose start tag was written; 0 if none.
    uint32_t link;
} html_writer;

#define ALLOW(NAME) [MOCRA_HTML_##NAME] = true
static const bool allowed[MOCRA_HTML_ELEMENTS_END] = {
    ALLOW(B),     ALLOW(BLOCKQUOTE), ALLOW(CAPTION), ALLOW(CODE),       ALLOW(DD),     ALLOW(DETAILS),
    ALLOW(DL),    ALLOW(DT),         ALLOW(EM),      ALLOW(FIGCAPTION), ALLOW(FIGURE), ALLOW(H1),
    ALLOW(H2),    ALLOW(H3),         ALLOW(H4),      ALLOW(H5),         ALLOW(H6),     ALLOW(I),
    ALLOW(LI),    ALLOW(OL),         ALLOW(P),       ALLOW(S),          ALLOW(SMALL),  ALLOW(STRONG),
    ALLOW(SUB),   ALLOW(SUMMARY),    ALLOW(SUP),     ALLOW(TABLE),      ALLOW(TBODY),  ALLOW(TD),
    ALLOW(TFOOT), ALLOW(TH),         ALLOW(THEAD),   ALLOW(TR),         ALLOW(U),      ALLOW(UL),
    ALLOW(VAR),
};
#undef ALLOW

// A wrapper around blocks alone adds nothing.
static bool has_only_blocks(const write_page *page, uint32_t node) {
    for (uint32_t child = page->nodes[node].first_child; child != 0; child = page->nodes[child].next)
        if (page->facts[child].role < ROLE_BLOCK && page->facts[child].contents & HAS_CONTENT) return false;
    return true;
}

// The name to write for an element. NULL if only its content is written.
static const char *tag_of(const write_page *page, uint32_t node) {
    static const char *const others[] = {"abbr", "cite", "del", "dfn", "ins", "kbd", "mark", "q", "samp"};
    uint8_t element = page->nodes[node].element;
    write_facts facts = page->facts[node];
    bool holds_place =
        element == MOCRA_HTML_TD || element == MOCRA_HTML_TH || facts.role >= ROLE_ROW ||
        (facts.role == ROLE_ITEM && page->nodes[page->nodes[node].parent].element == MOCRA_HTML_OL);
    if (element == MOCRA_HTML_BODY || node == 0 || !(facts.contents & HAS_CONTENT || holds_place))
        return NULL;
    if (allowed[element]) return mocra_html_element_name(element);
    if (facts.role == ROLE_CELL) return is_header_cell(page, node) ? "th" : "td";
    if (facts.role >= ROLE_TABLE) return facts.role == ROLE_ROW ? "tr" : "table";
    if (facts.role == ROLE_LIST) return "ul";
    if (facts.role >= ROLE_BLOCK) return has_only_blocks(page, node) ? NULL : "div";
    if (element != MOCRA_HTML_OTHER)
        return facts.role == ROLE_CODE ? "code" : facts.role == ROLE_STRIKE ? "s" : NULL;
    for (size_t index = 0; index < sizeof(others) / sizeof(*others); index++)
        if (span_is(source_of(page, page->nodes[node].content), others[index])) return others[index];
    return NULL;
}

void mocra_write_escaped(write_buffer *out, write_span text, bool is_attribute) {
    size_t start = 0;
    for (size_t at = 0; at < text.length; at++) {
        uint8_t byte = text.data[at];
        if (byte != '&' && byte != '<' && byte != '>' && !(is_attribute && (byte == '"' || byte < ' ')))
            continue;
        put_bytes(out, text.data + start, at - start);
        put_string(out, byte == '&'   ? "&amp;"
                        : byte == '<' ? "&lt;"
                        : byte == '>' ? "&gt;"
                        : byte == '"' ? "&quot;"
                                      : " ");
        start = at + 1;
    }
    put_span(out, span_from(text, start));
}

static void put_attribute(write_buffer *out, const char *name, write_span value) {
    if (value.length == 0) return;
    put_byte(out, ' ');
    put_string(out, name);
    put_string(out, "=\"");
    mocra_write_escaped(out, value, true);
    put_byte(out, '"');
}

void mocra_write_number_attribute(const write_page *page, write_buffer *out, uint32_t node,
                                  const char *name) {
    uint32_t number = mocra_write_number(page, node, name, UINT32_MAX);
    if (number == UINT32_MAX) return;
    char digits[16];
    put_attribute(out, name,
                  (write_span){(uint8_t *)digits, (size_t)snprintf(digits, sizeof(digits), "%u", number)});
}

static void start_inline(html_writer *writer, const char *markup) {
    if (writer->gap && writer->is_in_line) put_byte(&writer->page->out, ' ');
    writer->gap = false;
    writer->is_in_line = true;
    put_string(&writer->page->out, markup);
}

static void start_line(html_writer *writer, const char *markup) {
    write_buffer *out = &writer->page->out;
    if (out->length > 0 && last_byte(out) != '\n') put_byte(out, '\n');
    writer->is_in_line = false;
    put_string(out, markup);
}

static void put_words(html_writer *writer, write_span text) {
    write_span words = mocra_write_trim_start(text);
    mocra_write_collapse(&writer->words, (write_span){text.data, text.length - words.length}, &writer->gap);
    if (words.length == 0) return;
    start_inline(writer, "");
    mocra_write_collapse(&writer->words, words, &writer->gap);
    mocra_write_escaped(&writer->page->out, span_of(&writer->words), false);
    writer->words.length = 0;
}

static void put_break(html_writer *writer) {
    if (writer->page->out.length > 0) put_string(&writer->page->out, "<br>");
    writer->is_in_line = false;
}

static void put_text(html_writer *writer, uint32_t node) {
    write_facts facts = writer->page->facts[node];
    bool is_struck = facts.hints & HINT_STRUCK && facts.contents & HAS_TEXT;
    writer->gap |= (facts.hints & HINT_APART) != 0;
    if (is_struck) start_inline(writer, "<s>");
    write_span text = text_of(writer->page, node), line;
    while (take_line(facts, &text, &line)) {
        put_words(writer, line);
        if (writer->is_in_line) put_break(writer);
    }
    put_words(writer, line);
    if (is_struck) put_string(&writer->page->out, "</s>");
}

static void put_player(html_writer *writer, uint32_t node) {
    write_page *page = writer->page;
    start_inline(writer, "<a");
    put_attribute(&page->out, "href", mocra_write_player_url(page, node));
    put_byte(&page->out, '>');
    put_words(writer, mocra_write_player_label(page, node));
    put_string(&page->out, "</a>");
    writer->gap = true;
}

static void put_code(html_writer *writer, uint32_t node) {
    write_page *page = writer->page;
    if (!(page->facts[node].contents & HAS_TEXT)) return;
    start_line(writer, "<pre><code");
    write_span language = mocra_write_code_language(page, node);
    if (language.length > 0) {
        put_string(&page->out, " class=\"language-");
        put_span(&page->out, language);
        put_byte(&page->out, '"');
    }
    put_byte(&page->out, '>');
    mocra_write_escaped(&page->out, mocra_write_code(page, node), false);
    put_string(&page->out, "</code></pre>\n");
}

static void put_math(html_writer *writer, uint32_t node) {
    bool is_display;
    write_span tex = mocra_write_tex(writer->page, node, &is_display);
    if (tex.length == 0) return;
    start_inline(writer, is_display ? "<span class=\"math\">\\[" : "<span class=\"math\">\\(");
    mocra_write_escaped(&writer->page->out, tex, false);
    put_string(&writer->page->out, is_display ? "\\]</span>" : "\\)</span>");
}

static void put_image(html_writer *writer, uint32_t node) {
    write_page *page = writer->page;
    write_span url = mocra_write_image_url(page, node);
    if (url.length == 0) return;
    start_inline(writer, "<img");
    put_attribute(&page->out, "src", url);
    put_attribute(&page->out, "alt", attribute_of(page, node, "alt"));
    put_attribute(&page->out, "title", attribute_of(page, node, "title"));
    put_byte(&page->out, '>');
}

static void open_link(html_writer *writer, uint32_t node) {
    write_page *page = writer->page;
    if (writer->link != 0 || !(page->facts[node].contents & HAS_CONTENT)) return;
    write_span url = mocra_write_link_url(page, node);
    if (url.length == 0) return;
    writer->link = node;
    start_inline(writer, "<a");
    put_attribute(&page->out, "href", url);
    put_attribute(&page->out, "title", attribute_of(page, node, "title"));
    put_byte(&page->out, '>');
}

static void open_element(html_writer *writer, uint32_t node) {
    write_page *page = writer->page;
    uint8_t element = page->nodes[node].element;
    const char *tag = tag_of(page, node);
    if (tag == NULL) {
        writer->gap |= page->facts[node].role >= ROLE_SPACED;
        return;
    }
    if (page->facts[node].role >= ROLE_BLOCK)
        start_line(writer, "<");
    else
        start_inline(writer, "<");
    put_string(&page->out, tag);
    if (element == MOCRA_HTML_OL) {
        uint8_t numbering = mocra_write_numbering(page, node);
        mocra_write_number_attribute(page, &page->out, node, "start");
        put_attribute(&page->out, "type", (write_span){&numbering, numbering != '1'});
        if (has_attribute(page, node, "reversed")) put_string(&page->out, " reversed");
    }
    if (element == MOCRA_HTML_LI) mocra_write_number_attribute(page, &page->out, node, "value");
    if (element == MOCRA_HTML_TD || element == MOCRA_HTML_TH) {
        mocra_write_number_attribute(page, &page->out, node, "colspan");
        mocra_write_number_attribute(page, &page->out, node, "rowspan");
    }
    put_byte(&page->out, '>');
}

static bool enter(void *context, uint32_t node) {
    html_writer *writer = context;
    write_page *page = writer->page;
    switch (page->facts[node].role) {
    case ROLE_SKIP:
        return false;
    case ROLE_PLAYER:
        put_player(writer, node);
        return false;
    case ROLE_CHECKBOX:
    case ROLE_ICON:
        writer->gap = true;
        put_words(writer, label_of(page, node));
        writer->gap = true;
        return false;
    case ROLE_TEXT:
        put_text(writer, node);
        return false;
    case ROLE_PRE:
        put_code(writer, node);
        return false;
    case ROLE_MATH:
        put_math(writer, node);
        return false;
    case ROLE_IMAGE:
        put_image(writer, node);
        return false;
    case ROLE_BREAK:
        put_break(writer);
        return false;
    case ROLE_RULE:
        if (page->out.length > 0) start_line(writer, "<hr>\n");
        return false;
    case ROLE_LINK:
        open_link(writer, node);
        return true;
    default:
        open_element(writer, node);
        return true;
    }
}

static void leave(void *context, uint32_t node) {
    html_writer *writer = context;
    write_page *page = writer->page;
    const char *tag = tag_of(page, node);
    if (node != 0 && node == writer->link) {
        tag = "a";
        writer->link = 0;
    }
    if (tag == NULL) {
        writer->gap |= page->facts[node].role >= ROLE_SPACED;
        return;
    }
    put_string(&page->out, "</");
    put_string(&page->out, tag);
    put_byte(&page->out, '>');
    if (page->facts[node].role >= ROLE_BLOCK) start_line(writer, "");
}

void mocra_write_html(write_page *page) {
    html_writer writer = {.page = page, .words = {.failed = &page->failed}};
    uint32_t root = page->options->root;
    if (!page->failed && page->facts[root].contents & HAS_CONTENT) walk(page, root, &writer, enter, leave);
    free(writer.words.data);
}
