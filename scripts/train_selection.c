// Gives scripts/train-selection the product's own blocks, features and output for a page.
#include <stdlib.h>
#include <string.h>

#include "mocra_content_write.h"
#include "select_choice.h"
#include "select_model.h"

typedef struct page {
    mocra_html_tree tree;
    select_outline outline;
    select_layout layout;
} page;

const int features = SELECT_FEATURES, trees = SELECT_TREES, leaves = SELECT_LEAVES, neurons = SELECT_NEURONS;
const int leaf_scale = SELECT_LEAF_SCALE, weight_scale = SELECT_WEIGHT_SCALE;

static void require(bool has_memory) {
    if (!has_memory) abort();
}

// Returns NULL for a page without text. The page refers to `data`, and lives as long as the process.
page *page_open(const uint8_t *data, size_t length) {
    page *page = malloc(sizeof *page);
    require(page != NULL && mocra_html_tree_init(&page->tree, data, length, false) == 0 &&
            mocra_select_outline_init(&page->outline, &page->tree) == 0);
    if (page->outline.block_count == 0) return NULL;
    require(mocra_select_layout_init(&page->layout, &page->outline) == 0);
    return page;
}

// Writes the blocks' texts with a NUL between them, in at most three times the page's bytes.
size_t page_blocks(const page *page, uint8_t *out) {
    const mocra_html_tree *tree = &page->tree;
    size_t length = 0;
    for (uint32_t node = 0, block = 0; (node = mocra_html_tree_next(tree, node, 0)) != 0;) {
        const mocra_html_node *item = &tree->nodes[node];
        if (page->outline.block_of[node] == MOCRA_SELECT_NONE) {
            if (item->is_text || item->element == MOCRA_HTML_BR) out[length++] = ' ';
            continue;
        }
        if (page->outline.block_of[node] != block) out[length++] = '\0';
        block = page->outline.block_of[node];
        size_t end = length + mocra_html_text_decode(tree->data + item->content.start,
                                                     item->content.end - item->content.start, item->form,
                                                     out + length);
        for (; length < end; length++)
            if (out[length] == '\0') out[length] = ' ';
    }
    return length;
}

// Writes a row of features for each block.
void page_describe(const page *page, uint8_t *rows) {
    select_batch batch;
    for (uint32_t start = 0; start < page->outline.block_count; start += SELECT_LANES) {
        unsigned count = mocra_select_describe(&page->layout, start, &batch);
        for (unsigned lane = 0; lane < count; lane++)
            for (unsigned feature = 0; feature < SELECT_FEATURES; feature++)
                *rows++ = batch.values[feature][lane];
    }
}

// Writes the text that the blocks' probabilities lead to, up to `capacity` bytes.
size_t page_text(const page *page, float *probabilities, uint8_t *out, size_t capacity) {
    uint8_t *keep = calloc(page->tree.count, 1);
    mocra_content_options options = {.format = MOCRA_CONTENT_TEXT, .keep = keep};
    mocra_content_output text;
    require(keep != NULL && mocra_select_choose(&page->layout, probabilities, keep) == 0 &&
            mocra_content_write(&page->tree, &options, &text) == 0);
    size_t length = text.length < capacity ? text.length : capacity;
    if (length > 0) memcpy(out, text.data, length);
    free(text.data);
    free(keep);

    return length;
}
