// See select_layout.h.
#include "select_layout.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum { PROBES_MAX = 32, TITLE_SIZE_MAX = 40, OFFER_BLOCKS_MAX = 15, CARD_BLOCKS_MAX = 25 };

typedef struct entry {
    uint32_t key;
    uint32_t value;
} entry;

typedef struct table {
    entry *entries;
    unsigned bits;
} table;

// The value of a key, which starts at 0. Keys that collide too often share one, which bounds the time.
static uint32_t *value_of(table *table, uint32_t key) {
    key = key * 0x9e3779b1u | 1;
    uint32_t mask = (UINT32_C(1) << table->bits) - 1, slot = key >> (32 - table->bits);
    for (unsigned probe = 0; probe < PROBES_MAX; probe++, slot = (slot + 1) & mask) {
        if (table->entries[slot].key == 0) table->entries[slot].key = key;
        if (table->entries[slot].key == key) break;
    }
    return &table->entries[slot].value;
}

static uint32_t combine(uint32_t hash, uint32_t value) {
    hash = (hash ^ value) * 0x85ebca6bu;
    return hash ^ hash >> 15;
}

static uint32_t *twins_of(table *table, const select_box *box) {
    return value_of(table, combine(combine(1, box->parent), box->signature));
}

static uint32_t first_with(table *table, uint32_t key, uint32_t block) {
    uint32_t *first = value_of(table, key);
    if (*first == 0) *first = block + 1;
    return *first - 1;
}

static uint8_t subjects_of(const select_block *block) {
    const uint8_t *topics = block->text.topics;
    if (block->text.size > TITLE_SIZE_MAX || block->text.last == '.' || block->link_size > 0) return 0;
    bool is_notice = topics[TOPIC_SUBSCRIBE] + topics[TOPIC_LEGAL] + topics[TOPIC_SHARE] > 0;
    return (uint8_t)((topics[TOPIC_REVIEW] > 0) << SUBJECT_REVIEWS |
                     (topics[TOPIC_COMMENT] > 0) << SUBJECT_COMMENTS |
                     (topics[TOPIC_RELATED] > 0) << SUBJECT_RELATED |
                     (topics[TOPIC_DETAILS] > 0) << SUBJECT_DETAILS | is_notice << SUBJECT_NOTICE);
}

static void relate_sections(select_layout *layout) {
    const select_outline *outline = layout->outline;
    uint32_t heading = MOCRA_SELECT_NONE, section = MOCRA_SELECT_NONE, appendix = MOCRA_SELECT_NONE;
    for (uint32_t index = 0; index < outline->block_count; index++) {
        const select_block *block = &outline->blocks[index];
        select_block_layout *own = &layout->blocks[index];
        uint8_t element = outline->boxes[block->container].element;
        own->subjects = subjects_of(block);
        if (select_is_heading(element)) heading = index;
        if (element == MOCRA_HTML_H1 || element == MOCRA_HTML_H2) section = index;
        if (heading == index && own->subjects % (1 << SELECT_APPENDIX_SUBJECTS) != 0) appendix = index;
        if (index == layout->headline) appendix = MOCRA_SELECT_NONE;
        own->heading = heading;
        own->section = section;
        own->appendix = appendix;
    }
}

static void read_below_headline(select_layout *layout) {
    const select_outline *outline = layout->outline;
    for (uint32_t index = layout->headline;
         index < outline->block_count && index - layout->headline < OFFER_BLOCKS_MAX; index++) {
        const select_block *block = &outline->blocks[index];
        if (block->text.size >= 60) continue;
        layout->has_date |= block->text.digits > 0 && block->text.topics[TOPIC_DATE] > 0;
        layout->has_filter |= select_strengths(layout, block->box)[HINT_FILTER] > 20;
        layout->has_price |= block->text.currencies > 0;
        layout->has_shop_word |= block->text.topics[TOPIC_SHOP] > 0;
    }
}

// A class name counts only on a small part of the page.
static bool is_free(const uint8_t *strengths) {
    return strengths[HINT_NAV] + strengths[HINT_FOOTER] + strengths[HINT_HEADER] == 0 &&
           strengths[HINT_MENU] <= 20 && strengths[HINT_BOTTOM] <= 20 && strengths[HINT_FILTER] <= 40;
}

static void measure_free_text(select_layout *layout) {
    const select_outline *outline = layout->outline;
    for (uint32_t index = 0; index < outline->block_count; index++) {
        const select_block *block = &outline->blocks[index];
        if (!is_free(select_strengths(layout, block->box))) continue;
        layout->free_size += block->text.size;
        uint32_t alike = layout->blocks[layout->blocks[index].first_alike].alike_size;
        if (alike > layout->alike_free_max) layout->alike_free_max = alike;
        uint32_t item = layout->boxes[block->box].item;
        const select_totals *card = &outline->boxes[item].totals;
        if (layout->boxes[item].twins < SELECT_CARDS_MIN || card->links == 0 ||
            card->blocks > CARD_BLOCKS_MAX)
            continue;
        if (card->prices > 0) layout->offers_size += block->text.size;
        if (card->images + card->headings > 0) layout->cards_size += block->text.size;
    }
}

static void relate_blocks(select_layout *layout, table *table) {
    const select_outline *outline = layout->outline;
    select_block_layout *blocks = layout->blocks;
    for (uint32_t index = 0; index < outline->block_count; index++) {
        const select_block *block = &outline->blocks[index];
        uint32_t path = 2;
        for (uint32_t box = block->container, level = 0; level < 3; level++, box = outline->boxes[box].parent)
            path = combine(path, outline->boxes[box].signature);
        blocks[index].first_alike = first_with(table, path, index);
        select_block_layout *alike = &blocks[blocks[index].first_alike];
        alike->alike_count++;
        alike->alike_size += block->text.size;
        alike->alike_link_size += block->link_size;
        blocks[index].first_copy = first_with(table, combine(3, block->text.hash), index);
        blocks[blocks[index].first_copy].copy_count++;
        uint32_t prose = select_is_prose(block) ? block->text.size : 0;
        alike->alike_prose_size += prose;
        alike->alike_copies += blocks[index].first_copy != index;
        alike->alike_first_person_words += block->text.topics[TOPIC_FIRST_PERSON];
        if (alike->alike_prose_size > layout->alike_prose_max)
            layout->alike_prose_max = alike->alike_prose_size;
        blocks[index + 1] = (select_block_layout){
            .size_before = blocks[index].size_before + block->text.size,
            .prose_before = blocks[index].prose_before + prose,
            .links_before = blocks[index].links_before + block->link_size,
        };
        uint32_t outer = outline->boxes[block->box].outer;
        if (outline->boxes[block->box].totals.blocks > 1) outer = block->box;
        layout->boxes[outer].near_prose += prose;
        if (outer != 0) layout->boxes[outline->boxes[outer].outer].near_prose += prose / 2;
    }
}

static uint32_t find_headline(const select_outline *outline) {
    uint32_t best = MOCRA_SELECT_NONE;
    float best_score = 0.45f;
    for (uint32_t index = 0; index < outline->block_count; index++) {
        const select_block *block = &outline->blocks[index];
        const select_text *text = &block->text;
        uint8_t element = outline->boxes[block->container].element;
        if (text->words == 0) continue;
        uint32_t shared = text->title_words < outline->title_words ? text->title_words : outline->title_words;
        float score = 2.0f * (float)shared / (float)(text->words + outline->title_words);
        score += element == MOCRA_HTML_H1 ? 0.55f : select_is_heading(element) ? 0.1f : -0.1f;
        if (block->link_size > 0) score -= 0.1f;
        if (score <= best_score) continue;
        best = index;
        best_score = score;
    }
    return best;
}

static void relate_boxes(select_layout *layout, table *table) {
    static const float region_shares[SELECT_REGIONS] = {0.03f, 0.15f, 0.5f};
    const select_outline *outline = layout->outline;
    const select_box *boxes = outline->boxes;
    for (uint32_t index = 1; index < outline->box_count; index++) {
        if (boxes[index].totals.blocks > 0) ++*twins_of(table, &boxes[index]);
        if (layout->boxes[index].near_prose > layout->boxes[layout->core].near_prose) layout->core = index;
    }
    const select_totals *page = &boxes[0].totals;
    const select_box *core = &boxes[layout->core];
    uint32_t scopes = 1;
    for (uint32_t index = 1; index < outline->box_count; index++) {
        const select_box *box = &boxes[index];
        select_box_layout *own = &layout->boxes[index];
        uint32_t near_prose = own->near_prose;
        *own = layout->boxes[box->parent];
        if (box->totals.blocks == 0) continue;
        own->near_prose = near_prose;
        if (box->totals.blocks < boxes[box->parent].totals.blocks) {
            own->twins = *twins_of(table, box);
            own->depth++;
            if (own->twins > 1 && box->totals.blocks > 1) own->item = index;
        }
        for (unsigned region = 0; region < SELECT_REGIONS; region++)
            if (box->totals.blocks > 1 &&
                (float)box->totals.size >= region_shares[region] * (float)page->size)
                own->regions[region] = index;
        if (select_box_has(box, layout->headline)) own->with_headline = index;
        if (select_box_has(box, core->first_block) && box->totals.blocks >= core->totals.blocks)
            own->with_core = index;
        if (box->totals.blocks > 2 && own->with_headline != index &&
            box->totals.size < page->size - page->size / 4)
            own->subjects |= layout->blocks[box->first_block].subjects;
        if (box->hints == 0) continue;
        layout->scopes[scopes] = layout->scopes[own->scope];
        own->scope = scopes++;
        unsigned below = select_logarithm(page->size) - select_logarithm(box->totals.size);
        for (uint64_t hints = box->hints; hints != 0; hints &= hints - 1) {
            int hint = __builtin_ctzll(hints);
            uint8_t *strength = &layout->scopes[own->scope].strengths[hint];
            if (*strength == 0) layout->hint_sizes[hint] += box->totals.size;
            *strength = (uint8_t)(2 + 4 * (below < 50 ? below : 50));
        }
    }
}

static bool is_aside(const uint8_t *strengths) {
    static const select_hint names[] = {HINT_POPUP,   HINT_CONSENT, HINT_COMMENT, HINT_REVIEW,
                                        HINT_RELATED, HINT_LEGAL,   HINT_HIDDEN,  HINT_ARIA_HIDDEN};
    for (size_t index = 0; index < sizeof names / sizeof *names; index++)
        if (strengths[names[index]] > 2) return true;
    return !is_free(strengths) || strengths[HINT_DIALOG] + strengths[HINT_ASIDE] != 0;
}

// Finds the lead. It differs from the core if terms of use, reviews or teasers have more prose than the
// page's own text.
static void find_lead(select_layout *layout) {
    const select_outline *outline = layout->outline;
    const select_box *boxes = outline->boxes;
    uint32_t headline = layout->headline == MOCRA_SELECT_NONE ? 0 : layout->headline;
    float best = 0;
    for (uint32_t index = 1; index < outline->box_count; index++) {
        const select_box *box = &boxes[index];
        if (box->totals.blocks == 0 || layout->boxes[index].near_prose == 0) continue;
        uint32_t start = layout->blocks[box->first_block].size_before;
        uint32_t origin = layout->blocks[headline].size_before, end = start + box->totals.size;
        uint32_t distance = start > origin ? start - origin : end < origin ? 4 * (origin - end) : 0;
        float score = (float)layout->boxes[index].near_prose / (float)(distance + 500);
        if (is_aside(select_strengths(layout, index))) score /= 8;
        if (score <= best) continue;
        best = score;
        layout->lead = index;
    }
    const select_box *lead = &boxes[layout->lead];
    for (uint32_t index = 1; index < outline->box_count; index++) {
        const select_box *box = &boxes[index];
        bool has_lead = select_box_has(box, lead->first_block) && box->totals.blocks >= lead->totals.blocks;
        layout->boxes[index].with_lead = has_lead ? index : layout->boxes[box->parent].with_lead;
    }
    for (uint32_t index = 0; index < outline->block_count; index++) {
        const select_block *block = &outline->blocks[index];
        if (select_is_prose(block) && !is_aside(select_strengths(layout, block->box)))
            layout->open_prose_size += block->text.size;
    }
}

int mocra_select_layout_init(select_layout *layout, const select_outline *outline) {
    size_t scopes = 1, keys = 2 * (size_t)outline->block_count;
    for (uint32_t index = 0; index < outline->box_count; index++) {
        const select_box *box = &outline->boxes[index];
        keys += box->totals.blocks > 0;
        scopes += box->totals.blocks > 0 && box->hints != 0;
    }
    table table = {.bits = 8};
    while ((size_t)1 << table.bits < keys + keys / 2 && table.bits < 31) table.bits++;
    table.entries = calloc((size_t)1 << table.bits, sizeof *table.entries);
    *layout = (select_layout){
        .outline = outline,
        .boxes = malloc(outline->box_count * sizeof *layout->boxes),
        .blocks = malloc(((size_t)outline->block_count + 1) * sizeof *layout->blocks),
        .scopes = malloc(scopes * sizeof *layout->scopes),
        .headline = find_headline(outline),
    };
    bool is_allocated =
        table.entries != NULL && layout->boxes != NULL && layout->blocks != NULL && layout->scopes != NULL;
    if (is_allocated) {
        layout->scopes[0] = (select_scope){0};
        // Each later block and box is filled from an earlier one, and only `near_prose` is summed before.
        layout->blocks[0] = (select_block_layout){0};
        layout->boxes[0] = (select_box_layout){0};
        for (uint32_t index = 1; index < outline->box_count; index++) layout->boxes[index].near_prose = 0;
        relate_blocks(layout, &table);
        relate_sections(layout);
        relate_boxes(layout, &table);
        measure_free_text(layout);
        read_below_headline(layout);
        find_lead(layout);
    } else {
        mocra_select_layout_free(layout);
    }
    free(table.entries);
    return is_allocated ? 0 : -ENOMEM;
}

void mocra_select_layout_free(select_layout *layout) {
    free(layout->boxes);
    free(layout->blocks);
    free(layout->scopes);
}
