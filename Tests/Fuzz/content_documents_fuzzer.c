// folder: CMocraContent CMocraHTML CMocraJSON
// sources: all
// libFuzzer entry for the readers of pdftotext's layout and of Markdown links. Their output must stay in
// proportion to the input.
#include <stdlib.h>

#include "mocra_content_documents.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    mocra_content_output out;
    mocra_content_pages pages;
    if (mocra_content_pdf_as_html(data, size, &out, &pages) != 0) abort();
    if (pages.without_text > pages.total || out.length > 32 * size) abort();
    free(out.data);
    if (mocra_content_markdown_links(data, size, &out) != 0 || out.length > 32 * size) abort();
    free(out.data);
    return 0;
}
