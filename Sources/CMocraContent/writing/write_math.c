// Finds the TeX source of a formula, and translates MathML that has none.
#include "write_page.h"

// Scripts are near one end of a page, so only this many nodes at each end are searched for them.
enum { PAIRS = 4, SCRIPT_NODES_MAX = 2048, SCRIPT_BYTES_MAX = 256 };

static const struct {
    const char *open, *close;
    bool is_display;
} pairs[PAIRS] = {{"\\(", "\\)", false}, {"\\[", "\\]", true}, {"$$", "$$", true}, {"$", "$", false}};

// Removes the delimiters from trimmed text. Returns false if it has none.
static bool unwrap(write_span *text, bool *is_display) {
    for (size_t index = 0; index < PAIRS; index++) {
        size_t size = strlen(pairs[index].open);
        if (text->length <= 2 * size || !span_starts(*text, pairs[index].open) ||
            !span_is(span_from(*text, text->length - size), pairs[index].close))
            continue;
        write_span inner = {text->data + size, text->length - 2 * size};
        // Two formulas with text between them.
        if (span_has(inner, pairs[index].close)) return false;
        *text = inner;
        *is_display = pairs[index].is_display;
        return true;
    }
    return false;
}

bool mocra_write_is_tex(write_span text) {
    bool is_display;
    text = span_trim(text);
    return span_starts(text, "\\begin{") || unwrap(&text, &is_display);
}

static bool names_typesetter(const write_page *page, mocra_html_range range) {
    write_span text = source_of(page, range);
    if (text.length > SCRIPT_BYTES_MAX) text.length = SCRIPT_BYTES_MAX;
    return span_has(text, "mathjax") || span_has(text, "katex");
}

static bool has_typesetter(write_page *page) {
    uint32_t count = page->tree->count;
    for (uint32_t node = 1; !page->knows_typesetter && !page->has_typesetter && node < count; node++) {
        if (node == SCRIPT_NODES_MAX && count > 2 * SCRIPT_NODES_MAX) node = count - SCRIPT_NODES_MAX;
        const mocra_html_node *item = &page->nodes[node];
        if (item->element == MOCRA_HTML_SCRIPT)
            page->has_typesetter = names_typesetter(page, item->attributes) ||
                                   names_typesetter(page, page->nodes[item->first_child].content);
    }
    page->knows_typesetter = true;
    return page->has_typesetter;
}

// Pandoc's rule, which tells "$x$" from two prices.
static bool is_between_dollars(write_span text, size_t open, size_t close) {
    return text.data[open + 1] > ' ' && text.data[close - 1] > ' ' &&
           (close + 1 == text.length || !is_digit(text.data[close + 1]));
}

bool mocra_write_find_formula(write_page *page, write_span text, write_formula *formula) {
    if (formula->end == text.length || (page->knows_typesetter && !page->has_typesetter)) return false;
    if (formula->end == 0 && memchr(text.data, '$', text.length) == NULL &&
        memchr(text.data, '\\', text.length) == NULL)
        return false;
    for (size_t at = formula->end; at < text.length; at++) {
        size_t kind = 0;
        while (kind < PAIRS && !span_starts(span_from(text, at), pairs[kind].open)) kind++;
        if (kind == PAIRS || formula->is_exhausted[kind]) continue;
        if (!has_typesetter(page)) return false;
        size_t size = strlen(pairs[kind].open);
        size_t close = at + size;
        while (close < text.length && !span_starts(span_from(text, close), pairs[kind].close)) close++;
        formula->is_exhausted[kind] = close == text.length;
        if (close == text.length || close == at + size || (size == 1 && !is_between_dollars(text, at, close)))
            continue;
        formula->start = at;
        formula->end = close + size;
        return true;
    }
    return false;
}

// Comments are dropped, because on one line they would swallow the rest of the formula.
static void put_tex(write_buffer *tex, write_span source) {
    bool gap = false;
    size_t start = 0;
    for (size_t at = 0; at < source.length; at++) {
        if (source.data[at] == '\\') {
            at++;
        } else if (source.data[at] == '%') {
            const uint8_t *end = memchr(source.data + at, '\n', source.length - at);
            if (end == NULL) break;
            mocra_write_collapse(tex, (write_span){source.data + start, at - start}, &gap);
            start = at = (size_t)(end - source.data);
        }
    }
    mocra_write_collapse(tex, span_from(source, start), &gap);
}

// The TeX before, between and after the children of a MathML element.
typedef struct math_form {
    const char *name, *open, *after_first, *after_others, *close;
} math_form;

static const math_form *form_of(const write_page *page, uint32_t node) {
    static const math_form forms[] = {
        {"mfrac", "\\frac{", "}{", "", "}"},
        {"msqrt", "\\sqrt{", "", "", "}"},
        {"mroot", "{", "}^{1/{", "", "}}"},
        {"msup", "{", "}^{", "", "}"},
        {"msub", "{", "}_{", "", "}"},
        {"msubsup", "{", "}_{", "}^{", "}"},
        {"mover", "{", "}^{", "", "}"},
        {"munder", "{", "}_{", "", "}"},
        {"munderover", "{", "}_{", "}^{", "}"},
        {"mtext", "\\text{", "", "", "}"},
        {"mfenced", "(", ",", ",", ")"},
        {"mtr", "", " & ", " & ", ""},
        {"mtable", "\\begin{matrix}", " \\\\ ", " \\\\ ", "\\end{matrix}"},
        {"", "", "", "", ""},
    };
    const math_form *form = forms;
    while (form->name[0] != '\0' && !span_is(source_of(page, page->nodes[node].content), form->name)) form++;
    return form;
}

static uint32_t previous_element(const write_page *page, uint32_t node) {
    do node = page->nodes[node].previous;
    while (node != 0 && page->nodes[node].is_text);
    return node;
}

static bool enter_mathml(void *context, uint32_t node) {
    write_page *page = context;
    const mocra_html_node *item = &page->nodes[node];
    if (item->is_text) {
        write_span text = span_trim(text_of(page, node));
        bool gap = false;
        if (text.length == 1 && memchr("{}%&#$_", text.data[0], 7) != NULL) put_byte(&page->tex, '\\');
        mocra_write_collapse(&page->tex, text, &gap);
        return false;
    }
    if (span_starts(source_of(page, item->content), "annotation") || item->element == MOCRA_HTML_SCRIPT ||
        item->element == MOCRA_HTML_STYLE)
        return false;
    uint32_t previous = item->element == MOCRA_HTML_MATH ? 0 : previous_element(page, node);
    if (previous != 0) {
        const math_form *outer = form_of(page, item->parent);
        put_string(&page->tex,
                   previous_element(page, previous) == 0 ? outer->after_first : outer->after_others);
    }
    put_string(&page->tex, form_of(page, node)->open);
    return true;
}

static void leave_mathml(void *context, uint32_t node) {
    write_page *page = context;
    put_string(&page->tex, form_of(page, node)->close);
}

static write_span first_text(write_page *page, uint32_t node) {
    uint32_t child = page->nodes[node].first_child;
    return child != 0 && page->nodes[child].is_text ? text_of(page, child) : (write_span){0};
}

static write_span mathml_source(write_page *page, uint32_t math) {
    for (uint32_t node = math; (node = mocra_html_tree_next(page->tree, node, math)) != 0;) {
        if (page->nodes[node].is_text || !span_is(source_of(page, page->nodes[node].content), "annotation"))
            continue;
        write_span encoding = raw_attribute(page, node, "encoding");
        if (span_has(encoding, "x-tex") || span_has(encoding, "latex") || span_is(encoding, "tex"))
            return first_text(page, node);
    }
    return attribute_of(page, math, "alttext");
}

// MediaWiki wraps every formula in a style command.
static write_span without_style(write_span tex) {
    size_t size = span_starts(tex, "{\\displaystyle ") ? 15 : span_starts(tex, "{\\textstyle ") ? 12 : 0;
    if (size == 0) return tex;
    size_t at = size;
    for (size_t depth = 1; at < tex.length; at++) {
        if (tex.data[at] == '\\')
            at++;
        else if (tex.data[at] == '{')
            depth++;
        else if (tex.data[at] == '}' && --depth == 0)
            break;
    }
    return at == tex.length - 1 ? (write_span){tex.data + size, at - size} : tex;
}

// A last backslash was a control space, and would escape the closing delimiter.
static write_span finished_tex(write_page *page) {
    while (last_byte(&page->tex) == '\\' || last_byte(&page->tex) == ' ') page->tex.length--;
    return span_of(&page->tex);
}

write_span mocra_write_clean_tex(write_page *page, write_span source, bool *is_display) {
    page->tex.length = 0;
    source = span_trim(mocra_write_trim_start(source));
    unwrap(&source, is_display);
    put_tex(&page->tex, without_style(source));
    return finished_tex(page);
}

write_span mocra_write_tex(write_page *page, uint32_t node, bool *is_display) {
    write_span source;
    if (page->nodes[node].is_text) {
        *is_display = true;
        source = text_of(page, node);
    } else if (page->nodes[node].element == MOCRA_HTML_SCRIPT) {
        *is_display = span_has(raw_attribute(page, node, "type"), "display");
        source = first_text(page, node);
    } else if (page->nodes[node].element == MOCRA_HTML_MATH) {
        *is_display = span_is(raw_attribute(page, node, "display"), "block");
        source = mathml_source(page, node);
        if (source.length == 0) {
            page->tex.length = 0;
            walk(page, node, page, enter_mathml, leave_mathml);
            return finished_tex(page);
        }
    } else {
        static const char *const holders[] = {"data-math", "data-latex", "data-tex", "alt"};
        write_span classes = raw_attribute(page, node, "class");
        *is_display = span_has(classes, "display") || span_has(classes, "math-block") ||
                      page->nodes[node].element == MOCRA_HTML_DIV;
        source = (write_span){0};
        for (size_t index = 0; index < sizeof holders / sizeof *holders && source.length == 0; index++)
            source = attribute_of(page, node, holders[index]);
    }
    return mocra_write_clean_tex(page, source, is_display);
}
