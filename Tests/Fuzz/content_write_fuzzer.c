// folder: CMocraContent CMocraHTML CMocraJSON
// sources: all
// libFuzzer entry for the text, Markdown and HTML writers. The first byte chooses the parser, the root and
// the mask; the rest is a page. The output must be valid UTF-8 within its limit, and clean HTML must parse to
// nothing that runs.
#include <stdio.h>
#include <stdlib.h>

#include "mocra_content_write.h"
#include "writing/write_buffer.h"

#define REQUIRE(condition) require((condition), #condition, __LINE__)

static void require(bool holds, const char *condition, int line) {
    if (!holds) {
        fprintf(stderr, "content_write_fuzzer.c:%d: violated: %s\n", line, condition);
        abort();
    }
}

// Puts a base of `*context` bytes before each reference, and refuses those that start with "!".
static size_t resolve(void *context, const uint8_t *reference, size_t length, uint8_t *out, size_t capacity) {
    size_t base = *(size_t *)context;
    if (length > 0 && reference[0] == '!') return 0;
    if (base + length <= capacity) {
        memset(out, '/', base);
        memcpy(out + base, reference, length);
    }
    return base + length;
}

static void check_characters(write_span text) {
    while (text.length > 0) {
        uint32_t code;
        size_t length = mocra_write_character(text, &code);
        REQUIRE(length > 0 && (code >= ' ' || code == '\n' || code == '\t'));
        text = span_from(text, length);
    }
}

static void check_attribute(write_span name, write_span value) {
    bool is_url = span_is(name, "href") || span_is(name, "src");
    REQUIRE(is_url || span_is(name, "alt") || span_is(name, "title") || span_is(name, "class") ||
            span_is(name, "start") || span_is(name, "type") || span_is(name, "reversed") ||
            span_is(name, "value") || span_is(name, "colspan") || span_is(name, "rowspan"));
    value = span_trim(value);
    REQUIRE(!is_url || !(span_starts(value, "javascript:") || span_starts(value, "data:")));
}

static void check_html(write_span html) {
    mocra_html_tree tree;
    REQUIRE(mocra_html_tree_init(&tree, html.data, html.length, false) == 0);
    for (uint32_t node = 1; node < tree.count; node++) {
        const mocra_html_node *item = &tree.nodes[node];
        REQUIRE(item->space == MOCRA_HTML_SPACE_HTML && item->element != MOCRA_HTML_SCRIPT &&
                item->element != MOCRA_HTML_STYLE && item->element != MOCRA_HTML_IFRAME &&
                item->element != MOCRA_HTML_FORM);
        mocra_html_attribute found;
        for (uint32_t at = item->attributes.start;
             mocra_html_attribute_next(html.data, &at, item->attributes.end, &found);)
            check_attribute((write_span){html.data + found.name.start, found.name.end - found.name.start},
                            (write_span){html.data + found.value.start, found.value.end - found.value.start});
    }
    mocra_html_tree_free(&tree);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) return 0;
    uint8_t choice = data[0];
    mocra_html_tree tree;
    int result = (choice & 3) == 3 ? mocra_html_tree_init_xml(&tree, data + 1, size - 1)
                                   : mocra_html_tree_init(&tree, data + 1, size - 1, choice & 1);
    REQUIRE(result == 0);
    uint8_t *keep = malloc(tree.count);
    for (uint32_t node = 0; node < tree.count; node++) keep[node] = (node * 7 + size) % 11 != 0;
    size_t base = choice & 0x80 ? 100000 : 8;
    mocra_content_options options = {
        .root = choice & 4 ? (uint32_t)(size % tree.count) : 0,
        .keep = choice & 8 ? keep : NULL,
        .resolve = choice & 16 ? resolve : NULL,
        .resolve_context = &base,
    };
    for (int format = MOCRA_CONTENT_TEXT; format <= MOCRA_CONTENT_HTML; format++) {
        options.format = format;
        mocra_content_output out;
        REQUIRE(mocra_content_write(&tree, &options, &out) == 0);
        REQUIRE(out.length <= MOCRA_CONTENT_OUTPUT_BYTES_BASE + MOCRA_CONTENT_OUTPUT_GROWTH_MAX * size);
        check_characters((write_span){out.data, out.length});
        if (format == MOCRA_CONTENT_HTML) check_html((write_span){out.data, out.length});
        free(out.data);
    }
    free(keep);
    mocra_html_tree_free(&tree);
    return 0;
}
