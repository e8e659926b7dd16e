// Finds a page's main content.
#ifndef MOCRA_CONTENT_SELECT_H
#define MOCRA_CONTENT_SELECT_H

#include "mocra_html_tree.h"

// Sets `keep[node]` to 1 for each node of the main content and for its ancestors, and to 0 for all others.
// `keep` has `tree->count` bytes. Runs in linear time. Returns 0 or -ENOMEM.
int mocra_content_select(const mocra_html_tree *tree, uint8_t *keep);

#endif
