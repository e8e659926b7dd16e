// See select_features.h. The features describe a block's text, its neighbours, its ancestors and the page.
#include "select_features.h"

#include <assert.h>

#include "select_instructions.h"

// Inlining everything makes the position of each feature a constant.
#define INLINE __attribute__((always_inline)) static inline

enum {
    PAGE_FEATURES = 23 + PAGE_KIND_COUNT,
    LEAD_FEATURES = 3,
    GENRE_FEATURES = 7 + 2 * GENRE_COUNT,
    // Of a box's ratios, these are about its makeup, and as many more about its wording.
    MAKEUP_RATIOS = 8,
    RATIOS = 2 * MAKEUP_RATIOS,
    BOX_SLOTS = 256,
};

typedef float ratio_terms __attribute__((vector_size(RATIOS * sizeof(float))));
typedef int32_t ratio_integers __attribute__((vector_size(RATIOS * sizeof(int32_t))));
typedef uint32_t operands __attribute__((vector_size(RATIOS * sizeof(uint32_t))));
typedef uint8_t ratio_bytes __attribute__((vector_size(RATIOS)));

typedef struct box_features {
    uint8_t ratios[RATIOS];
    uint8_t size;
    uint8_t block_size;
    uint8_t twins;
} box_features;

// The features that the blocks of a batch share.
typedef struct shared_features {
    uint8_t page[PAGE_FEATURES];
    uint8_t lead[LEAD_FEATURES];
    uint8_t genre[GENRE_FEATURES];
    // A cache of the blocks' ancestors. A slot's key is its box's index plus one.
    uint32_t keys[BOX_SLOTS];
    box_features boxes[BOX_SLOTS];
} shared_features;

// Features of one kind that wait to be computed together. The compiler resolves all the bookkeeping.
typedef struct pending_features {
    operands left;
    operands right;
    operands places;
    unsigned count;
} pending_features;

// Where a block's next feature goes.
typedef struct feature_row {
    uint8_t *values;
    unsigned feature;
    pending_features ratios;
    pending_features counts;
    pending_features offsets;
} feature_row;

INLINE void put(feature_row *row, unsigned value) {
    row->values[row->feature++] = value < UINT8_MAX ? (uint8_t)value : UINT8_MAX;
}

INLINE void put_bytes(feature_row *row, const void *values, unsigned count) {
    memcpy(row->values + row->feature, values, count);
    row->feature += count;
}

// As `select_ratio` for several at once, but only for whole numbers that are not negative.
INLINE ratio_bytes ratios_of(const ratio_terms *parts, const ratio_terms *wholes) {
    ratio_terms divisors = __builtin_elementwise_max(*wholes, (ratio_terms){0} + 1);
    ratio_terms quotients = UINT8_MAX * __builtin_elementwise_min(*parts, divisors) / divisors;
    ratio_integers ratios = __builtin_convertvector(quotients, ratio_integers) | (*parts >= divisors);
    return __builtin_convertvector(ratios, ratio_bytes);
}

INLINE void put_flag(feature_row *row, bool is_set) {
    put(row, is_set ? UINT8_MAX : 0);
}

// A fraction in eight steps.
INLINE void put_coarse(feature_row *row, float part, float whole) {
    put(row, select_ratio(part, whole) & 0xe0);
}

// As `select_logarithm` for several at once.
INLINE void take_logarithms(operands *values) {
    operands exact = __builtin_elementwise_min(*values, (operands){0} + (UINT32_MAX - 1)) + 1;
    // A zero below the leading bits keeps the conversion from rounding them up.
    operands bits = (operands) __builtin_convertvector(exact & ~(exact >> 8), ratio_terms);
    *values = (bits >> 20) - 8 * 127;
}

// Reserves the next feature. Returns whether the vectors are full.
INLINE bool defer(feature_row *row, pending_features *pending, uint32_t left, uint32_t right) {
    pending->left[pending->count] = left;
    pending->right[pending->count] = right;
    pending->places[pending->count] = row->feature++;
    return ++pending->count == RATIOS;
}

INLINE void fill_in(feature_row *row, pending_features *pending, ratio_bytes results) {
#pragma unroll
    for (unsigned lane = 0; lane < RATIOS; lane++)
        if (lane < pending->count) row->values[pending->places[lane]] = results[lane];
    *pending = (pending_features){0};
}

INLINE void finish_ratios(feature_row *row) {
    ratio_terms parts = __builtin_convertvector(row->ratios.left, ratio_terms);
    ratio_terms wholes = __builtin_convertvector(row->ratios.right, ratio_terms);
    fill_in(row, &row->ratios, ratios_of(&parts, &wholes));
}

INLINE void finish_counts(feature_row *row) {
    take_logarithms(&row->counts.left);
    fill_in(row, &row->counts, __builtin_convertvector(row->counts.left, ratio_bytes));
}

INLINE void finish_offsets(feature_row *row) {
    operands positions = row->offsets.left, origins = row->offsets.right;
    // A comparison gives -1 where it holds, which negates a number in these two steps.
    operands is_before = (operands)(positions < origins);
    operands steps = ((positions - origins) ^ is_before) - is_before;
    take_logarithms(&steps);
    fill_in(row, &row->offsets,
            __builtin_convertvector(128 + (steps / 2 ^ is_before) - is_before, ratio_bytes));
}

INLINE void put_ratio(feature_row *row, uint32_t part, uint32_t whole) {
    if (defer(row, &row->ratios, part, whole)) finish_ratios(row);
}

// On a logarithmic scale.
INLINE void put_count(feature_row *row, uint32_t value) {
    if (defer(row, &row->counts, value, 0)) finish_counts(row);
}

// Above 128 if `position` is after `origin`, on a logarithmic scale.
INLINE void put_offset(feature_row *row, uint32_t position, uint32_t origin) {
    if (defer(row, &row->offsets, position, origin)) finish_offsets(row);
}

// Orders tags roughly from layout to running text, so that one threshold separates related ones.
static unsigned tag_rank(uint8_t element) {
    static const uint8_t ranks[MOCRA_HTML_ELEMENTS_END] = {
        [MOCRA_HTML_BUTTON] = 1, [MOCRA_HTML_FORM] = 2,     [MOCRA_HTML_FIGCAPTION] = 3,
        [MOCRA_HTML_DIV] = 4,    [MOCRA_HTML_SECTION] = 5,  [MOCRA_HTML_ARTICLE] = 6,
        [MOCRA_HTML_UL] = 7,     [MOCRA_HTML_OL] = 8,       [MOCRA_HTML_LI] = 9,
        [MOCRA_HTML_DT] = 10,    [MOCRA_HTML_DD] = 10,      [MOCRA_HTML_DL] = 10,
        [MOCRA_HTML_TD] = 11,    [MOCRA_HTML_TH] = 11,      [MOCRA_HTML_TR] = 11,
        [MOCRA_HTML_TBODY] = 11, [MOCRA_HTML_P] = 12,       [MOCRA_HTML_BLOCKQUOTE] = 13,
        [MOCRA_HTML_PRE] = 14,   [MOCRA_HTML_SUMMARY] = 15, [MOCRA_HTML_H6] = 16,
        [MOCRA_HTML_H5] = 16,    [MOCRA_HTML_H4] = 17,      [MOCRA_HTML_H3] = 18,
        [MOCRA_HTML_H2] = 19,    [MOCRA_HTML_H1] = 20,
    };
    return ranks[element];
}

static unsigned ending_rank(const select_text *text) {
    if (text->ends_in_ellipsis) return 0;
    switch (text->last) {
    case 'a':
        return 2;
    case ':':
        return 3;
    case '?':
        return 4;
    case '!':
        return 5;
    case '"':
    case '.':
        return 6;
    default:
        return 1;
    }
}

INLINE void put_text(feature_row *row, const select_outline *outline, const select_block *block) {
    const select_text *text = &block->text;
    put_count(row, text->size);
    put(row, select_ratio(text->size, 16.0f * text->words));
    put_ratio(row, text->capitalized_words, text->words);
    put_ratio(row, text->digits, text->size);
    put_ratio(row, text->symbols, text->words);
    put(row, text->commas);
    put(row, text->stops);
    put(row, text->currencies);
    put(row, ending_rank(text));
    put_ratio(row, text->title_words, text->words);
    put_ratio(row, text->title_words, outline->title_words);
    put_ratio(row, text->description_pairs, text->words);
    put_ratio(row, text->repeated_words, text->words);
    ratio_bytes topics;
    _Static_assert(sizeof topics == sizeof text->topics, "the topics fill one vector");
    memcpy(&topics, text->topics, sizeof topics);
    ratio_terms counts = 2 * __builtin_convertvector(topics, ratio_terms);
    ratio_terms words = (ratio_terms){0} + (float)(text->words + 1);
    topics = ratios_of(&counts, &words);
    put_bytes(row, &topics, sizeof topics);
    put_ratio(row, block->link_size, text->size);
    put(row, block->links);
    put(row, block->fragment_links);
    put(row, block->host_links);
    put_ratio(row, block->emphasis_size, text->size);
    put(row, block->breaks);
    put(row, block->images_before);
    put(row, tag_rank(outline->boxes[block->container].element));
    put(row, (block->inline_hints & (MOCRA_HINT(BYLINE) | MOCRA_HINT(AUTHOR))) != 0);
    put(row, (block->inline_hints & MOCRA_HINT(CODE)) != 0);
}

__attribute__((noinline)) static void describe_box(const select_layout *layout, uint32_t index,
                                                   box_features *restrict features) {
    const select_totals *totals = &layout->outline->boxes[index].totals;
    const select_totals *page = &layout->outline->boxes[0].totals;
    float size = totals->size, blocks = totals->blocks, words = totals->words + 5;
    const struct {
        float part, whole;
    } ratios[RATIOS] = {
        // The makeup.
        {totals->link_size, size},
        {totals->prose_size, size},
        {totals->prose_size, page->prose_size},
        {totals->images, blocks},
        {totals->controls, blocks},
        {totals->headings, blocks},
        {totals->prices, blocks},
        {totals->dates, blocks},
        // The wording.
        {totals->teasers, blocks},
        {totals->title_words, words},
        {8.0f * totals->first_person_words, words},
        {8.0f * totals->notice_words, words},
        {totals->post_words, blocks},
        {2.0f * totals->review_words, blocks},
        {totals->repeated_words, words},
        {totals->description_pairs, page->description_pairs + 5},
    };
    ratio_terms parts, wholes;
#pragma unroll
    for (unsigned at = 0; at < RATIOS; at++) {
        parts[at] = ratios[at].part;
        wholes[at] = ratios[at].whole;
    }
    ratio_bytes bytes = ratios_of(&parts, &wholes);
    memcpy(features->ratios, &bytes, sizeof bytes);
    features->size = select_logarithm(totals->size);
    features->block_size = select_logarithm(totals->size / totals->blocks);
    features->twins = select_logarithm(layout->boxes[index].twins);
}

// The result is valid until the next call.
INLINE const box_features *features_of(shared_features *shared, const select_layout *layout, uint32_t index) {
    uint32_t slot = index % BOX_SLOTS;
    if (shared->keys[slot] != index + 1) {
        shared->keys[slot] = index + 1;
        describe_box(layout, index, &shared->boxes[slot]);
    }
    return &shared->boxes[slot];
}

INLINE void put_box(feature_row *row, shared_features *shared, const select_layout *layout, uint32_t index,
                    uint32_t block) {
    const select_box *box = &layout->outline->boxes[index];
    const box_features *features = features_of(shared, layout, index);
    put(row, features->size);
    put(row, features->block_size);
    put_bytes(row, features->ratios, MAKEUP_RATIOS);
    put_ratio(row, block - box->first_block, box->totals.blocks - 1);
    put(row, features->twins);
}

INLINE void put_wording(feature_row *row, shared_features *shared, const select_layout *layout,
                        uint32_t index) {
    put_bytes(row, features_of(shared, layout, index)->ratios + MAKEUP_RATIOS, RATIOS - MAKEUP_RATIOS);
}

INLINE void put_ancestors(feature_row *row, shared_features *shared, const select_layout *layout,
                          uint32_t block) {
    const select_box *boxes = layout->outline->boxes;
    uint32_t own = layout->outline->blocks[block].box, box = own;
    const select_box_layout *place = &layout->boxes[own];
    put_count(row, place->twins);
    put(row, place->depth);
#pragma unroll
    for (unsigned level = 0; level < 3; level++) {
        if (level > 0 || boxes[box].totals.blocks == 1) box = boxes[box].outer;
        put_box(row, shared, layout, box, block);
        if (level == 0) put_wording(row, shared, layout, box);
        put(row, tag_rank(boxes[box].element));
        put_ratio(row, layout->boxes[box].near_prose, layout->boxes[layout->core].near_prose);
    }
    put_box(row, shared, layout, place->item, block);
    put_box(row, shared, layout, place->regions[0], block);
    put_box(row, shared, layout, place->regions[1], block);
    put_wording(row, shared, layout, place->item);
    put_wording(row, shared, layout, place->regions[0]);
    put_wording(row, shared, layout, place->regions[1]);
    const select_totals *page = &boxes[0].totals;
    put_ratio(row, boxes[place->with_headline].totals.size, page->size);
    put_ratio(row, boxes[place->with_headline].totals.prose_size, page->prose_size);
    put(row, place->depth - layout->boxes[place->with_headline].depth);
    put_ratio(row, boxes[layout->core].totals.size, boxes[place->with_core].totals.size);
    put(row, layout->boxes[layout->core].depth - layout->boxes[place->with_core].depth);
    put(row, place->depth - layout->boxes[place->with_core].depth);
    put(row, place->depth - layout->boxes[place->regions[2]].depth);
}

static const select_block_layout *headline_or_start(const select_layout *layout) {
    return &layout->blocks[layout->headline == MOCRA_SELECT_NONE ? 0 : layout->headline];
}

INLINE void put_sequence(feature_row *row, const select_layout *layout, uint32_t index) {
    const select_outline *outline = layout->outline;
    const select_block_layout *blocks = layout->blocks, *own = &blocks[index];
    const select_block_layout *end = &blocks[outline->block_count];
    static const select_block absent;
#pragma unroll
    for (int step = -2; step <= 2; step++) {
        if (step == 0) continue;
        uint32_t at = index + (uint32_t)step;
        const select_block *other = at < outline->block_count ? &outline->blocks[at] : &absent;
        put_count(row, other->text.size);
        put_ratio(row, other->link_size, other->text.size);
        if (step * step == 1) put(row, tag_rank(outline->boxes[other->container].element));
    }
    put_ratio(row, own->size_before, end->size_before);
    put_ratio(row, own->prose_before, end->prose_before);
    put_count(row, end->size_before - own[1].size_before);
    const select_block_layout *headline = headline_or_start(layout);
    put_offset(row, own->size_before, headline->size_before);
    put_offset(row, own->prose_before, headline->prose_before);
    put_offset(row, own->size_before, blocks[outline->boxes[layout->core].first_block].size_before);
    const select_block_layout *alike = &blocks[own->first_alike];
    put_count(row, alike->alike_count);
    put_count(row, alike->alike_size / alike->alike_count);
    put_ratio(row, alike->alike_size, end->size_before);
    put_ratio(row, alike->alike_link_size, alike->alike_size);
    put_ratio(row, alike->alike_size, layout->alike_free_max);
    put_ratio(row, alike->alike_prose_size, layout->alike_prose_max);
    put_ratio(row, alike->alike_copies, alike->alike_count);
    put(row, select_ratio(40.0f * alike->alike_first_person_words, alike->alike_size + 50));
    put_offset(row, alike->prose_before, headline->prose_before);
    put_count(row, index - own->first_alike);
    put(row, blocks[own->first_copy].copy_count);
    put_count(row, index - own->first_copy);
    const select_block *heading =
        own->heading == MOCRA_SELECT_NONE ? &absent : &outline->blocks[own->heading];
    const uint8_t *topics = heading->text.topics;
    put_count(row, index - own->heading);
    put(row, tag_rank(outline->boxes[heading->container].element));
    put_count(row, heading->text.size);
    put_ratio(row, heading->link_size, heading->text.size);
    put_ratio(row, heading->text.title_words, heading->text.words);
    put_ratio(row, topics[TOPIC_RELATED], heading->text.words);
    put_ratio(row, topics[TOPIC_COMMENT], heading->text.words);
    put_ratio(row, topics[TOPIC_REVIEW], heading->text.words);
    put_ratio(row, topics[TOPIC_DETAILS], heading->text.words);
    put_ratio(row,
              topics[TOPIC_SUBSCRIBE] + topics[TOPIC_SHARE] + topics[TOPIC_LEGAL] + topics[TOPIC_CREDIT] +
                  topics[TOPIC_ACCOUNT],
              heading->text.words);
}

// The text on either side of the block, and what lies between it and the headline.
INLINE void put_surroundings(feature_row *row, const select_layout *layout, uint32_t index) {
    enum { REACH = 8 };
    const select_outline *outline = layout->outline;
    const select_block_layout *blocks = layout->blocks, *own = &blocks[index], *next = own + 1;
    const select_block_layout *from = index < REACH ? blocks : own - REACH;
    const select_block_layout *to =
        index + REACH < outline->block_count ? next + REACH : &blocks[outline->block_count];
    put_count(row, own->prose_before - from->prose_before);
    put_count(row, to->prose_before - next->prose_before);
    put_ratio(row, own->links_before - from->links_before, own->size_before - from->size_before);
    put_ratio(row, to->links_before - next->links_before, to->size_before - next->size_before);
    const select_block_layout *headline = headline_or_start(layout), *start = headline < own ? headline : own;
    put_count(row, own->links_before - start->links_before);
    put_ratio(row, own->prose_before - start->prose_before, own->size_before - start->size_before + 50);
    const select_box *boxes = outline->boxes, *core = &boxes[layout->core];
    const select_box_layout *place = &layout->boxes[outline->blocks[index].box];
    const select_box *list = &boxes[boxes[place->item].outer];
    put_offset(row, blocks[boxes[place->regions[1]].first_block].prose_before, headline->prose_before);
    put_ratio(row, place->item != 0 ? list->totals.size : 0, layout->free_size);
    put_offset(row, blocks[list->first_block].size_before, headline->size_before);
    put_offset(row, own->size_before, blocks[core->first_block + core->totals.blocks].size_before);
}

// A review has a heading of its own, so only a title further up says that it is one.
INLINE void put_subjects(feature_row *row, const select_layout *layout, uint32_t index) {
    const select_block_layout *blocks = layout->blocks, *own = &blocks[index];
    bool is_under_headline = own->section == layout->headline,
         is_appendix = own->appendix != MOCRA_SELECT_NONE;
    unsigned of_box = layout->boxes[layout->outline->blocks[index].box].subjects;
    unsigned of_section =
        is_under_headline || own->section == MOCRA_SELECT_NONE ? 0 : blocks[own->section].subjects;
    unsigned of_appendix = is_appendix ? blocks[own->appendix].subjects : 0;
    for (unsigned subject = 0; subject < SUBJECT_COUNT; subject++) {
        put_flag(row, of_box >> subject & 1);
        put_flag(row, of_section >> subject & 1);
    }
    for (unsigned subject = 0; subject < SELECT_APPENDIX_SUBJECTS; subject++)
        put_flag(row, of_appendix >> subject & 1);
    put_flag(row, is_under_headline);
    put(row, is_appendix ? UINT8_MAX - select_ratio(select_logarithm(index - own->appendix), 128) : 0);
}

// Coarse steps keep the model from recognizing single pages.
static void put_page(feature_row *row, const select_layout *layout) {
    static const select_hint hints[] = {HINT_MAIN,   HINT_ARTICLE, HINT_COMMENT, HINT_REPLY,
                                        HINT_THREAD, HINT_PRODUCT, HINT_STORY,   HINT_AUTHOR};
    const select_totals *page = &layout->outline->boxes[0].totals;
    for (size_t index = 0; index < sizeof hints / sizeof *hints; index++)
        put(row, (select_ratio(layout->hint_sizes[hints[index]], page->size) + 28) / 32);
    for (unsigned kind = 0; kind < PAGE_KIND_COUNT; kind++) put(row, layout->outline->kinds[kind]);
    put(row, layout->headline != MOCRA_SELECT_NONE);
    put(row, select_logarithm(page->prose_size) / 8);
    put(row, select_logarithm(page->prices) / 8);
    put(row, select_logarithm(page->dates) / 8);
    put(row, select_ratio(page->prose_size, page->size) / 32);
    put(row, select_ratio(layout->boxes[layout->core].near_prose, page->prose_size) / 32);
    put_flag(row, layout->has_price);
    put_flag(row, layout->has_shop_word);
    put_flag(row, layout->boxes[layout->core].with_headline == layout->core);
    put_coarse(row, layout->offers_size, layout->free_size);
    put_coarse(row, layout->cards_size, layout->free_size);
    put_coarse(row, page->prose_size, layout->free_size);
    put_coarse(row, select_logarithm(page->review_words), 63);
    put_coarse(row, 30.0f * page->first_person_words, page->words);
    put_coarse(row, layout->alike_prose_max, page->prose_size);
}

// The block's place relative to the prose that most likely is the page's own.
INLINE void put_lead(feature_row *row, const select_layout *layout, uint32_t index) {
    const select_box *boxes = layout->outline->boxes, *lead = &boxes[layout->lead];
    const select_box_layout *place = &layout->boxes[layout->outline->blocks[index].box];
    const select_block_layout *blocks = layout->blocks, *own = &blocks[index];
    const select_totals *common = &boxes[place->with_lead].totals;
    put_flag(row, select_box_has(lead, index));
    put_ratio(row, lead->totals.size, common->size);
    put_ratio(row, lead->totals.prose_size, common->prose_size);
    put(row, 16 * (layout->boxes[layout->lead].depth - layout->boxes[place->with_lead].depth));
    put(row, 16 * (place->depth - layout->boxes[place->with_lead].depth));
    put_offset(row, own->size_before, blocks[lead->first_block + lead->totals.blocks].size_before);
}

static void put_lead_size(feature_row *row, const select_layout *layout) {
    put_coarse(row, layout->boxes[layout->lead].near_prose, layout->open_prose_size);
    put_coarse(row, select_logarithm(layout->boxes[layout->lead].near_prose), 128);
    put_coarse(row, select_logarithm(layout->open_prose_size), 128);
}

// A rating or an avatar beside a text marks it as a review or a post, even if its own box has no name.
INLINE void put_companions(feature_row *row, const select_layout *layout, const select_block *block) {
    static const uint64_t hints[] = {MOCRA_HINT(AUTHOR),
                                     MOCRA_HINT(BYLINE),
                                     MOCRA_HINT(REVIEW),
                                     MOCRA_HINT(PRICE),
                                     MOCRA_HINT(TITLE),
                                     MOCRA_HINT(ACTION),
                                     MOCRA_HINT(INVISIBLE),
                                     MOCRA_HINT(REPLY) | MOCRA_HINT(COMMENT),
                                     MOCRA_HINT(FORM) | MOCRA_HINT(SUBSCRIBE),
                                     MOCRA_HINT(LINK)};
    const select_box *boxes = layout->outline->boxes;
    uint32_t item = layout->boxes[block->box].item, outer = boxes[block->box].outer;
    uint64_t in_item = item != 0 && boxes[item].totals.blocks <= 30 ? boxes[item].inner_hints : 0;
    uint64_t in_outer = boxes[outer].totals.blocks <= 10 ? boxes[outer].inner_hints : 0;
    for (size_t index = 0; index < sizeof hints / sizeof *hints; index++) {
        put_flag(row, in_item & hints[index]);
        put_flag(row, in_outer & hints[index]);
    }
    put_flag(row, block->inline_hints & MOCRA_HINT(INVISIBLE));
    put_flag(row, block->inline_hints & MOCRA_HINT(PRICE));
    put_flag(row, block->inline_hints & MOCRA_HINT(TITLE));
}

// A card is content on a listing and a teaser beside an article, so the type of page matters.
static void put_genre(feature_row *row, const select_layout *layout) {
    const select_outline *outline = layout->outline;
    const select_address *address = &outline->address;
    for (unsigned genre = 0; genre < GENRE_COUNT; genre++) {
        put_flag(row, address->genres >> genre & 1);
        put_flag(row, outline->body_genres >> genre & 1);
    }
    put_flag(row, address->is_known && address->segments == 0);
    put_flag(row, address->is_known && address->slug_words < 4);
    put_flag(row, address->slug_words > 5);
    uint32_t words = layout->headline == MOCRA_SELECT_NONE ? 0 : outline->blocks[layout->headline].text.words;
    put_coarse(row, words, 12);
    put_flag(row, layout->has_date);
    put_flag(row, layout->has_filter);
    put_flag(row, layout->hint_sizes[HINT_PAGER] > 0);
}

INLINE void describe_block(shared_features *restrict shared, const select_layout *layout, uint32_t index,
                           uint8_t *restrict values) {
    feature_row row = {.values = values};
    const select_block *block = &layout->outline->blocks[index];
    put_bytes(&row, select_strengths(layout, block->box), HINT_COUNT);
    put_text(&row, layout->outline, block);
    put_ancestors(&row, shared, layout, index);
    put_sequence(&row, layout, index);
    put_surroundings(&row, layout, index);
    put_subjects(&row, layout, index);
    put_bytes(&row, shared->page, PAGE_FEATURES);
    put_lead(&row, layout, index);
    put_bytes(&row, shared->lead, LEAD_FEATURES);
    put_companions(&row, layout, block);
    put_bytes(&row, shared->genre, GENRE_FEATURES);
    assert(row.feature == SELECT_FEATURES);
    memset(values + SELECT_FEATURES, 0, SELECT_ROW_BYTES - SELECT_FEATURES);
    finish_ratios(&row);
    finish_counts(&row);
    finish_offsets(&row);
}

INLINE void describe(const select_layout *layout, const uint32_t *blocks, unsigned count,
                     select_batch *batch) {
    shared_features shared;
    memset(shared.keys, 0, sizeof shared.keys);
    feature_row page = {.values = shared.page}, lead = {.values = shared.lead};
    feature_row genre = {.values = shared.genre};
    put_page(&page, layout);
    put_lead_size(&lead, layout);
    put_genre(&genre, layout);
    assert(page.feature == PAGE_FEATURES && lead.feature == LEAD_FEATURES && genre.feature == GENRE_FEATURES);
    for (unsigned lane = 0; lane < count; lane++)
        describe_block(&shared, layout, blocks[lane], batch->rows[lane]);
}

#if defined(__x86_64__)
SELECT_WITH_AVX2 static void describe_with_avx2(const select_layout *layout, const uint32_t *blocks,
                                                unsigned count, select_batch *batch) {
    describe(layout, blocks, count, batch);
}
#endif

void mocra_select_describe(const select_layout *layout, const uint32_t *blocks, unsigned count,
                           select_batch *batch) {
#if defined(__x86_64__)
    if (select_best_instructions() == SELECT_AVX2) return describe_with_avx2(layout, blocks, count, batch);
#endif
    describe(layout, blocks, count, batch);
}
