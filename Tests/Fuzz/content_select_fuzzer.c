// folder: CMocraContent CMocraHTML CMocraJSON
// sources: all
// libFuzzer entry for main-content selection and metadata. The first line is a URL, whose length also chooses
// the parser; the rest is a page. A kept node's parent must be kept, and each field must be valid and
// bounded.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mocra_content_metadata.h"
#include "mocra_content_select.h"
#include "mocra_content_write.h"

#define REQUIRE(condition) require((condition), #condition, __LINE__)

static void require(bool holds, const char *condition, int line) {
    if (!holds) {
        fprintf(stderr, "content_select_fuzzer.c:%d: violated: %s\n", line, condition);
        abort();
    }
}

static void check_field(const char *field) {
    static const uint32_t smallest[] = {0x20, 0xa0, 0x800, 0x10000};
    if (field == NULL) return;
    size_t length = strlen(field);
    REQUIRE(length > 0 && length <= 2048 && field[0] != ' ' && field[length - 1] != ' ');
    for (const uint8_t *at = (const uint8_t *)field; *at != 0;) {
        REQUIRE(*at < 0x80 || (*at >= 0xc0 && *at < 0xf8));
        unsigned more = *at < 0x80 ? 0 : *at < 0xe0 ? 1 : *at < 0xf0 ? 2 : 3;
        uint32_t code = *at++ & (more == 0 ? 0x7fu : 0x3fu >> more);
        for (unsigned index = 0; index < more; index++) {
            REQUIRE((*at & 0xc0) == 0x80);
            code = code << 6 | (*at++ & 0x3f);
        }
        REQUIRE(code >= smallest[more] && code <= 0x10ffff && (code < 0xd800 || code > 0xdfff));
    }
}

static void check_metadata(const mocra_content_metadata *metadata) {
    const char *fields[] = {metadata->headline,  metadata->author,      metadata->published,
                            metadata->language,  metadata->description, metadata->site_name,
                            metadata->canonical, metadata->image};
    for (size_t index = 0; index < sizeof fields / sizeof *fields; index++) check_field(fields[index]);
    if (metadata->published == NULL) return;
    unsigned year, month, day;
    REQUIRE(sscanf(metadata->published, "%4u-%2u-%2u", &year, &month, &day) == 3);
    REQUIRE(year > 1970 && month >= 1 && month <= 12 && day >= 1 && day <= 31);
    REQUIRE(metadata->published[10] == '\0' || metadata->published[10] == 'T');
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t size) {
    const uint8_t *line_end = size > 0 ? memchr(input, '\n', size) : NULL;
    size_t url_length = line_end != NULL ? (size_t)(line_end - input) : 0;
    size_t start = line_end != NULL ? url_length + 1 : 0;
    // Of exactly these sizes, so that AddressSanitizer sees a read past them.
    char *url = malloc(url_length + (url_length == 0));
    uint8_t *data = malloc(size - start + (size == start));
    memcpy(url, input, url_length);
    memcpy(data, input + start, size - start);
    mocra_html_tree tree;
    if (url_length == 1)
        REQUIRE(mocra_html_tree_init_xml(&tree, data, size - start) == 0);
    else
        REQUIRE(mocra_html_tree_init(&tree, data, size - start, url_length == 2) == 0);
    uint8_t *keep = malloc(tree.count);
    int result = mocra_content_select(&tree, url_length % 4 == 3, keep);
    REQUIRE(result >= 0 && (size_t)result <= 3 * size);
    uint8_t label[MOCRA_CONTENT_LABEL_BYTES_MAX];
    for (uint32_t node = 1; node < tree.count; node++)
        if (!tree.nodes[node].is_text) REQUIRE(mocra_content_icon_label(&tree, node, label) <= sizeof label);
    for (uint32_t node = 0; node < tree.count; node++)
        REQUIRE(keep[node] <= MOCRA_CONTENT_KEEP_HIDDEN &&
                (keep[node] == 0 || keep[tree.nodes[node].parent] != 0));
    mocra_content_metadata metadata;
    REQUIRE(mocra_content_metadata_read(&tree, keep, url, url_length, &metadata) == 0);
    check_metadata(&metadata);
    mocra_content_metadata_free(&metadata);
    mocra_html_tree_free(&tree);
    free(keep);
    free(data);
    free(url);
    return 0;
}
