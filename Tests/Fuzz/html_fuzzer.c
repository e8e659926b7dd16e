// folder: Parsing/CMocraHTML
// sources: tokenizer.c reader.c skip.c path.c elements.c text.c references_table.c
// libFuzzer entry for HTML. Checks what must hold for any bytes: tokens and attributes in order and inside
// the document, an end after as many tokens as there are bytes at most, and texts that decode within their
// bound. Skipping to anchors must find the same links as reading every token.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mocra_html_path.h"
#include "mocra_html_reader.h"

#define REQUIRE(condition) require((condition), #condition, __LINE__)

static void require(bool holds, const char *condition, int line) {
    if (!holds) {
        fprintf(stderr, "html_fuzzer.c:%d: violated: %s\n", line, condition);
        abort();
    }
}

static void decode(const uint8_t *data, mocra_html_range range, mocra_html_form form) {
    size_t length = range.end - range.start;
    // Of exactly this size, so that AddressSanitizer sees a write behind it.
    uint8_t *out = malloc(length * MOCRA_HTML_TEXT_GROWTH_MAX + 1);
    size_t written = mocra_html_text_decode(data + range.start, length, form, out);
    REQUIRE(written <= length * MOCRA_HTML_TEXT_GROWTH_MAX);
    if (mocra_html_text_is_plain(data + range.start, length, form))
        REQUIRE(written == length && memcmp(out, data + range.start, length) == 0);
    free(out);
}

static uint32_t check_attributes(const uint8_t *data, mocra_html_range attributes) {
    mocra_html_attribute found;
    uint32_t at = attributes.start;
    uint32_t before = at;
    while (mocra_html_attribute_next(data, &at, attributes.end, &found)) {
        REQUIRE(found.name.start >= before && found.name.end > found.name.start);
        REQUIRE(found.value.start >= found.name.end && found.value.end >= found.value.start);
        REQUIRE(found.value.end < attributes.end && at > before);
        decode(data, found.name, MOCRA_HTML_FORM_NAME);
        decode(data, found.value, MOCRA_HTML_FORM_ATTRIBUTE);
        before = at;
    }
    REQUIRE(at == attributes.end - 1 && data[at] == '>');
    return attributes.end;
}

static uint64_t add_links(uint64_t hash, mocra_html_element element,
                          const mocra_html_link_attributes *links) {
    hash = (hash ^ element) * 0x100000001B3;
    for (int i = 0; i < MOCRA_HTML_LINK_ATTRIBUTES; i++) {
        if ((links->present & 1u << i) == 0) continue;
        hash = (hash ^ ((uint64_t)links->values[i].start << 32 | links->values[i].end)) * 0x100000001B3 + 1;
    }
    return hash;
}

// A hash of the start tags that link extraction reads.
static uint64_t links_hash(const uint8_t *data, size_t size, bool is_xml, bool skips) {
    mocra_html_reader reader;
    mocra_html_reader_init(&reader, data, size);
    reader.is_xml = is_xml;
    uint64_t hash = 0;
    for (;;) {
        mocra_html_link_attributes links;
        if (skips && mocra_html_reader_skip_to_anchor(&reader, &links)) {
            hash = add_links(hash, MOCRA_HTML_A, &links);
            continue;
        }
        mocra_html_token token;
        mocra_html_element element;
        bool is_foreign;
        mocra_html_reader_next(&reader, &token, &element, &is_foreign);
        if (token.kind == MOCRA_HTML_END) return hash;
        bool is_read = element == MOCRA_HTML_A || element == MOCRA_HTML_AREA || element == MOCRA_HTML_BASE ||
                       element == MOCRA_HTML_FRAME || element == MOCRA_HTML_IFRAME ||
                       element == MOCRA_HTML_LINK || element == MOCRA_HTML_META ||
                       element == MOCRA_HTML_TITLE;
        if (token.kind != MOCRA_HTML_START_TAG || !is_read || reader.templates > 0) continue;
        mocra_html_link_attributes_find(data, token.attributes, &links);
        hash = add_links(hash + is_foreign, element, &links);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t size) {
    uint8_t *data = malloc(size + (size == 0));
    memcpy(data, input, size);
    mocra_html_reader reader;
    mocra_html_reader_init(&reader, data, size);
    uint32_t place = 0;
    for (size_t tokens = 0;; tokens++) {
        REQUIRE(tokens <= size);
        mocra_html_token token;
        mocra_html_element element;
        bool is_foreign;
        mocra_html_reader_next(&reader, &token, &element, &is_foreign);
        if (token.kind == MOCRA_HTML_END) break;
        REQUIRE(token.content.start >= place && token.content.end >= token.content.start);
        REQUIRE(token.content.end <= size);
        place = token.content.end;
        if (token.kind == MOCRA_HTML_START_TAG || token.kind == MOCRA_HTML_END_TAG) {
            place = check_attributes(data, token.attributes);
            decode(data, token.content, MOCRA_HTML_FORM_NAME);
            mocra_html_link_attributes links;
            mocra_html_link_attributes_find(data, token.attributes, &links);
        } else {
            decode(data, token.content, token.kind == MOCRA_HTML_TEXT ? token.form : MOCRA_HTML_FORM_RAW);
        }
    }
    // Fewer than 16 readable bytes take the scalar path.
    size_t plain = mocra_html_plain_path_length(data, size, size);
    if (size > 15) REQUIRE(mocra_html_plain_path_length(data, 15, 15) == (plain < 15 ? plain : 15));
    if (mocra_html_is_serialized_url(data, size)) REQUIRE(memchr(data, ' ', size) == NULL);
    bool is_xml = size % 4 == 0;
    REQUIRE(links_hash(data, size, is_xml, true) == links_hash(data, size, is_xml, false));
    free(data);
    return 0;
}
