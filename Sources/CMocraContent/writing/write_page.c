// See mocra_content_write.h.
#include "write_page.h"

#include <errno.h>
#include <stdlib.h>

write_span mocra_write_decode(write_page *page, mocra_html_range range, mocra_html_form form) {
    write_span source = source_of(page, range);
    if (source.length == 0 || mocra_html_text_is_plain(source.data, source.length, form)) return source;
    if (!reserve(&page->decoded, source.length * MOCRA_HTML_TEXT_GROWTH_MAX)) return (write_span){0};
    uint8_t *out = page->decoded.data;
    return (write_span){out, mocra_html_text_decode(source.data, source.length, form, out)};
}

uint32_t mocra_write_number(const write_page *page, uint32_t node, const char *name, uint32_t fallback) {
    return mocra_write_digits(span_trim(raw_attribute(page, node, name)), fallback);
}

uint32_t mocra_write_digits(write_span value, uint32_t fallback) {
    uint32_t number = 0;
    size_t at = 0;
    for (; at < value.length && is_digit(value.data[at]); at++) {
        if (at == 9) return fallback;
        number = number * 10 + (value.data[at] - '0');
    }
    return at > 0 ? number : fallback;
}

static void cut_to_limit(write_page *page) {
    write_buffer *out = &page->out;
    if (out->length <= page->out_bytes_max) return;
    page->is_cut = true;
    out->length = page->out_bytes_max;
    while ((out->data[out->length] & 0xc0) == 0x80) out->length--;
    // Half a line could end inside a tag or a code span, and turn text into markup.
    if (page->options->format == MOCRA_CONTENT_TEXT) return;
    uint8_t end = page->options->format == MOCRA_CONTENT_HTML ? '>' : '\n';
    while (out->length > 0 && last_byte(out) != end) out->length--;
}

int mocra_content_write(const mocra_html_tree *tree, const mocra_content_options *options,
                        mocra_content_output *out) {
    write_page page = {.tree = tree, .nodes = tree->nodes, .options = options, .out_bytes_max = SIZE_MAX};
    page.out = page.decoded = page.url = page.code = page.tex = (write_buffer){.failed = &page.failed};
    // Not cleared, so that writing a small subtree costs no time for the rest of the tree.
    page.facts = malloc(tree->count * sizeof(*page.facts));
    if (page.facts == NULL) return -ENOMEM;
    size_t source_bytes = mocra_write_assign_roles(&page);
    page.out_bytes_max = MOCRA_CONTENT_OUTPUT_BYTES_BASE + MOCRA_CONTENT_OUTPUT_GROWTH_MAX * source_bytes;
    reserve(&page.out, source_bytes / 8);
    switch (options->format) {
    case MOCRA_CONTENT_TEXT:
        mocra_write_text(&page);
        break;
    case MOCRA_CONTENT_MARKDOWN:
        mocra_write_markdown(&page);
        break;
    case MOCRA_CONTENT_HTML:
        mocra_write_html(&page);
        break;
    }
    mocra_write_repair(&page.out);
    if (!page.failed) cut_to_limit(&page);
    while (last_byte(&page.out) == '\n') page.out.length--;
    free(page.facts);
    free(page.decoded.data);
    free(page.url.data);
    free(page.code.data);
    free(page.tex.data);
    if (page.failed) {
        free(page.out.data);
        return -ENOMEM;
    }
    *out = (mocra_content_output){page.out.data, page.out.length, page.is_cut};
    return 0;
}
