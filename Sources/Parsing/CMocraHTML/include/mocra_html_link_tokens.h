// Records the tokens that link extraction reads while a tree is built, which saves a second pass. They are
// exactly those that mocra_html_reader.h gives, since the tree's own elements may be moved, copied or
// dropped.
#ifndef MOCRA_HTML_LINK_TOKENS_H
#define MOCRA_HTML_LINK_TOKENS_H

#include "mocra_html_tree.h"

// What mocra_html_reader_next returns.
typedef struct mocra_html_link_token {
    mocra_html_token token;
    mocra_html_element element;
    bool is_foreign;
} mocra_html_link_token;

// In source order: the start tags of a, area, base, frame, iframe, link, meta and title outside templates,
// the end tags of title, and the text in an HTML title.
typedef struct mocra_html_link_tokens {
    mocra_html_link_token *tokens;
    uint32_t count;
    // If false, a reader has to read the page: it would tokenize some part differently, or a limit was hit.
    bool is_complete;
} mocra_html_link_tokens;

// As mocra_html_tree_init. After a success, `out` must be freed too.
int mocra_html_tree_init_with_links(mocra_html_tree *tree, const uint8_t *data, size_t length, bool is_xml,
                                    mocra_html_link_tokens *out);

void mocra_html_link_tokens_free(mocra_html_link_tokens *tokens);

#endif
