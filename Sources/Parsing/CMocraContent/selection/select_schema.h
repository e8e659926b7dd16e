// Reads the schema.org properties that hold a page's content: the body, ingredients, steps, answers and a
// product's description.
#ifndef MOCRA_SELECT_SCHEMA_H
#define MOCRA_SELECT_SCHEMA_H

#include "select_bytes.h"

// Texts as `mocra_select_copy_letters` writes them, each followed by a NUL.
typedef struct select_passages {
    uint8_t *letters;
    size_t length;
} select_passages;

// The bits of `select_microdata` that an attribute sets.
uint8_t mocra_select_read_microdata(mocra_html_name name, byte_span value);

// Fills zeroed `passages` from the page's JSON-LD. Returns 0 or -ENOMEM. Either way, the caller frees
// `letters`. The tree's index of tags must be built.
int mocra_select_read_passages(const mocra_html_tree *tree, select_passages *passages);

#endif
