// See select_element.h.
#include "select_element.h"

#include "mocra_inline_style.h"
#include "select_schema.h"

static const uint64_t tag_hints[MOCRA_HTML_ELEMENTS_END] = {
    [MOCRA_HTML_NAV] = MOCRA_HINT(NAV),           [MOCRA_HTML_ASIDE] = MOCRA_HINT(ASIDE),
    [MOCRA_HTML_FOOTER] = MOCRA_HINT(FOOTER),     [MOCRA_HTML_HEADER] = MOCRA_HINT(HEADER),
    [MOCRA_HTML_MAIN] = MOCRA_HINT(MAIN),         [MOCRA_HTML_ARTICLE] = MOCRA_HINT(ARTICLE),
    [MOCRA_HTML_FORM] = MOCRA_HINT(FORM),         [MOCRA_HTML_LI] = MOCRA_HINT(ITEM),
    [MOCRA_HTML_TABLE] = MOCRA_HINT(TABLE),       [MOCRA_HTML_BLOCKQUOTE] = MOCRA_HINT(QUOTE),
    [MOCRA_HTML_FIGURE] = MOCRA_HINT(FIGURE),     [MOCRA_HTML_FIGCAPTION] = MOCRA_HINT(CAPTION),
    [MOCRA_HTML_PRE] = MOCRA_HINT(CODE),          [MOCRA_HTML_CODE] = MOCRA_HINT(CODE),
    [MOCRA_HTML_MATH] = MOCRA_HINT(CODE),         [MOCRA_HTML_BUTTON] = MOCRA_HINT(CONTROL),
    [MOCRA_HTML_DETAILS] = MOCRA_HINT(ACCORDION), [MOCRA_HTML_H1] = MOCRA_HINT(HEADING),
    [MOCRA_HTML_H2] = MOCRA_HINT(HEADING),        [MOCRA_HTML_H3] = MOCRA_HINT(HEADING),
    [MOCRA_HTML_H4] = MOCRA_HINT(HEADING),        [MOCRA_HTML_H5] = MOCRA_HINT(HEADING),
    [MOCRA_HTML_H6] = MOCRA_HINT(HEADING),        [MOCRA_HTML_NOSCRIPT] = MOCRA_HINT(NOSCRIPT),
    [MOCRA_HTML_DIALOG] = MOCRA_HINT(DIALOG),     [MOCRA_HTML_DL] = MOCRA_HINT(DEFINITIONS),
};

bool mocra_select_is_opaque(const mocra_html_tree *tree, uint32_t node) {
    const mocra_html_node *item = &tree->nodes[node];
    byte_span name = span_of(tree, item->content);
    switch (item->element) {
    case MOCRA_HTML_HEAD:
    case MOCRA_HTML_TITLE:
    case MOCRA_HTML_SCRIPT:
    case MOCRA_HTML_STYLE:
    case MOCRA_HTML_SVG:
    case MOCRA_HTML_SELECT:
    case MOCRA_HTML_TEXTAREA:
    case MOCRA_HTML_IFRAME:
    case MOCRA_HTML_NOEMBED:
    case MOCRA_HTML_NOFRAMES:
        return true;
    case MOCRA_HTML_TEMPLATE:
        // Browsers show a declarative shadow root.
        return span_of_attribute(tree, node, "shadowrootmode").length == 0;
    case MOCRA_HTML_OTHER:
        return span_is(name, "video") || span_is(name, "audio") || span_is(name, "canvas") ||
               span_is(name, "datalist");
    default:
        return false;
    }
}

static bool is_inline(uint8_t element) {
    switch (element) {
    case MOCRA_HTML_BR:
    case MOCRA_HTML_WBR:
    case MOCRA_HTML_IMG:
    case MOCRA_HTML_INPUT:
    case MOCRA_HTML_SOURCE:
    case MOCRA_HTML_META:
    case MOCRA_HTML_LINK:
    case MOCRA_HTML_SCRIPT:
    case MOCRA_HTML_STYLE:
    case MOCRA_HTML_TEMPLATE:
        return true;
    default:
        return (mocra_html_traits[element] & (MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK)) == 0;
    }
}

static uint64_t role_hints(byte_span role) {
    if (span_is(role, "navigation") || span_starts(role, "menu") || span_is(role, "search"))
        return MOCRA_HINT(NAV);
    if (span_is(role, "main")) return MOCRA_HINT(MAIN);
    if (span_is(role, "article")) return MOCRA_HINT(ARTICLE);
    if (span_is(role, "complementary")) return MOCRA_HINT(ASIDE);
    if (span_is(role, "contentinfo")) return MOCRA_HINT(FOOTER);
    if (span_is(role, "banner")) return MOCRA_HINT(HEADER);
    if (span_is(role, "dialog") || span_is(role, "alertdialog")) return MOCRA_HINT(DIALOG);
    if (span_is(role, "button") || span_is(role, "tab") || span_is(role, "option"))
        return MOCRA_HINT(CONTROL);
    return span_is(role, "tabpanel") ? MOCRA_HINT(ACCORDION) : 0;
}

static bool style_hides(byte_span style) {
    return mocra_content_read_style(style.data, style.length) & STYLED_HIDDEN;
}

// The result is valid until the next call.
static struct select_cached_name *read_name(select_classifier *classifier, byte_span name) {
    uint32_t start = (uint32_t)(name.data - classifier->source);
    mocra_html_range key = {start, start + (uint32_t)name.length};
    markup_slot slot = markup_cache_find(&classifier->names, classifier->source, key);
    struct select_cached_name *result = &classifier->name_results[slot.index];
    if (slot.is_filled) return result;
    size_t readable =
        name.data + name.length < classifier->end ? (size_t)(classifier->end - name.data) : name.length;
    *result = (struct select_cached_name){
        .hints = mocra_select_name_hints(classifier->hints, name.data, name.length, readable)};
    return result;
}

// Stops at a digit, so that "post-17" and "post-18" are alike.
static void hash_first_class(byte_span name, struct select_cached_name *result) {
    uint32_t factor = 1, term = 0;
    size_t at = 0;
    while (at < name.length && name.data[at] <= ' ') at++;
    for (unsigned run = BYTE_LANES; run == BYTE_LANES; at += run) {
        byte_lanes bytes = lanes_load(name.data + at, name.length - at);
        run = (unsigned)__builtin_ctz(lanes_between(bytes, 0, ' ') | lanes_between(bytes, '0', '9') |
                                      1u << BYTE_LANES);
#pragma unroll 4
        for (size_t index = at; index < at + run; index++) {
            factor *= 33;
            term = term * 33 + name.data[index];
        }
    }
    result->factor = factor;
    result->term = term;
    result->has_signature = true;
}

static bool is_notice(byte_span word) {
    if (word.length < 3) return false;
    static const char *const words[] = {"admonition", "alert",      "attention",   "callout",   "caution",
                                        "danger",     "deprecated", "deprecation", "important", "note",
                                        "stab",       "stability",  "tip",         "warning"};
#pragma unroll
    for (size_t index = 0; index < sizeof words / sizeof *words; index++)
        if ((word.data[0] | 0x20) == words[index][0] && span_is(word, words[index])) return true;
    return false;
}

static bool names_notice(byte_span classes) {
    size_t start = 0;
    // The zeros after the end close the last word.
    for (size_t at = 0; at <= classes.length; at += BYTE_LANES) {
        byte_lanes bytes = lanes_load(classes.data + at, classes.length - at);
        unsigned ends = lanes_between(bytes, 0, 'A' - 1) | lanes_between(bytes, '_', '_');
        for (; ends != 0 && start < classes.length; ends &= ends - 1) {
            size_t end = at + (size_t)__builtin_ctz(ends);
            if (is_notice((byte_span){classes.data + start, end - start})) return true;
            start = end + 1;
        }
    }
    return false;
}

static void read_classes(select_classifier *classifier, byte_span classes, bool is_first, select_box *box) {
    struct select_cached_name *known = read_name(classifier, classes);
    if (!known->has_signature) hash_first_class(classes, known);
    box->hints |= known->hints;
    box->signature = box->signature * known->factor + known->term;
    if (!is_first || box->is_inline) return;
    if (!known->has_notice) known->names_notice = names_notice(classes);
    known->has_notice = true;
    box->names_notice = known->names_notice;
}

static byte_span without_host(byte_span url) {
    size_t at = span_starts(url, "https:") ? 6 : span_starts(url, "http:") ? 5 : 0;
    if (!span_starts(span_from(url, at), "//")) return url;
    for (at += 2; at < url.length; at += BYTE_LANES) {
        byte_lanes bytes = lanes_load(url.data + at, url.length - at);
        unsigned ends =
            lanes_between(bytes, '/', '/') | lanes_between(bytes, '?', '?') | lanes_between(bytes, '#', '#');
        if (ends != 0) return span_from(url, at + (size_t)__builtin_ctz(ends));
    }
    return span_from(url, url.length);
}

static bool ends_file_name(uint8_t byte) {
    return byte == '/' || byte == '?' || byte == '#' || byte == '&' || byte == ';' || byte == ' ' ||
           byte == 0;
}

// The file's name may be in the path or in the query.
static bool names_document(byte_span url) {
    static const char *const suffixes[] = {"pdf",  "doc", "docx", "odt", "rtf",  "epub", "xls",
                                           "xlsx", "ods", "csv",  "ppt", "pptx", "odp"};
    for (const uint8_t *dot; (dot = memchr(url.data, '.', url.length)) != NULL;) {
        url = span_from(url, (size_t)(dot - url.data) + 1);
        size_t length = 0;
        while (length < url.length && (uint8_t)(span_lower(url.data[length]) - 'a') < 26) length++;
        if (length < url.length && !ends_file_name(url.data[length])) continue;
#pragma unroll
        for (size_t at = 0; at < sizeof suffixes / sizeof *suffixes; at++)
            if (span_is((byte_span){url.data, length}, suffixes[at])) return true;
    }
    return false;
}

static void read_identifier(select_classifier *classifier, byte_span value, select_box *box) {
    // The identifier of a heading, section or term repeats its text and says nothing about its role.
    bool is_bare_section = box->element == MOCRA_HTML_SECTION && box->signature == MOCRA_HTML_SECTION;
    if (!select_is_heading(box->element) && box->element != MOCRA_HTML_DT &&
        !(is_bare_section && span_contains(value, "-")))
        box->hints |= read_name(classifier, value)->hints;
}

static void read_attribute(select_classifier *classifier, mocra_html_name name, byte_span value,
                           select_box *box) {
    switch (name) {
    case MOCRA_NAME_HREF:
        if (box->element != MOCRA_HTML_A) break;
        box->hints |= MOCRA_HINT(LINK);
        box->links_to_fragment = span_starts(value, "#") || span_starts(value, "javascript:");
        box->links_to_host = span_starts(value, "http") || span_starts(value, "//");
        box->links_to_document |= names_document(without_host(value));
        break;
    case MOCRA_NAME_DOWNLOAD:
    case MOCRA_NAME_TYPE:
        box->links_to_document |= box->element == MOCRA_HTML_A &&
                                  (name == MOCRA_NAME_DOWNLOAD || span_is(value, "application/pdf"));
        break;
    // Where class names are generated, attributes for tests and for microdata still name the component.
    case MOCRA_NAME_ID:
    case MOCRA_NAME_DATA_COMPONENT:
    case MOCRA_NAME_DATA_HOOK:
    case MOCRA_NAME_DATA_QA:
    case MOCRA_NAME_DATA_TEST:
    case MOCRA_NAME_DATA_TESTID:
    case MOCRA_NAME_ITEMTYPE:
        read_identifier(classifier, value, box);
        break;
    case MOCRA_NAME_ROLE:
        box->hints |= role_hints(value);
        if (span_is(value, "note") || span_is(value, "doc-footnote")) box->hints &= ~MOCRA_HINT(ASIDE);
        break;
    case MOCRA_NAME_ITEMPROP:
        box->hints |= span_is(value, "articlebody") || span_is(value, "text")
                          ? MOCRA_HINT(ARTICLE_BODY)
                          : read_name(classifier, value)->hints;
        break;
    case MOCRA_NAME_HIDDEN:
    case MOCRA_NAME_STYLE:
        if (name == MOCRA_NAME_HIDDEN || style_hides(value)) box->hints |= MOCRA_HINT(HIDDEN);
        break;
    case MOCRA_NAME_ARIA_HIDDEN:
        if (span_is(value, "true")) box->hints |= MOCRA_HINT(ARIA_HIDDEN);
        break;
    default:
        break;
    }
}

// Documentation marks its notes and warnings as asides, although they are part of the text.
static bool is_admonition(byte_span classes) {
    return span_is(classes, "note") || span_contains(classes, "admonition") ||
           span_contains(classes, "caution") || span_contains(classes, "warning");
}

void mocra_select_read_tag(select_classifier *classifier, const mocra_html_tree *tree, select_box *box) {
    const mocra_html_node *node = &tree->nodes[box->node];
    box->element = node->element;
    box->signature = node->element;
    box->hints = tag_hints[node->element];
    box->is_inline = is_inline(node->element);
    box->is_opaque = mocra_select_is_opaque(tree, box->node);
    if (node->element == MOCRA_HTML_OTHER) {
        byte_span name = span_of(tree, node->content);
        if (span_is(name, "label"))
            box->hints |= MOCRA_HINT(CONTROL);
        else
            box->hints |= read_name(classifier, name)->hints;
    }
    // The classes of these describe the whole page, as in "has-sidebar".
    bool is_page = node->element == MOCRA_HTML_HTML || node->element == MOCRA_HTML_BODY;
    byte_span classes = {0}, role = {0};
    const mocra_html_tags *tags = classifier->tags;
    const mocra_html_tag *tag = &tags->tags[tags->numbers[box->node]];
    for (uint32_t at = tag->start; at < tag->end; at++) {
        mocra_html_name name = tags->attributes[at].name;
        byte_span value = span_of(tree, tags->attributes[at].value);
        if (name == MOCRA_NAME_CLASS) {
            if (!is_page) read_classes(classifier, value, classes.data == NULL, box);
            if (classes.data == NULL) classes = value;
            continue;
        }
        if (role.data == NULL && name == MOCRA_NAME_ROLE) role = value;
        if (name == MOCRA_NAME_ITEMPROP || name == MOCRA_NAME_ITEMTYPE)
            box->microdata |= mocra_select_read_microdata(name, value);
        if (!is_page) read_attribute(classifier, name, value, box);
    }
    if (is_page) box->names_notice = names_notice(classes);
    if (!box->is_inline && span_is(role, "note")) box->names_notice = true;
    // Only one of a set of tabs is visible at a time.
    const uint64_t hidden = MOCRA_HINT(HIDDEN) | MOCRA_HINT(ARIA_HIDDEN);
    if ((box->hints & hidden) != 0 && span_is(role, "tabpanel")) box->hints &= ~hidden;
    if (node->element == MOCRA_HTML_ASIDE && is_admonition(classes)) box->hints &= ~MOCRA_HINT(ASIDE);
}
