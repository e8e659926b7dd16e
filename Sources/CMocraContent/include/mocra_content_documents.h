// Turns formats other than HTML into HTML, which the parser and the writers then handle as usual.
#ifndef MOCRA_CONTENT_DOCUMENTS_H
#define MOCRA_CONTENT_DOCUMENTS_H

#include "mocra_content_write.h"

typedef struct mocra_content_pages {
    uint32_t total;
    uint32_t without_text;
} mocra_content_pages;

// Rebuilds a PDF's title, paragraphs and tables from the output of `pdftotext -bbox-layout`. Returns 0, or
// -ENOMEM with nothing to free.
int mocra_content_pdf_as_html(const uint8_t *data, size_t length, mocra_content_output *out,
                              mocra_content_pages *pages);

// Writes an `a` element for each link of a Markdown document, in the document's encoding. Images and code are
// left out. Runs in linear time. Returns 0, or -ENOMEM with nothing to free.
int mocra_content_markdown_links(const uint8_t *data, size_t length, mocra_content_output *out);

#endif
