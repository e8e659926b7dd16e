// Prints a line for each file, with hashes of its tokens, of its links, and of the places where skipping
// stops.
#include <stdio.h>

#include "mocra_html_reader.h"
#include "skip.h"

static uint8_t data[16 << 20];

static unsigned long add(unsigned long hash, mocra_html_range range) {
    return ((hash ^ range.start) * 0x100000001B3 ^ range.end) * 0x100000001B3;
}

static unsigned long trace(size_t length, bool skips) {
    mocra_html_reader reader;
    mocra_html_reader_init(&reader, data, length);
    for (unsigned long hash = 0;;) {
        mocra_html_link_attributes links = {0};
        if (!skips || !mocra_html_reader_skip_to_anchor(&reader, &links)) {
            mocra_html_token token;
            mocra_html_element element;
            bool is_foreign;
            mocra_html_reader_next(&reader, &token, &element, &is_foreign);
            if (token.kind == MOCRA_HTML_END) return hash;
            if (!skips) hash = add(hash + token.kind, token.content);
            if (token.kind != MOCRA_HTML_START_TAG) continue;
            if (skips && element != MOCRA_HTML_A && element != MOCRA_HTML_LINK) continue;
            mocra_html_link_attributes_find(data, token.attributes, &links);
        }
        for (int i = 0; i < MOCRA_HTML_LINK_ATTRIBUTES; i++)
            if (links.present & 1u << i) hash = add(hash, links.values[i]);
    }
}

int main(int count, char **paths) {
    for (int i = 1; i < count; i++) {
        FILE *file = fopen(paths[i], "rb");
        if (file == NULL) return 1;
        uint32_t length = (uint32_t)fread(data, 1, sizeof(data), file);
        fclose(file);
        unsigned long stops = 0;
        for (uint32_t at = 0; at < length; at++) {
            at = mocra_html_skip_inert(data, at, length);
            stops = add(stops, (mocra_html_range){at, at});
        }
        // Most pages have a NUL somewhere.
        bool is_clean = mocra_html_text_is_clean_utf8(data, length < 200 ? length : 200);
        printf("%lx %lx %lx\n", trace(length, false) + is_clean, trace(length, true), stops);
    }
    return 0;
}
