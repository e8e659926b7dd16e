// Recovers the text and the language of a code block from a highlighter's markup.
#include "write_page.h"

enum { LANGUAGE_BYTES_MAX = 32, WRAPPERS_MAX = 10, WRAPPER_ATTRIBUTE_BYTES_MAX = 1024 };

typedef struct code_pass {
    write_page *page;
    uint32_t root;
    // An element that is one line has ended without a line feed.
    bool owes_line_feed;
    // Nothing has been written since an element that is one line began.
    bool is_line_empty;
    // The root is no `pre` element, and its style may collapse white space.
    bool is_collapsing;
} code_pass;

static bool is_line(const code_pass *pass, uint32_t node) {
    write_facts facts = pass->page->facts[node];
    if (node == pass->root) return false;
    // The cells of a row are parts of one line.
    if (pass->page->nodes[node].element == MOCRA_HTML_TD) return false;
    return facts.role >= ROLE_BLOCK || facts.hints & HINT_LINE;
}

static void put_code(code_pass *pass, write_span text) {
    write_buffer *code = &pass->page->code;
    if (text.length == 0 || !reserve(code, text.length + 1)) return;
    if (pass->owes_line_feed && text.data[0] != '\n') code->data[code->length++] = '\n';
    pass->owes_line_feed = pass->is_line_empty = false;
    uint8_t *out = code->data + code->length;
    for (size_t at = 0; at < text.length; at++) {
        uint8_t byte = text.data[at];
        if (byte == 0xc2 && at + 1 < text.length && text.data[at + 1] == 0xa0) {
            // Highlighters indent with no-break spaces, which compilers reject.
            *out++ = ' ';
            at++;
        } else if (byte >= ' ' ? byte != 0x7f : byte == '\n' || byte == '\t') {
            *out++ = byte;
        }
    }
    code->length = (size_t)(out - code->data);
}

// White space between lines or the parts of a table only indents the markup.
static write_span shown_text(const code_pass *pass, uint32_t node) {
    write_page *page = pass->page;
    const mocra_html_node *item = &page->nodes[node];
    if (mocra_html_traits[page->nodes[item->parent].element] & MOCRA_HTML_TABLE_PART) return (write_span){0};
    write_span text = text_of(page, node);
    if (!pass->is_collapsing || item->parent != pass->root) return text;
    bool borders_line = (item->previous != 0 && is_line(pass, item->previous)) ||
                        (item->next != 0 && is_line(pass, item->next));
    if (borders_line && span_trim(text).length == 0) return (write_span){0};
    bool starts_line = item->previous == 0 || page->facts[item->previous].role == ROLE_BREAK;
    return span_from(text, starts_line && span_starts(text, "\n"));
}

// Whether a superscript follows a base. One at the start of a word is a label or a line number.
static bool has_base(const write_page *page, uint32_t node) {
    const mocra_html_node *item = &page->nodes[node];
    write_role parent = page->facts[item->parent].role;
    if (item->previous == 0) return parent != ROLE_PRE && parent != ROLE_CODE;
    write_span before = source_of(page, page->nodes[item->previous].content);
    return before.length > 0 && before.data[before.length - 1] > ' ';
}

write_exponent mocra_write_exponent(write_page *page, uint32_t node) {
    static const write_exponent bare = {.opener = {(const uint8_t *)"^", 1}};
    static const write_exponent enclosed = {{(const uint8_t *)"^(", 2}, {(const uint8_t *)")", 1}};
    write_facts facts = page->facts[node];
    const mocra_html_node *item = &page->nodes[node];
    if (facts.role != ROLE_SUPERSCRIPT || !(facts.contents & HAS_TEXT) || facts.contents & HAS_LINK ||
        !has_base(page, node))
        return (write_exponent){0};
    if (item->first_child != item->last_child || !page->nodes[item->first_child].is_text) return enclosed;
    write_span index = span_trim(text_of(page, item->first_child));
    if (index.length == 0 || !mocra_write_needs_mark(index, 0, true)) return (write_exponent){0};
    write_span after = source_of(page, page->nodes[item->next].content);
    bool runs_on = page->nodes[item->next].is_text && after.length > 0 &&
                   (is_letter(after.data[0]) || is_digit(after.data[0]));
    return runs_on || mocra_write_is_compound(index) ? enclosed : bare;
}

static bool enter(void *context, uint32_t node) {
    code_pass *pass = context;
    write_page *page = pass->page;
    bool is_display;
    switch (page->facts[node].role) {
    case ROLE_SKIP:
    case ROLE_ICON:
    case ROLE_PLAYER:
        return false;
    case ROLE_TEXT:
        put_code(pass, shown_text(pass, node));
        return false;
    case ROLE_MATH:
        put_code(pass, mocra_write_tex(page, node, &is_display));
        return false;
    case ROLE_SUPERSCRIPT:
        put_code(pass, mocra_write_exponent(page, node).opener);
        break;
    case ROLE_BREAK:
        put_code(pass, (write_span){(const uint8_t *)"\n", 1});
        return false;
    }
    if (is_line(pass, node)) {
        if (pass->owes_line_feed || (page->code.length > 0 && last_byte(&page->code) != '\n'))
            put_byte(&page->code, '\n');
        pass->owes_line_feed = false;
        pass->is_line_empty =
            page->facts[node].hints & HINT_LINE || page->nodes[node].element == MOCRA_HTML_TR;
    }
    return true;
}

static void leave(void *context, uint32_t node) {
    code_pass *pass = context;
    const write_buffer *code = &pass->page->code;
    if (pass->page->facts[node].role == ROLE_SUPERSCRIPT)
        put_code(pass, mocra_write_exponent(pass->page, node).closer);
    if (is_line(pass, node) && (pass->is_line_empty || (code->length > 0 && last_byte(code) != '\n')))
        pass->owes_line_feed = true;
}

write_span mocra_write_code(write_page *page, uint32_t node) {
    uint8_t element = page->nodes[node].element;
    bool is_generic = element == MOCRA_HTML_DIV || element == MOCRA_HTML_P || element == MOCRA_HTML_CODE;
    code_pass pass = {.page = page, .root = node, .is_collapsing = is_generic};
    page->code.length = 0;
    walk(page, node, &pass, enter, leave);
    if (last_byte(&page->code) == '\n') page->code.length--;
    return span_of(&page->code);
}

static write_span checked_language(write_span name) {
    if (name.length > 0 && name.data[name.length - 1] == ';') name.length--;
    if (name.length > LANGUAGE_BYTES_MAX || span_is(name, "none") || span_is(name, "default") ||
        span_is(name, "undefined"))
        return (write_span){0};
    for (size_t at = 0; at < name.length; at++)
        if (!is_letter(name.data[at]) && !is_digit(name.data[at]) &&
            memchr("+#._-", name.data[at], 5) == NULL)
            return (write_span){0};
    return name;
}

// `is_code` is false for a wrapper, where "lang" is more likely to name a human language.
static write_span language_of(const write_page *page, uint32_t node, bool is_code) {
    static const char *const prefixes[] = {
        "language-", "highlight-source-", "highlight-text-", "highlight-", "brush:", "lang-", "lang:"};
    write_span name = raw_attribute(page, node, "data-language");
    if (name.length == 0 && is_code) name = raw_attribute(page, node, "data-lang");
    if (name.length > 0) return checked_language(name);
    write_span classes = raw_attribute(page, node, "class");
    for (write_span word; (word = span_next_word(&classes)).length > 0;) {
        if (span_is(word, "brush:") || (is_code && span_is(word, "sourcecode")))
            return checked_language(span_next_word(&classes));
        for (size_t index = 0; index < sizeof(prefixes) / sizeof(*prefixes); index++)
            if (span_starts(word, prefixes[index]) && (is_code || !span_starts(word, "lang") || index == 0))
                return checked_language(span_from(word, strlen(prefixes[index])));
    }
    // Older versions of highlight.js write the bare name beside their own.
    classes = raw_attribute(page, node, "class");
    write_span first = span_next_word(&classes);
    write_span second = span_next_word(&classes);
    if (span_is(first, "hljs") || span_is(second, "hljs"))
        return checked_language(span_is(first, "hljs") ? second : first);
    // GitHub's Markdown renderer writes <pre lang>.
    name = is_code ? raw_attribute(page, node, "lang") : name;
    return span_is(name, "en") || span_starts(name, "en-") ? (write_span){0} : checked_language(name);
}

write_span mocra_write_code_language(const write_page *page, uint32_t node) {
    const mocra_html_node *nodes = page->nodes;
    write_span name = {0};
    uint32_t child = nodes[node].first_child;
    while (child != 0 && nodes[child].element != MOCRA_HTML_CODE) child = nodes[child].next;
    if (child != 0) name = language_of(page, child, true);
    if (name.length == 0) name = language_of(page, node, true);
    // The parent may also hold a title. Wrappers further out count only if they hold nothing else.
    for (int count = 0; count < WRAPPERS_MAX && name.length == 0 && node != page->options->root; count++) {
        node = nodes[node].parent;
        if (count > 0 && page->facts[node].contents & HAS_SEVERAL_TEXTS) break;
        if (nodes[node].element == MOCRA_HTML_BODY ||
            source_of(page, nodes[node].attributes).length > WRAPPER_ATTRIBUTE_BYTES_MAX)
            break;
        name = language_of(page, node, false);
    }
    return name;
}
