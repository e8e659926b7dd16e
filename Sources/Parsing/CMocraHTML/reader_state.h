// The part of a reader that needs only tokens, and no tokenizer of its own.
#ifndef MOCRA_READER_STATE_H
#define MOCRA_READER_STATE_H

#include "mocra_html_reader.h"

// CDATA is allowed until the first start tag inside an integration point, such as SVG's <title>, because the
// current element is still foreign.
static inline bool html_reader_allows_cdata(const mocra_html_reader *reader) {
    if (reader->is_xml || reader->contexts_count == 0) return reader->is_xml;
    const mocra_html_context *context = &reader->contexts[reader->contexts_count - 1];
    return context->is_foreign || !context->is_entered;
}

// Updates the reader and its tokenizer's state for a token. Returns whether that is SVG or MathML.
bool html_reader_follow(mocra_html_reader *reader, const mocra_html_token *token, mocra_html_element element);

#endif
