// Gives an icon the text that a screen reader would say for it.
#include "write_page.h"

enum { LABEL_BYTES_MAX = 200 };

static write_span span_of_string(const char *text) {
    return (write_span){(const uint8_t *)text, strlen(text)};
}

// Icon fonts name their signs as in "fa-check" or "bi-x-circle".
static write_span sign_of_class(write_span classes) {
    static const char *const sets[] = {"fa-", "bi-", "icon-", "glyphicon-", "octicon-", "lucide-", "mdi-"};
    for (write_span word; (word = span_next_word(&classes)).length > 0;) {
        for (size_t index = 0; index < sizeof sets / sizeof *sets; index++) {
            if (!span_starts(word, sets[index])) continue;
            write_span name = span_from(word, strlen(sets[index]));
            const uint8_t *end = memchr(name.data, '-', name.length);
            if (end != NULL) name.length = (size_t)(end - name.data);
            if (span_is(name, "check") || span_is(name, "checkmark") || span_is(name, "tick") ||
                span_is(name, "ok"))
                return span_of_string("✓");
            if (span_is(name, "times") || span_is(name, "xmark") || span_is(name, "x") ||
                span_is(name, "cross"))
                return span_of_string("✗");
        }
    }
    return (write_span){0};
}

static write_span drawing_title(write_page *page, uint32_t svg) {
    const mocra_html_node *nodes = page->nodes;
    uint32_t child = nodes[svg].first_child;
    if (child != 0 && nodes[child].is_text) child = nodes[child].next;
    if (child == 0 || nodes[child].element != MOCRA_HTML_TITLE) return (write_span){0};
    uint32_t text = nodes[child].first_child;
    return text != 0 && nodes[text].is_text ? text_of(page, text) : (write_span){0};
}

write_span mocra_write_icon_label(write_page *page, uint32_t node, bool is_value) {
    uint8_t element = page->nodes[node].element;
    if (element == MOCRA_HTML_INPUT) return span_of_string(has_attribute(page, node, "checked") ? "☑" : "☐");
    bool is_image = span_is(raw_attribute(page, node, "role"), "img");
    bool is_decoration = span_is(raw_attribute(page, node, "aria-hidden"), "true");
    if (!is_value && (is_decoration || (!is_image && element != MOCRA_HTML_SVG))) return (write_span){0};
    write_span label = span_trim(attribute_of(page, node, "aria-label"));
    if (label.length == 0 && element == MOCRA_HTML_SVG && (is_value || is_image))
        label = span_trim(drawing_title(page, node));
    if (label.length == 0 && is_value) label = span_trim(attribute_of(page, node, "title"));
    if (label.length == 0 && is_value) label = sign_of_class(raw_attribute(page, node, "class"));
    return label.length <= LABEL_BYTES_MAX ? label : (write_span){0};
}
