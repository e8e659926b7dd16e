// Measures the text that a selection left out although it may be content.
#include <errno.h>
#include <stdlib.h>

#include "select_choice.h"

// A loss is reported if it has about two sentences, or at least a few lines and a tenth of the kept size.
enum { LARGE_LOSS_MIN = 300, SMALL_LOSS_MIN = 60, CONTENT_RATIO_MAX = 10 };

// More dated text than this is a list of entries, and no byline.
enum { BYLINE_SIZE_MAX = 200 };

// The more that speaks against a block, the higher the model must rate it for it to count.
static const float MARGIN_PROBABILITY_MIN = 0.1f, BOILERPLATE_PROBABILITY_MIN = 0.3f;

// Links and teasers may be the entries of a listing. They count only if they have a quarter of the kept size.
enum { ENTRIES_RATIO_MAX = 4 };
static const float ENTRY_PROBABILITY_MIN = 0.2f;

typedef struct tally {
    // In the first block with some markup: the size of the chosen blocks that have it.
    uint32_t kept_size;
    // In the first block with some text: whether any copy is chosen, or has been counted.
    bool is_known;
} tally;

// Whether the markup declares the block to be outside the page's own content.
static bool is_declared_apart(const select_choice *choice, const select_block *block) {
    const uint8_t *strengths = select_strengths(choice->layout, block->box);
    // A `nav` that is never closed can enclose the content.
    if (strengths[HINT_NAV] != 0 && !select_is_prose(block)) return true;
    const select_box_state *state = &choice->states[block->box];
    // The footer of an article or a section is not the site's.
    bool is_in_footer = strengths[HINT_FOOTER] != 0 || (state->is_frame && strengths[HINT_BOTTOM] != 0);
    if (is_in_footer && !state->is_in_remark && strengths[HINT_ARTICLE] == 0) return true;
    return state->is_concealed ||
           strengths[HINT_DIALOG] + strengths[HINT_CONSENT] + strengths[HINT_CONTROL] != 0;
}

static bool is_comment(const select_choice *choice, uint32_t box) {
    const select_box_state *state = &choice->states[box];
    return state->is_in_comments || state->is_under_article ||
           (state->names & MOCRA_HINT(COMMENT) && choice->layout->boxes[box].item != 0);
}

// A teaser, the surroundings of a post, a legal notice, or a part that is named as a biography or the like.
static bool resembles_boilerplate(const select_choice *choice, const select_block *block) {
    static const uint64_t names = MOCRA_HINT(RELATED) | MOCRA_HINT(AUTHOR) | MOCRA_HINT(SUBSCRIBE) |
                                  MOCRA_HINT(REVIEW) | MOCRA_HINT(COMMENT) | MOCRA_HINT(POPUP);
    const select_box_state *state = &choice->states[block->box];
    const select_box_layout *places = choice->layout->boxes;
    bool is_in_series = state->post != 0 || places[places[block->box].item].twins > 2;
    return (state->is_insert && is_in_series) || state->names & names || block->text.topics[TOPIC_LEGAL] > 0;
}

static bool is_lost_data(const select_choice *choice, const select_block *block) {
    const select_box_state *state = &choice->states[block->box];
    if (is_comment(choice, block->box) || state->is_concealed) return false;
    if (choice->outline->boxes[block->container].element == MOCRA_HTML_PRE) return true;
    return state->is_data && !state->is_frame && !select_is_linked(block) &&
           !is_declared_apart(choice, block);
}

static bool may_be_content(const select_choice *choice, const tally *tallies, uint32_t index) {
    const select_block *block = &choice->outline->blocks[index];
    const select_box_state *state = &choice->states[block->box];
    if (is_comment(choice, block->box) || is_declared_apart(choice, block)) return false;
    float probability = choice->probabilities[index];
    // An entry or a post is missing if much text with the same markup is kept.
    uint32_t kind = choice->layout->blocks[index].first_alike;
    uint32_t kept_size = choice->chosen_before[choice->outline->block_count];
    if (tallies[kind].kept_size > kept_size / CONTENT_RATIO_MAX && !state->is_page_frame) return true;
    if (select_is_linked(block) && block->document_size == 0) return false;
    if (resembles_boilerplate(choice, block)) return probability >= BOILERPLATE_PROBABILITY_MIN;
    bool is_apart = state->is_frame || select_is_insert(choice, index);
    bool is_margin = index < choice->region_start || (index >= choice->region_end && is_apart);
    // The model may have mistaken the body if other prose of one kind is longer than all that it kept.
    bool is_rival = choice->layout->blocks[kind].alike_prose_size > kept_size;
    return !is_margin || is_rival || probability >= MARGIN_PROBABILITY_MIN;
}

static bool may_be_entry(const select_choice *choice, uint32_t index) {
    const select_block *block = &choice->outline->blocks[index];
    const select_box_state *state = &choice->states[block->box];
    if (!state->is_in_main || state->is_frame || choice->layout->blocks[index].first_copy != index)
        return false;
    return choice->probabilities[index] >= ENTRY_PROBABILITY_MIN && !is_comment(choice, block->box) &&
           !is_declared_apart(choice, block);
}

// A part of the line that says who wrote or changed the page, and when. The line may have several blocks.
static bool is_in_byline(const select_choice *choice, uint32_t index) {
    const select_block *block = &choice->outline->blocks[index];
    const select_box *box = &choice->outline->boxes[block->box];
    const select_text *text = &block->text;
    if (text->size > BYLINE_SIZE_MAX || (select_is_sentence(block) && text->last == '.' && text->digits < 4))
        return false;
    bool is_dated = text->digits >= 8 || (text->digits > 0 && text->topics[TOPIC_DATE] > 0);
    if ((is_dated && text->topics[TOPIC_CREDIT] > 0) || choice->states[block->box].names & MOCRA_HINT(BYLINE))
        return true;
    for (; box->totals.size <= BYLINE_SIZE_MAX && box->node != 0; box = &choice->outline->boxes[box->outer])
        if (box->totals.dates > 0 &&
            (box->hints | box->inner_hints) & (MOCRA_HINT(BYLINE) | MOCRA_HINT(AUTHOR)))
            return true;
    return false;
}

int mocra_select_reported_size(uint64_t size, uint64_t kept, bool has_data) {
    bool is_much = size >= LARGE_LOSS_MIN || (size >= SMALL_LOSS_MIN && kept <= CONTENT_RATIO_MAX * size);
    if (!is_much && !has_data) return 0;
    return size < INT32_MAX ? (int)size : INT32_MAX;
}

int mocra_select_count_left_out(const select_choice *choice) {
    const select_outline *outline = choice->outline;
    const select_block_layout *places = choice->layout->blocks;
    tally *tallies = calloc(outline->block_count, sizeof *tallies);
    if (tallies == NULL) return -ENOMEM;
    for (uint32_t index = 0; index < outline->block_count; index++) {
        if (choice->states[outline->blocks[index].box].is_unseen)
            tallies[places[index].first_copy].is_known = true;
        if (!choice->chosen[index]) continue;
        tallies[places[index].first_copy].is_known = true;
        tallies[places[index].first_alike].kept_size += outline->blocks[index].text.size;
    }
    uint64_t left_out = 0;
    uint64_t entries_size = 0;
    uint64_t byline_size = 0;
    bool has_data = false;
    for (uint32_t index = 0; index < outline->block_count; index++) {
        if (tallies[places[index].first_copy].is_known) continue;
        bool is_data = is_lost_data(choice, &outline->blocks[index]);
        if (!is_data && !may_be_content(choice, tallies, index)) {
            if (may_be_entry(choice, index)) entries_size += outline->blocks[index].text.size;
            continue;
        }
        tallies[places[index].first_copy].is_known = true;
        has_data |= is_data;
        left_out += outline->blocks[index].text.size;
        if (!is_data && is_in_byline(choice, index)) byline_size += outline->blocks[index].text.size;
    }
    if (byline_size <= BYLINE_SIZE_MAX) left_out -= byline_size;
    free(tallies);
    uint32_t kept_size = choice->chosen_before[outline->block_count];
    if (entries_size >= LARGE_LOSS_MIN && kept_size <= ENTRIES_RATIO_MAX * entries_size)
        left_out += entries_size;
    return mocra_select_reported_size(left_out, kept_size, has_data);
}
