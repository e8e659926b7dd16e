// See mocra_content_metadata.h.
#include "mocra_content_metadata.h"

#include <errno.h>
#include <stdlib.h>

#include "metadata_date.h"
#include "metadata_facts.h"

static void split_url(byte_span url, byte_span *host, byte_span *path) {
    size_t start = 0;
    while (start < url.length && url.data[start] != '/') start++;
    if (span_starts(span_from(url, start), "//")) start += 2;
    size_t end = start;
    while (end < url.length && url.data[end] != '/') end++;
    *host = (byte_span){url.data + start, end - start};
    size_t query = end;
    while (query < url.length && url.data[query] != '?' && url.data[query] != '#') query++;
    *path = (byte_span){url.data + end, query - end};
}

// Returns false if memory runs out.
static bool copy(const metadata_facts *facts, metadata_fact fact, char **out) {
    const metadata_text *text = &facts->values[fact];
    if (text->length == 0) return true;
    *out = calloc(text->length + 1, 1);
    if (*out != NULL) memcpy(*out, text->data, text->length);
    return *out != NULL;
}

int mocra_content_metadata_read(const mocra_html_tree *tree, const uint8_t *keep, const char *url,
                                size_t url_length, mocra_content_metadata *out) {
    *out = (mocra_content_metadata){0};
    metadata_facts *facts = calloc(1, sizeof *facts);
    if (facts == NULL || mocra_metadata_read_declared(tree, facts) != 0) {
        free(facts);
        return -ENOMEM;
    }
    byte_span host, path;
    split_url((byte_span){(const uint8_t *)(url_length > 0 ? url : ""), url_length}, &host, &path);
    uint32_t heading = mocra_metadata_choose_headline(tree, keep, host, facts);
    mocra_metadata_read_byline(tree, keep, heading, host, facts);
    metadata_text *published = &facts->values[FACT_PUBLISHED];
    // The date of the last change stands in if the page states no other.
    if (published->length == 0 && !mocra_metadata_find_date(path, true, published))
        mocra_metadata_set(published, metadata_span(&facts->values[FACT_MODIFIED]));
    bool is_copied =
        copy(facts, FACT_HEADLINE, &out->headline) && copy(facts, FACT_AUTHOR, &out->author) &&
        copy(facts, FACT_PUBLISHED, &out->published) && copy(facts, FACT_LANGUAGE, &out->language) &&
        copy(facts, FACT_DESCRIPTION, &out->description) && copy(facts, FACT_SITE_NAME, &out->site_name) &&
        copy(facts, FACT_CANONICAL, &out->canonical) && copy(facts, FACT_IMAGE, &out->image);
    free(facts);
    if (is_copied) return 0;
    mocra_content_metadata_free(out);
    return -ENOMEM;
}

void mocra_content_metadata_free(mocra_content_metadata *metadata) {
    free(metadata->headline);
    free(metadata->author);
    free(metadata->published);
    free(metadata->language);
    free(metadata->description);
    free(metadata->site_name);
    free(metadata->canonical);
    free(metadata->image);
    *metadata = (mocra_content_metadata){0};
}
