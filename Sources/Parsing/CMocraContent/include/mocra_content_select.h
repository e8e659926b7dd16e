// Finds a page's main content.
#ifndef MOCRA_CONTENT_SELECT_H
#define MOCRA_CONTENT_SELECT_H

#include "mocra_html_tree.h"

// The value in `keep` of an element that is marked as hidden but has main content, so a writer must not skip
// it. Pages hide tabs, collapsed sections and streamed parts until a script shows them.
enum { MOCRA_CONTENT_KEEP_HIDDEN = 2 };

// Sets `keep[node]` to a value other than 0 for each node of the main content and for its ancestors, and to 0
// for all others. For a page without main content, all of it is 0.
// `keep` has `tree->count` bytes. `is_precise` leaves doubtful blocks out. Runs in linear time.
//
// Returns the number of letters and digits that were left out although they may be content, or 0 if that
// deserves no warning, or -ENOMEM.
int mocra_content_select(const mocra_html_tree *tree, bool is_precise, uint8_t *keep);

// Whether the element's children are not text for a reader, as with scripts, drawings and media fallbacks.
bool mocra_select_is_opaque(const mocra_html_tree *tree, uint32_t node);

#endif
