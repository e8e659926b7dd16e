// Gives scripts/train-selection the product's own blocks, features and output for a page.
#include <stdlib.h>
#include <string.h>

#include "selection/select_choice.h"
#include "selection/select_model.h"

// What a variant of a page lacks.
enum { UNNAMED_PERCENT = 15, LARGE_PARTS_PERCENT = 20, SMALL_PARTS_PERCENT = 5, NO_METADATA_PERCENT = 25 };

typedef struct page {
    mocra_html_tree tree;
    select_outline outline;
    select_layout layout;
} page;

const int features = SELECT_FEATURES, trees = SELECT_TREES, leaves = SELECT_LEAVES, neurons = SELECT_NEURONS;
const int leaf_scale = SELECT_LEAF_SCALE, weight_scale = SELECT_WEIGHT_SCALE;

static void require(bool condition) {
    if (!condition) abort();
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
    uint32_t total = page->outline.block_count, blocks[SELECT_LANES];
    for (uint32_t start = 0; start < total; start += SELECT_LANES) {
        unsigned count = total - start < SELECT_LANES ? total - start : SELECT_LANES;
        for (unsigned lane = 0; lane < count; lane++) blocks[lane] = start + lane;
        mocra_select_describe(&page->layout, blocks, count, &batch);
        for (unsigned lane = 0; lane < count; lane++, rows += SELECT_FEATURES)
            memcpy(rows, batch.rows[lane], SELECT_FEATURES);
    }
}

static bool happens(uint32_t seed, uint32_t key, unsigned percent) {
    uint64_t hash = ((uint64_t)seed << 32 | key) * UINT64_C(0x9e3779b97f4a7c15);
    return ((hash ^ hash >> 32) * UINT64_C(0xff51afd7ed558ccd) >> 32) % 100 < percent;
}

// Takes some parts, some class names and perhaps the metadata out of a copy of the page's nodes.
static void thin_out(const page *page, uint32_t seed, mocra_html_node *nodes) {
    const select_box *boxes = page->outline.boxes;
    for (uint32_t index = 1; index < page->outline.box_count; index++) {
        const select_box *box = &boxes[index];
        if (box->is_inline || box->totals.blocks == 0) continue;
        if (happens(~seed, box->signature, UNNAMED_PERCENT))
            nodes[box->node].attributes = (mocra_html_range){0};
        bool is_part = box->outer == box->parent && box->totals.size < boxes[0].totals.size / 2 &&
                       !select_box_has(box, page->layout.headline);
        bool is_large = box->totals.size > boxes[0].totals.size / 30;
        // Selection does not look into an iframe.
        if (is_part && happens(seed, index, is_large ? LARGE_PARTS_PERCENT : SMALL_PARTS_PERCENT))
            nodes[box->node].element = MOCRA_HTML_IFRAME;
    }
    for (uint32_t node = 1; node < page->tree.count; node++) {
        uint8_t element = nodes[node].element;
        bool has_metadata =
            element == MOCRA_HTML_META || element == MOCRA_HTML_LINK || element == MOCRA_HTML_SCRIPT;
        if (has_metadata && !nodes[node].is_text && happens(seed, 0, NO_METADATA_PERCENT))
            nodes[node].attributes = (mocra_html_range){0};
    }
}

// Describes a random variant of the page, which has no more blocks than the page. Writes the page's block
// for each of them, and returns their number.
uint32_t page_vary(const page *original, uint32_t seed, uint8_t *rows, uint32_t *origins) {
    page variant = {.tree = original->tree};
    variant.tree.tags = NULL;
    size_t bytes = variant.tree.count * sizeof *variant.tree.nodes;
    mocra_html_node *nodes = malloc(bytes);
    require(nodes != NULL);
    variant.tree.nodes = memcpy(nodes, original->tree.nodes, bytes);
    thin_out(original, seed, nodes);
    require(mocra_select_outline_init(&variant.outline, &variant.tree) == 0);
    uint32_t count = variant.outline.block_count;
    require(count <= original->outline.block_count);
    if (count > 0) {
        require(mocra_select_layout_init(&variant.layout, &variant.outline) == 0);
        page_describe(&variant, rows);
        for (uint32_t node = 1; node < variant.tree.count; node++)
            if (variant.outline.block_of[node] != MOCRA_SELECT_NONE)
                origins[variant.outline.block_of[node]] = original->outline.block_of[node];
        mocra_select_layout_free(&variant.layout);
    }
    mocra_select_outline_free(&variant.outline);
    mocra_html_tree_free(&variant.tree);
    return count;
}

// In train_selection.swift.
size_t write_text(const mocra_html_tree *tree, const uint8_t *keep, uint8_t *out, size_t capacity);

// Writes the text that the blocks' probabilities lead to, up to `capacity` bytes.
size_t page_text(const page *page, float *probabilities, bool is_precise, uint8_t *out, size_t capacity) {
    uint8_t *keep = calloc(page->tree.count, 1);
    require(keep != NULL && mocra_select_choose(&page->layout, probabilities, is_precise, keep) >= 0);
    size_t length = write_text(&page->tree, keep, out, capacity);
    free(keep);

    return length;
}
