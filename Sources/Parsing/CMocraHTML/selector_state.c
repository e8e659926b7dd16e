// Pseudo-classes for links, form controls, language and direction, as they match on a freshly loaded page
// without scripts. Source: HTML Standard, section 4.16.3. See selector.h.
#include <string.h>

#include "bytes.h"
#include "selector.h"

// A decoded attribute value, valid until the next one is read. `data` is NULL if the attribute is missing.
typedef struct value {
    const uint8_t *data;
    size_t length;
} value;

static value attribute(mocra_html_search *search, uint32_t node, const char *name) {
    mocra_html_range range = search->tree->nodes[node].attributes;
    value value = {0};
    if (spend(search, 1 + (range.end - range.start) / 4) &&
        mocra_html_tree_attribute(search->tree, node, name, strlen(name), &range))
        value.data = selector_decode(search, range, &value.length);
    return value;
}

static bool has(mocra_html_search *search, uint32_t node, const char *name) {
    return attribute(search, node, name).data != NULL;
}

// `words` are in lower case and separated by spaces.
static bool is_one_of(value value, const char *words) {
    while (*words != '\0') {
        size_t length = strcspn(words, " ");
        if (length == value.length && equals_lower(value.data, words, length)) return true;
        words += length + (words[length] == ' ');
    }
    return false;
}

static mocra_html_element element_of(const mocra_html_search *search, uint32_t node) {
    const mocra_html_node *item = &search->tree->nodes[node];
    return item->space == MOCRA_HTML_SPACE_HTML ? item->element : MOCRA_HTML_OTHER;
}

static value content_of(const mocra_html_search *search, uint32_t node) {
    mocra_html_range range = search->tree->nodes[node].content;
    return (value){search->tree->data + range.start, range.end - range.start};
}

static bool is_named(const mocra_html_search *search, uint32_t node, const char *names) {
    return !search->tree->nodes[node].is_text && is_one_of(content_of(search, node), names);
}

// 0 at the top, and once the search is out of steps.
static uint32_t parent_of(mocra_html_search *search, uint32_t node) {
    return spend(search, 1) ? search->tree->nodes[node].parent : 0;
}

static uint32_t ancestor(mocra_html_search *search, uint32_t node, mocra_html_element element) {
    do node = parent_of(search, node);
    while (node != 0 && element_of(search, node) != element);
    return node;
}

// Form controls

static bool is_input(mocra_html_search *search, uint32_t node, const char *types) {
    return element_of(search, node) == MOCRA_HTML_INPUT && is_one_of(attribute(search, node, "type"), types);
}

static bool is_text_control(mocra_html_search *search, uint32_t node) {
    return is_named(search, node, "input textarea") &&
           !is_input(search, node, "hidden range color checkbox radio file submit image reset button");
}

static bool is_first_legend(mocra_html_search *search, uint32_t node) {
    if (!is_named(search, node, "legend")) return false;
    while ((node = search->tree->nodes[node].previous) != 0 && spend(search, 1))
        if (is_named(search, node, "legend")) return false;
    return true;
}

static bool is_disabled(mocra_html_search *search, uint32_t node) {
    if (has(search, node, "disabled")) return true;
    uint32_t parent = parent_of(search, node);
    if (is_named(search, node, "option optgroup"))
        return is_named(search, parent, "optgroup select") && is_disabled(search, parent);
    for (; parent != 0; node = parent, parent = parent_of(search, node))
        if (element_of(search, parent) == MOCRA_HTML_FIELDSET && has(search, parent, "disabled") &&
            !is_first_legend(search, node))
            return true;
    return false;
}

// A single-choice list selects its last `selected` option; a drop-down without one, its first enabled option.
static bool is_selected(mocra_html_search *search, uint32_t option, const test *test) {
    uint32_t list = ancestor(search, option, MOCRA_HTML_SELECT);
    if (list == 0 || has(search, list, "multiple")) return has(search, option, "selected");
    uint32_t chosen = 0;
    if (selector_recall(search, test, list, &chosen)) return chosen == option;
    value size = attribute(search, list, "size");
    bool is_drop_down = size.length == 0 || is_one_of(size, "0 1");
    for (uint32_t node = list; (node = next_within(search, node, list)) != 0;) {
        if (element_of(search, node) != MOCRA_HTML_OPTION) continue;
        uint32_t group = parent_of(search, node);
        bool is_first = chosen == 0 && is_drop_down && !has(search, node, "disabled") &&
                        (group == list || !has(search, group, "disabled"));
        if (is_first || has(search, node, "selected")) chosen = node;
    }
    return selector_remember(search, test, list, chosen) == option;
}

static bool is_ticked(mocra_html_search *search, uint32_t node) {
    return is_input(search, node, "checkbox radio") && has(search, node, "checked");
}

static bool is_submit_button(mocra_html_search *search, uint32_t node) {
    if (element_of(search, node) != MOCRA_HTML_BUTTON) return is_input(search, node, "submit image");
    return !is_one_of(attribute(search, node, "type"), "button reset");
}

static bool is_default(mocra_html_search *search, uint32_t node) {
    if (element_of(search, node) == MOCRA_HTML_OPTION) return has(search, node, "selected");
    if (!is_submit_button(search, node)) return is_ticked(search, node);
    uint32_t form = ancestor(search, node, MOCRA_HTML_FORM);
    uint32_t first = form;
    while (first != 0 && !is_submit_button(search, first)) first = next_within(search, first, form);
    return first == node;
}

static bool is_indeterminate(mocra_html_search *search, uint32_t node) {
    if (is_named(search, node, "progress")) return !has(search, node, "value");
    if (!is_input(search, node, "radio") || has(search, node, "checked")) return false;
    const mocra_html_tree *tree = search->tree;
    mocra_html_range group, name;
    if (!mocra_html_tree_attribute(tree, node, "name", 4, &group)) return true;
    uint32_t form = ancestor(search, node, MOCRA_HTML_FORM);
    for (uint32_t other = form; (other = next_within(search, other, form)) != 0;)
        if (is_input(search, other, "radio") && has(search, other, "checked") &&
            mocra_html_tree_attribute(tree, other, "name", 4, &name) &&
            name.end - name.start == group.end - group.start &&
            memcmp(tree->data + name.start, tree->data + group.start, name.end - name.start) == 0 &&
            ancestor(search, other, MOCRA_HTML_FORM) == form)
            return false;
    return true;
}

static bool is_required(mocra_html_search *search, uint32_t node) {
    return is_named(search, node, "input select textarea") && has(search, node, "required") &&
           !is_input(search, node, "hidden range color submit image reset button");
}

static bool is_editable(mocra_html_search *search, uint32_t node) {
    if (is_named(search, node, "input textarea"))
        return is_text_control(search, node) && !has(search, node, "readonly") && !is_disabled(search, node);
    for (; node != 0; node = parent_of(search, node)) {
        value mode = attribute(search, node, "contenteditable");
        if (is_one_of(mode, "false")) return false;
        if (mode.data != NULL && (mode.length == 0 || is_one_of(mode, "true plaintext-only"))) return true;
    }
    return false;
}

static bool shows_placeholder(mocra_html_search *search, uint32_t node) {
    if (!is_text_control(search, node) || !has(search, node, "placeholder")) return false;
    if (element_of(search, node) == MOCRA_HTML_TEXTAREA) return search->tree->nodes[node].first_child == 0;
    return !is_input(search, node, "date month week time datetime-local") &&
           attribute(search, node, "value").length == 0;
}

// Language and direction

// Removes and returns the part before the first separator.
static value take_part(value *text, char separator) {
    value part = {text->data, 0};
    while (part.length < text->length && text->data[part.length] != separator) part.length++;
    size_t taken = part.length + (part.length < text->length);
    *text = (value){text->data + taken, text->length - taken};
    return part;
}

// Extended filtering: RFC 4647, section 3.3.2.
static bool is_in_range(value tag, value range) {
    if (tag.length == 0 || range.length == 0) return tag.length == range.length;
    for (bool is_first = true; range.length > 0; is_first = false) {
        value wanted = take_part(&range, '-');
        if (is_one_of(wanted, "*")) {
            if (is_first) take_part(&tag, '-');
            continue;
        }
        while (true) {
            value part = take_part(&tag, '-');
            if (part.length == wanted.length &&
                equals_lower(part.data, (const char *)wanted.data, part.length))
                break;
            if (is_first || part.length <= 1) return false;
        }
    }
    return true;
}

// The element that sets the default language: <meta http-equiv=content-language>.
static uint32_t language_pragma(mocra_html_search *search, const test *test) {
    uint32_t node = 0;
    if (selector_recall(search, test, 0, &node)) return node;
    while ((node = next_within(search, node, 0)) != 0 && element_of(search, node) != MOCRA_HTML_BODY)
        if (element_of(search, node) == MOCRA_HTML_META &&
            is_one_of(attribute(search, node, "http-equiv"), "content-language"))
            return selector_remember(search, test, 0, node);
    return selector_remember(search, test, 0, 0);
}

static bool has_language(mocra_html_search *search, uint32_t node, const test *test, value ranges) {
    bool is_xml = search->tree->nodes[node].space == MOCRA_HTML_SPACE_XML;
    value tag = {0};
    for (; node != 0 && tag.data == NULL; node = parent_of(search, node)) {
        tag = attribute(search, node, "lang");
        if (tag.data == NULL) tag = attribute(search, node, "xml:lang");
    }
    if (tag.data == NULL && !is_xml) tag = attribute(search, language_pragma(search, test), "content");
    while (ranges.length > 0)
        if (is_in_range(tag, take_part(&ranges, ','))) return true;
    return false;
}

// The direction of the first letter, by its Unicode block: 1 left to right, -1 right to left, 0 for none.
static int first_direction(value text) {
    for (size_t i = 0; i < text.length; i++) {
        uint8_t byte = text.data[i];
        uint8_t next = i + 1 < text.length ? text.data[i + 1] : 0;
        // U+0590 to U+08FF, and the presentation forms from U+FB00.
        if ((byte == 0xd6 && next >= 0x90) || (byte >= 0xd7 && byte <= 0xdf) ||
            (byte == 0xe0 && next < 0xa4) || (byte == 0xef && next >= 0xac && next <= 0xbb && next != 0xb8))
            return -1;
        // U+2000 to U+2FFF are punctuation and symbols.
        if (is(byte, LETTER) || (byte >= 0xc3 && byte <= 0xed && byte != 0xe2)) return 1;
    }
    return 0;
}

static int automatic_direction(mocra_html_search *search, uint32_t root) {
    if (element_of(search, root) == MOCRA_HTML_INPUT)
        return first_direction(attribute(search, root, "value"));
    const mocra_html_tree *tree = search->tree;
    uint32_t node = tree->nodes[root].first_child;
    while (node != 0 && spend(search, 1 + content_of(search, node).length / 4)) {
        value text = {0};
        if (tree->nodes[node].is_text)
            text.data = selector_decode(search, tree->nodes[node].content, &text.length);
        int direction = first_direction(text);
        if (direction != 0) return direction;
        bool is_isolated = is_named(search, node, "bdi script style textarea") || has(search, node, "dir");
        node = is_isolated ? mocra_html_tree_skip(tree, node, root) : next_within(search, node, root);
    }
    return 0;
}

static bool is_right_to_left(mocra_html_search *search, uint32_t node) {
    for (; node != 0; node = parent_of(search, node)) {
        value direction = attribute(search, node, "dir");
        if (is_one_of(direction, "ltr rtl")) return is_one_of(direction, "rtl");
        if (is_one_of(direction, "auto") || is_named(search, node, "bdi"))
            return automatic_direction(search, node) < 0;
    }
    return false;
}

bool selector_has_state(mocra_html_search *search, const mocra_html_selector *selector, uint32_t node,
                        const test *test) {
    bool is_html = search->tree->nodes[node].space == MOCRA_HTML_SPACE_HTML;
    switch (test->state) {
    case STATE_LINK:
        return is_named(search, node, "a area") && has(search, node, "href");
    case STATE_CHECKED:
        if (element_of(search, node) == MOCRA_HTML_OPTION) return is_selected(search, node, test);
        return is_ticked(search, node);
    case STATE_DEFAULT:
        return is_default(search, node);
    case STATE_INDETERMINATE:
        return is_html && is_indeterminate(search, node);
    case STATE_DISABLED:
    case STATE_ENABLED:
        return is_html && is_named(search, node, "button input select textarea optgroup option fieldset") &&
               is_disabled(search, node) == (test->state == STATE_DISABLED);
    case STATE_REQUIRED:
        return is_html && is_required(search, node);
    case STATE_OPTIONAL:
        return is_html && is_named(search, node, "input select textarea") && !is_required(search, node);
    case STATE_READ_ONLY:
    case STATE_READ_WRITE:
        return is_html && is_editable(search, node) == (test->state == STATE_READ_WRITE);
    case STATE_PLACEHOLDER_SHOWN:
        return is_html && shows_placeholder(search, node);
    case STATE_OPEN:
        return is_html && is_named(search, node, "details dialog") && has(search, node, "open");
    case STATE_DEFINED: {
        // Only a script can define a custom element.
        value name = content_of(search, node);
        return !is_html ||
               (!has(search, node, "is") && take_part(&name, '-').length == content_of(search, node).length);
    }
    case STATE_SCOPE:
        return search->scope != 0 ? node == search->scope : search->tree->nodes[node].parent == 0;
    case STATE_LANGUAGE:
        return has_language(
            search, node, test,
            (value){(const uint8_t *)selector->texts + test->value.start, test->value.length});
    case STATE_LEFT_TO_RIGHT:
    case STATE_RIGHT_TO_LEFT:
        return is_right_to_left(search, node) == (test->state == STATE_RIGHT_TO_LEFT);
    }
    return false;
}
