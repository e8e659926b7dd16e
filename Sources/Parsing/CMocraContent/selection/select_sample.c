// See select_sample.h.
#include "select_sample.h"

#include <errno.h>
#include <stdlib.h>

#include "select_model.h"

enum { LONG_PAGE_BLOCKS_MIN = 64, INDEX_BLOCKS_MIN = 200, INDEX_PROSE_MAX = 100, SAMPLE_STEP = 11 };

// A group needs no more scoring if all its samples are above CONTENT_MIN inside the main landmark, or below
// CLUTTER_MAX outside it.
static const float CONTENT_MIN = 0.4f, CLUTTER_MAX = 0.25f;

// The blocks with the same markup on one side of the main landmark's border.
typedef struct group {
    uint32_t seen;
    uint32_t samples;
    float sum;
    float lowest;
    float highest;
} group;

static bool is_in_main(const select_layout *layout, uint32_t block) {
    return select_strengths(layout, layout->outline->blocks[block].box)[HINT_MAIN] != 0;
}

static group *group_of(const select_layout *layout, group *groups, uint32_t block) {
    return &groups[2 * (size_t)layout->blocks[block].first_alike + is_in_main(layout, block)];
}

static void add_sample(group *group, float probability) {
    if (group->samples++ == 0 || probability < group->lowest) group->lowest = probability;
    if (probability > group->highest) group->highest = probability;
    group->sum += probability;
}

// Whether nearly all text in the main landmark is links. The rules keep such a page whatever its scores.
static bool is_index(const select_layout *layout) {
    uint32_t size = 0, link_size = 0, prose_size = 0, blocks = 0;
    for (uint32_t index = 0; index < layout->outline->block_count; index++) {
        const select_block *block = &layout->outline->blocks[index];
        if (!is_in_main(layout, index)) continue;
        blocks++;
        size += block->text.size;
        link_size += block->link_size;
        prose_size += select_is_prose(block) ? block->text.size : 0;
    }
    return blocks >= INDEX_BLOCKS_MIN && link_size > size - size / 10 && prose_size < INDEX_PROSE_MAX;
}

static void estimate_from_sample(const select_layout *layout, group *groups, uint32_t *list,
                                 float *probabilities) {
    uint32_t total = layout->outline->block_count, count = 0;
    for (uint32_t block = 0; block < total; block++) {
        // Each group's first block is sampled, and later ones at growing intervals.
        uint32_t rank = group_of(layout, groups, block)->seen++;
        if (rank % (rank < 4 * SAMPLE_STEP ? SAMPLE_STEP : 4 * SAMPLE_STEP + 1) == 0) list[count++] = block;
        probabilities[block] = -1;
    }
    mocra_select_predict(layout, list, count, probabilities);
    for (uint32_t at = 0; at < count; at++)
        add_sample(group_of(layout, groups, list[at]), probabilities[list[at]]);
    bool is_settled = is_index(layout);
    count = 0;
    for (uint32_t block = 0; block < total; block++) {
        if (probabilities[block] >= 0) continue;
        const group *group = group_of(layout, groups, block);
        if (is_in_main(layout, block) ? is_settled || group->lowest > CONTENT_MIN
                                      : group->highest < CLUTTER_MAX)
            probabilities[block] = group->sum / (float)group->samples;
        else
            list[count++] = block;
    }
    mocra_select_predict(layout, list, count, probabilities);
}

// Elsewhere, and most of all in shops, blocks with the same markup often differ in their role.
static bool is_long_document(const select_layout *layout) {
    const select_totals *page = &layout->outline->boxes[0].totals;
    return page->blocks >= LONG_PAGE_BLOCKS_MIN && layout->hint_sizes[HINT_MAIN] > page->size / 4 &&
           layout->hint_sizes[HINT_TECHNICAL] > page->size / 4 && !layout->outline->kinds[PAGE_PRODUCT] &&
           page->prices <= page->blocks / 100;
}

int mocra_select_estimate(const select_layout *layout, float *probabilities) {
    uint32_t total = layout->outline->block_count;
    if (!is_long_document(layout)) {
        mocra_select_predict(layout, NULL, total, probabilities);
        return 0;
    }
    uint32_t *list = malloc(total * sizeof *list);
    group *groups = calloc(total, 2 * sizeof *groups);
    bool is_allocated = list != NULL && groups != NULL;
    if (is_allocated) estimate_from_sample(layout, groups, list, probabilities);
    free(list);
    free(groups);
    return is_allocated ? 0 : -ENOMEM;
}
