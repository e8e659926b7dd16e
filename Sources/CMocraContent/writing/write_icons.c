// Gives an icon the text that a screen reader would say for it.
#include <stdlib.h>

#include "write_page.h"

// The elements that may lie between an icon and its cell, item or link.
enum { ICON_DEPTH_MAX = 6 };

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

static bool is_inside(const write_page *page, uint32_t node, uint8_t element) {
    for (unsigned depth = 0; depth < ICON_DEPTH_MAX && node != 0; depth++)
        if (page->nodes[node = page->nodes[node].parent].element == element) return true;
    return false;
}

// Empty unless the element is a checkbox, a radio button or a switch.
static write_span sign_of_control(const write_page *page, uint32_t node) {
    if (page->nodes[node].element != MOCRA_HTML_INPUT) {
        write_span state = raw_attribute(page, node, "aria-checked");
        return span_of_string(span_is(state, "true") ? "☑" : span_is(state, "false") ? "☐" : "");
    }
    write_span type = raw_attribute(page, node, "type");
    if (!span_is(type, "checkbox") && !span_is(type, "radio")) return (write_span){0};
    return span_of_string(has_attribute(page, node, "checked") ? "☑" : "☐");
}

write_span mocra_write_icon_label(write_page *page, uint32_t node, bool is_in_cell) {
    uint8_t element = page->nodes[node].element;
    write_span label = sign_of_control(page, node);
    if (label.length > 0 || element == MOCRA_HTML_INPUT) return label;
    if (is_in_cell || !span_is(raw_attribute(page, node, "aria-hidden"), "true")) {
        label = span_trim(attribute_of(page, node, "aria-label"));
        bool is_image = is_in_cell || span_is(raw_attribute(page, node, "role"), "img");
        if (label.length == 0 && element == MOCRA_HTML_SVG && is_image)
            label = span_trim(drawing_title(page, node));
    }
    if (label.length == 0 && is_in_cell) label = span_trim(attribute_of(page, node, "title"));
    if (label.length == 0 && (is_in_cell || is_inside(page, node, MOCRA_HTML_LI)))
        label = sign_of_class(raw_attribute(page, node, "class"));
    return label.length <= MOCRA_CONTENT_LABEL_BYTES_MAX ? label : (write_span){0};
}

// A drawing, a control, or an element that is empty or declared to be a picture.
static bool may_be_icon(const write_page *page, uint32_t node) {
    const mocra_html_node *item = &page->nodes[node];
    if (item->element == MOCRA_HTML_SVG || item->element == MOCRA_HTML_INPUT) return true;
    if (item->attributes.start == item->attributes.end || item->element == MOCRA_HTML_A ||
        item->element == MOCRA_HTML_IMG || item->element == MOCRA_HTML_IFRAME)
        return false;
    if (span_is(raw_attribute(page, node, "role"), "img") || has_attribute(page, node, "aria-checked"))
        return true;
    const mocra_html_node *child = &page->nodes[item->first_child];
    return item->first_child == 0 ||
           (child->is_text && child->next == 0 && span_trim(source_of(page, child->content)).length == 0);
}

size_t mocra_content_icon_label(const mocra_html_tree *tree, uint32_t node, uint8_t *out) {
    write_page page = {.tree = tree, .nodes = tree->nodes};
    page.decoded.failed = &page.failed;
    if (!may_be_icon(&page, node)) return 0;
    bool is_in_cell = is_inside(&page, node, MOCRA_HTML_TD);
    bool names_action = tree->nodes[node].element == MOCRA_HTML_BUTTON ||
                        is_inside(&page, node, MOCRA_HTML_A) || is_inside(&page, node, MOCRA_HTML_BUTTON);
    write_span label = is_in_cell || !names_action ? mocra_write_icon_label(&page, node, is_in_cell)
                                                   : sign_of_control(&page, node);
    if (label.length > 0) memcpy(out, label.data, label.length);
    free(page.decoded.data);
    return label.length;
}
