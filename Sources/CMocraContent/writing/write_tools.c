// Recognizes links that are page controls and not content: permalink marks and edit links.
#include "write_page.h"

// Longer URLs and texts are not examined.
enum { URL_BYTES_MAX = 512, LABEL_BYTES_MAX = 64 };

// A link to a place on a page whose whole text is a sign such as the pilcrow.
static bool is_permalink(write_page *page, uint32_t link) {
    static const char *const signs[] = {"#",      "\u00b6", "\u00a7", "\u200b",
                                        "\u2693", "\u25c6", "\uf0c1", "\U0001f517"};
    uint32_t node = link;
    for (int depth = 0; depth < 3 && !page->nodes[node].is_text; depth++) {
        if (page->nodes[node].first_child == 0 ||
            page->nodes[node].first_child != page->nodes[node].last_child)
            return false;
        node = page->nodes[node].first_child;
    }
    if (!page->nodes[node].is_text || source_of(page, page->nodes[node].content).length > 64) return false;
    write_span text = span_trim(text_of(page, node));
    if (text.length > 2 && span_is(span_from(text, text.length - 2), "\u00a0")) text.length -= 2;
    if (text.length > 4) return false;
    for (size_t index = 0; index < sizeof(signs) / sizeof(*signs); index++)
        if (span_is(text, signs[index])) return span_has(raw_attribute(page, link, "href"), "#");
    return false;
}

static bool has_letters(const write_page *page, uint32_t node) {
    if (node == 0 || !page->nodes[node].is_text) return false;
    write_span text = source_of(page, page->nodes[node].content);
    for (size_t at = 0; at < text.length; at++)
        if (is_letter(text.data[at]) || text.data[at] >= 0xc3) return true;
    return false;
}

// Whether a label offers to edit the page itself, and not some other document.
static bool offers_editing(write_span label) {
    static const char *const starts[] = {"edit]",          "edit on ",          "edit in ",
                                         "edit page",      "edit source",       "edit section",
                                         "edit this page", "edit this section", "edit this article"};
    label = span_trim(label);
    label = span_from(label, span_starts(label, "["));
    for (size_t index = 0; index < sizeof(starts) / sizeof(*starts); index++)
        if (span_starts(label, starts[index])) return true;
    return span_is(label, "edit");
}

// A link to a wiki's or a repository's editor, unless it is a part of a sentence.
static bool is_edit_link(const write_page *page, uint32_t link) {
    const mocra_html_node *item = &page->nodes[link];
    write_span label = source_of(page, page->nodes[item->last_child].content);
    if (!page->nodes[item->last_child].is_text || label.length > LABEL_BYTES_MAX) return false;
    bool is_in_heading = page->facts[item->parent].role == ROLE_HEADING && item->previous != 0;
    if ((!is_in_heading && has_letters(page, item->previous)) || has_letters(page, item->next)) return false;
    bool says_edit = offers_editing(label);
    if (!says_edit && !is_in_heading) return false;
    write_span url = raw_attribute(page, link, "href");
    // A wiki links the name of a missing page to its editor.
    if (url.length > URL_BYTES_MAX || span_has(url, "redlink=")) return false;
    // In another language, only the URL shows that the link edits the heading's section.
    if (!says_edit && !span_has(url, "section=")) return false;
    return span_has(url, "action=edit") || span_has(url, "do=edit") ||
           (says_edit && (span_has(url, "/edit/") || span_has(url, "/_edit")));
}

bool mocra_write_is_page_tool(write_page *page, uint32_t node) {
    write_facts facts = page->facts[node];
    if (facts.role == ROLE_LINK) return is_permalink(page, node) || is_edit_link(page, node);
    return facts.hints & HINT_EDIT && !(facts.contents & HAS_BLOCK);
}
