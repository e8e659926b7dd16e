// See mocra_content_select.h.
#include "mocra_content_select.h"

#include <string.h>

#include "select_element.h"

int mocra_content_select(const mocra_html_tree *tree, uint8_t *keep) {
    const uint64_t boilerplate = MOCRA_HINT(NAV) | MOCRA_HINT(ASIDE) | MOCRA_HINT(FOOTER) | MOCRA_HINT(MENU) |
                                 MOCRA_HINT(BOTTOM) | MOCRA_HINT(SIDEBAR) | MOCRA_HINT(NOSCRIPT);
    select_outline outline;
    int result = mocra_select_outline_init(&outline, tree);
    if (result != 0) return result;
    memset(keep, 0, tree->count);
    keep[0] = outline.block_count > 0;
    for (uint32_t index = 1; index < outline.box_count; index++) {
        const select_box *box = &outline.boxes[index];
        if (!keep[outline.boxes[box->parent].node] || mocra_select_is_opaque(tree, box->node)) continue;
        if ((box->hints & boilerplate) != 0 &&
            box->totals.prose_size <= outline.boxes[0].totals.prose_size / 2)
            continue;
        keep[box->node] = 1;
        for (uint32_t child = tree->nodes[box->node].first_child; child != 0; child = tree->nodes[child].next)
            keep[child] = tree->nodes[child].is_text;
    }
    mocra_select_outline_free(&outline);
    return 0;
}
