// Selection for pages so large that the model's outline, of up to 400 bytes a node, would take too much
// memory.
#ifndef MOCRA_SELECT_LARGE_H
#define MOCRA_SELECT_LARGE_H

#include "mocra_html_tree.h"

enum { SELECT_MODEL_NODES_MAX = 500000 };

// Marks the main landmark in a zeroed `keep`, or without one the page outside its header, footer and
// sidebars. Navigation is left out of both. Returns as `mocra_content_select` does.
int mocra_select_by_landmarks(const mocra_html_tree *tree, uint8_t *keep);

#endif
