// Makes the first choice of blocks: the likely ones, or on a plain page all outside the site's frame.
#include <errno.h>
#include <stdlib.h>

#include "select_choice.h"

// Sizes, in letters.
enum { SMALL_PAGE_MAX = 500, NOTICE_MAX = 300, INDEX_PROSE_MAX = 100 };

// A `nav` with more pictures lists products or stories.
enum { MENU_IMAGES_MAX = 3 };

enum { SITE_FOOTER_LINKS_MIN = 8 };

// Blocks with the same markup tend to have the same role, so each is drawn towards the mean of its kind.
static int blend_alike(select_choice *choice) {
    const select_outline *outline = choice->outline;
    const select_block_layout *blocks = choice->layout->blocks;
    float *probabilities = choice->probabilities;
    float *masses = calloc(outline->block_count, sizeof *masses);
    if (masses == NULL) return -ENOMEM;
    for (uint32_t block = 0; block < outline->block_count; block++)
        masses[blocks[block].first_alike] += probabilities[block] * (float)outline->blocks[block].text.size;
    for (uint32_t block = 0; block < outline->block_count; block++) {
        uint32_t first = blocks[block].first_alike;
        probabilities[block] += (masses[first] / (float)blocks[first].alike_size - probabilities[block]) / 3;
    }
    free(masses);
    return 0;
}

// A block raises the expected F1 if its probability exceeds half of the best expected F1. The threshold used
// is higher, because later rules add the rest of a body. It is lower for a few words, such as a name or a
// price, whose absence would break up the text around them.
static void choose_likely(select_choice *choice) {
    const select_outline *outline = choice->outline;
    float sizes[UINT8_MAX + 1] = {0}, masses[UINT8_MAX + 1] = {0}, page_mass = 0;
    for (uint32_t block = 0; block < outline->block_count; block++) {
        float size = (float)outline->blocks[block].text.size, probability = choice->probabilities[block];
        sizes[select_ratio(probability, 1)] += size;
        masses[select_ratio(probability, 1)] += size * probability;
        page_mass += size * probability;
    }
    float size = 0, mass = 0, half_best = 0.1f;
    for (unsigned bin = UINT8_MAX; bin > 0; bin--) {
        size += sizes[bin];
        mass += masses[bin];
        if (mass > half_best * (size + page_mass)) half_best = mass / (size + page_mass);
    }
    for (uint32_t block = 0; block < outline->block_count; block++) {
        float allowance = 1.2f / (float)(outline->blocks[block].text.words + 6);
        float threshold = 1.3f * half_best - (allowance < half_best ? allowance : half_best);
        choice->chosen[block] = choice->probabilities[block] > threshold;
    }
}

static bool is_frame(const select_choice *choice, uint32_t index, bool is_in_main) {
    const select_box *box = &choice->outline->boxes[index];
    const select_totals *totals = &box->totals;
    uint64_t tags = box->hints & MOCRA_FRAME_TAGS, names = box->hints & MOCRA_FRAME_NAMES;
    uint64_t headers = box->hints & (MOCRA_HINT(HEADER) | MOCRA_HINT(TOP));
    if ((tags | names | headers) == 0) return false;
    // Documentation marks notes and footnotes as asides.
    if (is_in_main && (box->hints & MOCRA_HINT(TECHNICAL)) != 0) tags &= ~MOCRA_HINT(ASIDE);
    const uint8_t *strengths = select_strengths(choice->layout, index);
    if (choice->states[index].is_disclosure || choice->states[index].is_checklist_label)
        tags &= ~MOCRA_HINT(CONTROL);
    if (strengths[HINT_QUOTE] != 0) tags &= ~MOCRA_HINT(FOOTER);
    // Inside the main landmark or an article, a class name alone does not make authored text boilerplate.
    bool is_inside = is_in_main || strengths[HINT_ARTICLE] != 0;
    if (is_inside && mocra_select_is_authored(choice, index)) names = 0;
    // A card or a post has a header of its own.
    const select_box_layout *places = choice->layout->boxes;
    bool is_in_card = places[places[box->parent].item].twins >= SELECT_CARDS_MIN &&
                      box->first_block > choice->layout->headline;
    bool is_subheading = box->element != MOCRA_HTML_H1 && select_is_heading(box->element);
    if (!is_in_main && !is_in_card && !is_subheading) names |= headers;
    // A class name on a box with the headline or most of the prose describes the layout.
    bool is_wrapper = (select_box_has(box, choice->layout->headline) && totals->link_size < totals->size) ||
                      totals->prose_size > choice->outline->boxes[0].totals.prose_size / 2 + 200;
    return tags != 0 || (names != 0 && !is_wrapper);
}

// Whether a box stands directly in the page, and is not a section of plain text.
static bool borders_page(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    return choice->outline->boxes[box->outer].totals.blocks == choice->outline->block_count &&
           !choice->states[index].is_in_main &&
           (box->totals.links > 0 || box->totals.headings == 0 || box->hints & MOCRA_FRAME_TAGS);
}

// In HTML, an aside or a footer belongs to the article or section around it.
static bool is_remark(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_box_state *state = &choice->states[index], *parent = &choice->states[box->parent];
    if (!parent->is_in_section || parent->is_frame || state->statement_size == 0) return false;
    // Some sites have their own footer in the main landmark or in a section that wraps the page.
    if (box->element == MOCRA_HTML_FOOTER)
        return select_strengths(choice->layout, index)[HINT_ARTICLE] != 0 ||
               box->totals.links < SITE_FOOTER_LINKS_MIN || box->totals.link_size < state->statement_size;
    return box->hints & MOCRA_HINT(ASIDE) && !(box->hints & MOCRA_HINT(SIGNATURE)) &&
           state->statement_size > box->totals.size / 2 &&
           box->totals.images + state->fields + box->totals.teasers == 0;
}

static void find_frame(select_choice *choice) {
    for (uint32_t index = 1; index < choice->outline->box_count; index++) {
        const select_box *box = &choice->outline->boxes[index];
        select_box_state *state = &choice->states[index], *parent = &choice->states[box->parent];
        bool is_main = (box->hints & MOCRA_HINT(MAIN)) != 0;
        state->is_in_main = is_main || parent->is_in_main;
        state->is_in_section = parent->is_in_section || is_main || box->hints & MOCRA_HINT(ARTICLE) ||
                               box->element == MOCRA_HTML_SECTION;
        state->is_remark = is_remark(choice, index);
        state->is_in_remark = state->is_remark || parent->is_in_remark;
        state->is_frame = !is_main && !state->is_remark &&
                          (parent->is_frame || is_frame(choice, index, parent->is_in_main));
        if (state->is_frame)
            state->is_page_frame = parent->is_frame ? parent->is_page_frame : borders_page(choice, index);
    }
}

// The model can mistake a menu for the content if it is many times as long.
static void drop_menus(select_choice *choice) {
    const select_outline *outline = choice->outline;
    for (uint32_t index = 1, end = 0; index < outline->box_count; index++) {
        const select_box *box = &outline->boxes[index];
        if ((box->hints & MOCRA_HINT(NAV)) == 0 || box->totals.blocks == 0 || box->first_block < end)
            continue;
        if (box->totals.link_size <= box->totals.size / 2 || box->totals.prose_size > NOTICE_MAX ||
            box->totals.images > MENU_IMAGES_MAX)
            continue;
        end = box->first_block + box->totals.blocks;
        for (uint32_t block = box->first_block; block < end; block++) choice->chosen[block] = false;
    }
}

// "Loading", or a request to enable JavaScript.
static bool is_placeholder(const select_choice *choice, const select_block *block) {
    const select_text *text = &block->text;
    if (select_strengths(choice->layout, block->box)[HINT_NOSCRIPT] != 0)
        return text->size < NOTICE_MAX && choice->outline->boxes[0].totals.prose_size < 2 * NOTICE_MAX;
    unsigned needed = text->words == 1 || text->ends_in_ellipsis ? 1 : 2;
    return text->topics[TOPIC_SCRIPTING] >= needed && text->words < 25 && choice->outline->block_count <= 3;
}

static bool is_candidate(const select_choice *choice, const select_block *block, bool has_main) {
    const select_box_state *state = &choice->states[block->box];
    return !state->is_frame && state->is_in_main == has_main && !is_placeholder(choice, block) &&
           !state->is_concealed;
}

static bool is_in_offer(const select_choice *choice, const select_block *block) {
    uint32_t item = choice->layout->boxes[block->box].item;
    return choice->layout->boxes[item].twins >= SELECT_CARDS_MIN &&
           choice->outline->boxes[item].totals.prices > 0;
}

// A heading, or the text of a control. Neither is content by itself.
static bool is_label(const select_choice *choice, uint32_t index) {
    const select_block *block = &choice->outline->blocks[index];
    if (index == choice->layout->headline) return select_is_title(choice, index) || !select_is_prose(block);
    return (select_is_title(choice, index) && block->link_size == 0) ||
           (select_strengths(choice->layout, block->box)[HINT_CONTROL] != 0 && !select_is_statement(block));
}

// The model is reliable only on larger pages with prose. On a small page, on an index of links, or if the
// model finds only headings outside the site's frame, choose everything outside the frame.
static void choose_on_plain_page(select_choice *choice) {
    const select_outline *outline = choice->outline;
    bool has_main = false;
    for (uint32_t index = 0; index < outline->block_count; index++)
        has_main |= choice->states[outline->blocks[index].box].is_in_main;
    uint32_t size = 0, link_size = 0, chosen_blocks = 0, prose_inside = 0, prose_outside = 0;
    for (uint32_t index = 0; index < outline->block_count; index++) {
        const select_block *block = &outline->blocks[index];
        uint32_t prose = choice->chosen[index] && select_is_prose(block) ? block->text.size : 0;
        if (!is_candidate(choice, block, has_main)) {
            // A shop's products count as its prose.
            prose_outside += choice->chosen[index] && is_in_offer(choice, block) ? block->text.size : prose;
            continue;
        }
        size += block->text.size;
        link_size += block->link_size;
        chosen_blocks += choice->chosen[index] && !is_label(choice, index);
        prose_inside += prose;
    }
    bool is_index = link_size > size - size / 5 && prose_inside < INDEX_PROSE_MAX;
    bool is_plain = outline->boxes[0].totals.size <= SMALL_PAGE_MAX || is_index || chosen_blocks == 0;
    // A `nav` that is never closed can enclose the content.
    if (!is_plain || prose_outside > NOTICE_MAX) return;
    for (uint32_t index = 0; index < outline->block_count; index++)
        choice->chosen[index] = is_candidate(choice, &outline->blocks[index], has_main);
}

// A listing may be marked up as a menu. If the main landmark would give only headings, it is kept whole.
static void fall_back_to_main(select_choice *choice) {
    const select_outline *outline = choice->outline;
    bool has_heading = false;
    for (uint32_t index = 0; index < outline->block_count; index++) {
        if (choice->chosen[index] && !is_label(choice, index)) return;
        has_heading |= choice->chosen[index];
    }
    for (uint32_t index = 0; has_heading && index < outline->block_count; index++) {
        const select_block *block = &outline->blocks[index];
        const select_box_state *state = &choice->states[block->box];
        const uint8_t *strengths = select_strengths(choice->layout, block->box);
        choice->chosen[index] |= state->is_in_main && !state->is_concealed &&
                                 !is_placeholder(choice, block) &&
                                 strengths[HINT_CONTROL] + strengths[HINT_DIALOG] == 0;
    }
}

int mocra_select_choose(const select_layout *layout, float *probabilities, bool is_precise, uint8_t *keep) {
    const select_outline *outline = layout->outline;
    select_choice choice = {
        .layout = layout,
        .outline = outline,
        .is_precise = is_precise,
        .probabilities = probabilities,
        .chosen = calloc(outline->block_count, sizeof *choice.chosen),
        .states = calloc(outline->box_count, sizeof *choice.states),
        .chosen_before = calloc((size_t)outline->block_count + 1, sizeof *choice.chosen_before),
    };
    bool is_allocated = choice.chosen != NULL && choice.states != NULL && choice.chosen_before != NULL;
    int result = is_allocated ? blend_alike(&choice) : -ENOMEM;
    if (result == 0) {
        choose_likely(&choice);
        mocra_select_measure(&choice);
        mocra_select_find_disclosures(&choice);
        find_frame(&choice);
        drop_menus(&choice);
        mocra_select_find_comments(&choice);
        mocra_select_find_teasers(&choice);
        mocra_select_drop_under_article(&choice);
        choose_on_plain_page(&choice);
        mocra_select_find_posts(&choice);
        mocra_select_keep_region(&choice);
        mocra_select_keep_messages(&choice);
        mocra_select_keep_discussion(&choice);
        mocra_select_keep_notes(&choice);
        mocra_select_complete_product(&choice);
        result = mocra_select_keep_declared(&choice);
    }
    if (result == 0) {
        mocra_select_complete(&choice);
        if (!is_precise) fall_back_to_main(&choice);
        mocra_select_drop_under_article(&choice);
        result = mocra_select_drop_unseen(&choice);
    }
    if (result == 0) result = mocra_select_add_footnotes(&choice, keep);
    if (result == 0) result = mocra_select_mark(&choice, keep);
    if (result == 0) result = mocra_select_count_left_out(&choice);
    free(choice.chosen);
    free(choice.states);
    free(choice.chosen_before);
    return result;
}
