// Recognizes code blocks that are no `pre` element, and line numbers.
#include "write_page.h"

// White space and a few anchors may come before a listing's first line.
enum { LEADING_NODES_MAX = 4 };

static bool is_blank(const write_page *page, uint32_t node) {
    return page->nodes[node].is_text && span_trim(source_of(page, page->nodes[node].content)).length == 0;
}

// The next sibling that is not white space; 0 if none.
static uint32_t next_part(const write_page *page, uint32_t node) {
    node = page->nodes[node].next;
    return node != 0 && is_blank(page, node) ? page->nodes[node].next : node;
}

static bool starts_with_line(const write_page *page, uint32_t node) {
    uint32_t child = page->nodes[node].first_child;
    for (int count = 0; child != 0 && count < LEADING_NODES_MAX; count++, child = page->nodes[child].next) {
        if (page->nodes[child].is_text && !is_blank(page, child)) return false;
        if (!page->nodes[child].is_text && mocra_write_hints(page, child) & HINT_LINE) return true;
    }
    return false;
}

// A `code` element of several lines that is all of its paragraph.
static bool is_code_paragraph(const write_page *page, uint32_t node) {
    const mocra_html_node *nodes = page->nodes;
    uint32_t previous = nodes[node].previous;
    uint8_t parent = nodes[nodes[node].parent].element;
    if (parent != MOCRA_HTML_P && parent != MOCRA_HTML_DIV && parent != MOCRA_HTML_FIGURE) return false;
    if (previous != 0 && is_blank(page, previous)) previous = nodes[previous].previous;
    if (previous != 0 || next_part(page, node) != 0) return false;
    for (uint32_t child = nodes[node].first_child; child != 0; child = nodes[child].next) {
        if (nodes[child].element == MOCRA_HTML_BR && nodes[child].next != 0) return true;
        if (parent == MOCRA_HTML_P || !nodes[child].is_text) continue;
        write_span text = source_of(page, nodes[child].content);
        if (nodes[child].next == 0 || nodes[child].previous == 0) text = span_trim(text);
        if (text.length > 0 && memchr(text.data, '\n', text.length) != NULL) return true;
    }
    return starts_with_line(page, node);
}

bool mocra_write_is_listing(const write_page *page, uint32_t node, write_facts facts) {
    if (facts.role == ROLE_CODE)
        return (facts.hints & HINT_PREFORMATTED && facts.hints & HINT_OWN_LINE) ||
               is_code_paragraph(page, node);
    if (facts.role != ROLE_BLOCK || node == page->options->root) return false;
    uint8_t element = page->nodes[node].element;
    if (element != MOCRA_HTML_DIV && element != MOCRA_HTML_P) return false;
    if (facts.hints & HINT_PREFORMATTED && facts.hints & HINT_LISTING) return true;
    // SyntaxHighlighter names the cell around the lines' container.
    uint32_t around = page->facts[page->nodes[node].parent].hints;
    return (facts.hints | around) & HINT_LISTING && starts_with_line(page, node);
}

// A class such as "gutter" also serves layouts, so outside code it counts only next to code.
static bool is_beside_code(const write_page *page, uint32_t node) {
    const mocra_html_node *nodes = page->nodes;
    if (page->facts[nodes[node].parent].contents & HAS_PRE) return true;
    uint32_t next = next_part(page, node);
    for (int depth = 0; next != 0 && depth < LEADING_NODES_MAX && !nodes[next].is_text; depth++) {
        if (nodes[next].element == MOCRA_HTML_PRE || nodes[next].element == MOCRA_HTML_CODE ||
            mocra_write_hints(page, next) & (HINT_LISTING | HINT_CODE_CELL | HINT_LINE))
            return true;
        next = nodes[next].first_child;
        if (next != 0 && is_blank(page, next)) next = nodes[next].next;
    }
    return false;
}

bool mocra_write_is_line_number(const write_page *page, uint32_t node, bool is_in_code) {
    const mocra_html_node *nodes = page->nodes;
    write_facts facts = page->facts[node];
    if (facts.contents & (HAS_WORDS | HAS_IMAGE)) return false;
    if (is_in_code && facts.role != ROLE_CODE && facts.role != ROLE_PRE) {
        // A number directly before a block is a line number, even without a class that says so.
        bool leads = facts.role == ROLE_INLINE && nodes[nodes[node].next].element == MOCRA_HTML_DIV;
        return facts.hints & HINT_GUTTER ||
               (facts.contents & HAS_TEXT && (leads || facts.hints & HINT_UNSELECTABLE));
    }
    if (!(facts.hints & HINT_GUTTER) || facts.role == ROLE_CODE) return false;
    // Some highlighters also put the gutter's class on the code, or on what surrounds it.
    if (facts.role == ROLE_PRE) return nodes[next_part(page, node)].element == MOCRA_HTML_PRE;
    if (facts.contents & HAS_PRE && nodes[node].element != MOCRA_HTML_TD) return false;
    return is_beside_code(page, node);
}
