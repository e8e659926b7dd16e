// See mocra_content_select.h. The page becomes an outline of blocks, a model gives each block a
// probability, and the likely blocks locate a region that is kept apart from its inserts.
#include "mocra_content_select.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "select_choice.h"
#include "select_large.h"
#include "select_sample.h"

static int select_blocks(const select_outline *outline, bool is_precise, uint8_t *keep) {
    select_layout layout;
    int result = mocra_select_layout_init(&layout, outline);
    if (result != 0) return result;
    float *probabilities = calloc(outline->block_count, sizeof *probabilities);
    result = probabilities != NULL ? mocra_select_estimate(&layout, probabilities) : -ENOMEM;
    if (result == 0) result = mocra_select_choose(&layout, probabilities, is_precise, keep);
    free(probabilities);
    mocra_select_layout_free(&layout);
    return result;
}

int mocra_content_select(const mocra_html_tree *tree, bool is_precise, uint8_t *keep) {
    memset(keep, 0, tree->count);
    if (tree->count > SELECT_MODEL_NODES_MAX) return mocra_select_by_landmarks(tree, keep);
    select_outline outline;
    int result = mocra_select_outline_init(&outline, tree);
    if (result != 0) return result;
    if (outline.block_count > 0) result = select_blocks(&outline, is_precise, keep);
    mocra_select_outline_free(&outline);
    return result;
}
