// Reads a page's metadata from JSON-LD, Open Graph and the page itself.
#ifndef MOCRA_CONTENT_METADATA_H
#define MOCRA_CONTENT_METADATA_H

#include "mocra_html_tree.h"

// Each field is NUL-terminated UTF-8, or NULL if the page does not state it.
typedef struct mocra_content_metadata {
    char *headline;
    char *author;
    // ISO 8601: YYYY-MM-DD, followed by the time if the page states one.
    char *published;
    char *language;
    char *description;
    char *site_name;
    // URLs as written in the page. The caller resolves them.
    char *canonical;
    char *image;
} mocra_content_metadata;

// `keep` is the result of `mocra_content_select`. Returns 0, or -ENOMEM with nothing to free.
int mocra_content_metadata_read(const mocra_html_tree *tree, const uint8_t *keep, const char *url,
                                size_t url_length, mocra_content_metadata *out);

void mocra_content_metadata_free(mocra_content_metadata *metadata);

#endif
