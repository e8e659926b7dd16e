// Reads what selection uses of a page's own description: its title, summary and kind.
#ifndef MOCRA_SELECT_HEAD_H
#define MOCRA_SELECT_HEAD_H

#include "select_text.h"

// Sets the outline's `title_words` and `kinds`, and adds the title and descriptions to `vocabulary`. The
// tree's index of tags must be built.
void mocra_select_read_head(select_outline *outline, select_vocabulary *vocabulary);

#endif
