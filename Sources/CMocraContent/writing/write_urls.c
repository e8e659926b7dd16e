// Chooses and resolves the URLs of links and images.
#include "write_page.h"

// Whether the URL runs a script, holds its data or points into the reader's own machine. Browsers ignore tabs
// and line ends in a scheme.
static bool has_unsafe_scheme(write_span url) {
    if (url.length == 0 || (url.data[0] > ' ' && memchr("jvdbfa", url.data[0] | 0x20, 6) == NULL))
        return false;
    uint8_t bytes[16];
    write_span scheme = {bytes, 0};
    for (size_t at = 0; at < url.length && scheme.length < sizeof(bytes); at++)
        if (url.data[at] > ' ') bytes[scheme.length++] = url.data[at];
    return span_starts(scheme, "javascript:") || span_starts(scheme, "vbscript:") ||
           span_starts(scheme, "data:") || span_starts(scheme, "blob:") || span_starts(scheme, "file:") ||
           span_starts(scheme, "about:");
}

static write_span resolve(write_page *page, write_span reference) {
    const mocra_content_options *options = page->options;
    write_buffer *url = &page->url;
    url->length = 0;
    if (page->is_cut || has_unsafe_scheme(reference) || !reserve(url, reference.length + 256))
        return (write_span){0};
    if (options->resolve == NULL) {
        put_span(url, reference);
    } else {
        const uint8_t *data = reference.length > 0 ? reference.data : (const uint8_t *)"";
        size_t length =
            options->resolve(options->resolve_context, data, reference.length, url->data, url->capacity);
        if (length > url->capacity && reserve(url, length))
            length =
                options->resolve(options->resolve_context, data, reference.length, url->data, url->capacity);
        url->length = length <= url->capacity ? length : 0;
    }
    // A long base URL makes every reference expensive, also those that are not written in the end.
    page->url_bytes += url->length;
    if (page->url_bytes > page->out_bytes_max) page->is_cut = true;
    return has_unsafe_scheme(span_of(url)) ? (write_span){0} : span_of(url);
}

write_span mocra_write_link_url(write_page *page, uint32_t node) {
    mocra_html_range value;
    if (!mocra_html_tree_attribute(page->tree, node, "href", 4, &value)) return (write_span){0};
    return resolve(page, span_trim(mocra_write_decode(page, value, MOCRA_HTML_FORM_ATTRIBUTE)));
}

// The candidate of a srcset with the greatest width or density (HTML Standard, section 4.8.4.3.10).
static write_span largest_candidate(write_span list) {
    write_span best = {0};
    uint32_t best_size = 0;
    for (write_span url; (url = span_next_word(&list)).length > 0;) {
        uint32_t size = 0;
        if (url.data[url.length - 1] == ',') {
            url.length--;
        } else {
            list = mocra_write_trim_start(list);
            size_t at = 0;
            for (; at < list.length && at < 9 && is_digit(list.data[at]); at++)
                size = size * 10 + (list.data[at] - '0');
            while (at < list.length && list.data[at++] != ',') {}
            list = span_from(list, at);
        }
        if (url.length == 0 || has_unsafe_scheme(url) || (best.length > 0 && size <= best_size)) continue;
        best = url;
        best_size = size;
    }
    return best;
}

// Where a lazy-loading attribute is present, `src` is a placeholder.
static const char *const names[] = {"data-src",  "data-lazy-src", "data-original", "data-actualsrc",
                                    "data-lazy", "data-lazyload", "data-srcset",   "data-lazy-srcset",
                                    "src",       "srcset"};
enum { NAMES = sizeof(names) / sizeof(*names) };

const char *mocra_content_image_attribute(size_t index) {
    return index < NAMES ? names[index] : NULL;
}

write_span mocra_write_image_reference(write_page *page, uint32_t node) {
    mocra_html_range values[NAMES] = {{0}};
    mocra_html_range range = page->nodes[node].attributes;
    mocra_html_attribute attribute;
    while (mocra_html_attribute_next(page->tree->data, &range.start, range.end, &attribute))
        for (size_t index = 0; index < NAMES; index++)
            if (values[index].end == 0 && span_is(source_of(page, attribute.name), names[index]))
                values[index] = attribute.value;
    for (size_t index = 0; index < NAMES; index++) {
        write_span value = span_trim(mocra_write_decode(page, values[index], MOCRA_HTML_FORM_ATTRIBUTE));
        if (value.length > 0 && strstr(names[index], "srcset") != NULL) value = largest_candidate(value);
        if (value.length > 0 && !has_unsafe_scheme(value)) return value;
    }
    // In a picture element, the source before the image may have the only URL.
    uint32_t source = page->nodes[node].previous;
    if (source != 0 && page->nodes[source].is_text) source = page->nodes[source].previous;
    if (source == 0 || page->nodes[source].element != MOCRA_HTML_SOURCE) return (write_span){0};
    return largest_candidate(
        attribute_of(page, source, has_attribute(page, source, "data-srcset") ? "data-srcset" : "srcset"));
}

write_span mocra_write_image_url(write_page *page, uint32_t node) {
    write_span value = mocra_write_image_reference(page, node);
    return value.length > 0 ? resolve(page, value) : value;
}

// Frames also hold advertisements, forms and counters.
static bool is_player_frame(write_page *page, uint32_t node) {
    if (has_attribute(page, node, "allowfullscreen")) return true;
    write_span url = mocra_write_image_reference(page, node);
    return span_has(url, "/embed/") || span_has(url, "//player.");
}

write_span mocra_write_player_url(write_page *page, uint32_t node) {
    const mocra_html_node *nodes = page->nodes;
    if (nodes[node].element == MOCRA_HTML_IFRAME)
        return is_player_frame(page, node) ? mocra_write_image_url(page, node) : (write_span){0};
    // A video that plays by itself, without controls, is a background.
    if (has_attribute(page, node, "autoplay") && !has_attribute(page, node, "controls"))
        return (write_span){0};
    write_span url = mocra_write_image_url(page, node);
    for (uint32_t child = nodes[node].first_child; child != 0 && url.length == 0; child = nodes[child].next)
        if (nodes[child].element == MOCRA_HTML_SOURCE) url = mocra_write_image_url(page, child);
    return url;
}

write_span mocra_write_player_label(write_page *page, uint32_t node) {
    write_span title = mocra_write_trim_start(attribute_of(page, node, "title"));
    if (title.length > 0) return title;
    const char *kind = span_is(source_of(page, page->nodes[node].content), "audio") ? "Audio" : "Video";
    return (write_span){(const uint8_t *)kind, strlen(kind)};
}
