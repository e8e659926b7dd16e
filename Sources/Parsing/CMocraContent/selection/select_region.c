// Finds the region that spans a page's content, and keeps all of it but the inserts. The model's choice shows
// where the body is. The region reaches from the first to the last block that is plainly content, so the
// model decides only about what lies beyond those.
#include "select_choice.h"

// The share of the chosen text that the body has at least.
enum { BODY_PERCENT_MIN = 80 };

static bool has_headline(const select_choice *choice, uint32_t box) {
    return select_box_has(&choice->outline->boxes[box], choice->layout->headline);
}

// Whether the markup says that the content ends with this box.
static bool is_boundary(const select_choice *choice, uint32_t box) {
    uint64_t hints = choice->outline->boxes[box].hints;
    return box == 0 || hints & MOCRA_HINT(MAIN) || (hints & MOCRA_HINT(ARTICLE) && has_headline(choice, box));
}

// The smallest box of several blocks that has the bulk of the chosen text.
static uint32_t find_bulk(const select_choice *choice) {
    const select_outline *outline = choice->outline;
    uint64_t size_min = (uint64_t)choice->chosen_before[outline->block_count] * BODY_PERCENT_MIN / 100;
    uint32_t bulk = 0;
    for (uint32_t index = 1; index < outline->box_count; index++) {
        const select_box *box = &outline->boxes[index];
        if (box->totals.blocks > 1 && select_chosen_size(choice, box) > size_min) bulk = index;
    }
    return bulk;
}

// The bulk may be one section of several, so the body is the box that it shares with the headline.
static uint32_t find_body(const select_choice *choice, uint32_t bulk, uint32_t boundary) {
    const select_outline *outline = choice->outline;
    uint32_t headline = choice->layout->headline, body = bulk;
    if (has_headline(choice, boundary) && !choice->states[outline->blocks[headline].box].is_frame) {
        while (!has_headline(choice, body)) body = outline->boxes[body].parent;
        return body;
    }
    while (body > boundary && select_is_title(choice, outline->boxes[body].first_block))
        body = outline->boxes[body].parent;
    // An article begins with its own title, even if the headline is a copy in the breadcrumbs.
    for (uint32_t box = body; box > boundary; box = outline->boxes[box].parent)
        if (outline->boxes[box].hints & MOCRA_HINT(ARTICLE) && outline->boxes[box].first_block > headline)
            return box;
    return body;
}

// Whether a block is in the site's footer or sidebar, and so must not extend the region.
static bool is_margin(const select_choice *choice, uint32_t index) {
    const select_block *block = &choice->outline->blocks[index];
    const select_box_state *state = &choice->states[block->box];
    return state->is_frame && (state->is_page_frame || block->text.topics[TOPIC_LEGAL] > 0);
}

// Whether the region has to include a block that is in no insert.
static bool is_plainly_content(const select_choice *choice, uint32_t index, const select_box *body) {
    const select_block *block = &choice->outline->blocks[index];
    const select_box_state *state = &choice->states[block->box];
    uint32_t headline = choice->layout->headline;
    bool is_in_body = select_box_has(body, index);
    if (state->is_data) return true;
    if (state->is_frame && (!is_in_body || is_margin(choice, index) || index == headline)) return false;
    if (choice->chosen[index] || index == headline || (is_in_body && state->is_in_notice)) return true;
    bool follows_content = choice->chosen_before[index] > 0;
    if (state->is_in_remark && select_is_statement(block) && follows_content) return true;
    // Breadcrumbs and categories come before the headline.
    if (index < headline && select_box_has(body, headline) &&
        !choice->states[choice->outline->blocks[headline].box].is_frame)
        return false;
    if (select_is_title(choice, index)) return is_in_body || state->is_in_main;
    return is_in_body && (select_is_sentence(block) || state->is_in_plain_list || block->document_size > 0);
}

// Whether a block is in the main landmark, and in no part of the frame but an aside.
static bool is_beside_content(const select_choice *choice, uint32_t index) {
    static const uint64_t apart =
        (MOCRA_FRAME_TAGS | MOCRA_FRAME_NAMES) & ~(MOCRA_HINT(ASIDE) | MOCRA_HINT(SIDEBAR));
    uint32_t box = choice->outline->blocks[index].box;
    const select_box_state *state = &choice->states[box];
    bool is_comment = state->post != 0 && select_strengths(choice->layout, box)[HINT_COMMENT] != 0;
    return state->is_in_main && !state->is_insert && !is_comment &&
           !(state->is_frame && state->names & apart);
}

// An article may be one part of the main landmark. Documents and lists of facts are others, and so is code or
// a table under a heading of its own. The heading brings the rest of its section along.
static void keep_data_beside(select_choice *choice) {
    static const uint64_t offers =
        MOCRA_HINT(FILTER) | MOCRA_HINT(FORM) | MOCRA_HINT(ACCOUNT) | MOCRA_HINT(SUBSCRIBE);
    for (uint32_t index = 0; index < choice->outline->block_count; index++) {
        const select_block *block = &choice->outline->blocks[index];
        const select_box_state *state = &choice->states[block->box];
        if (select_is_in_region(choice, index) || !is_beside_content(choice, index)) continue;
        // Each of several cards or posts has facts about something else.
        const select_box_layout *places = choice->layout->boxes;
        bool is_in_series = state->post != 0 || places[places[block->box].item].twins >= SELECT_CARDS_MIN;
        bool is_fact = state->is_in_plain_list && !is_in_series && !(state->names & offers);
        choice->chosen[index] |= is_fact || block->document_size > 0;
        uint32_t heading = choice->layout->blocks[index].heading;
        if (state->is_data && heading != MOCRA_SELECT_NONE && !select_is_in_region(choice, heading) &&
            is_beside_content(choice, heading))
            choice->chosen[heading] = choice->chosen[index] = true;
    }
}

// Between the headline and the last chosen prose, a lead or a list may stand outside the article.
static void keep_text_between(select_choice *choice) {
    const select_outline *outline = choice->outline;
    bool precedes_prose = false;
    for (uint32_t index = outline->block_count; index-- > choice->layout->headline;) {
        const select_box_state *state = &choice->states[outline->blocks[index].box];
        if (state->is_frame || select_is_insert(choice, index)) continue;
        bool is_prose = select_is_prose(&outline->blocks[index]);
        bool is_lead = is_prose && index < choice->region_start;
        choice->chosen[index] |= precedes_prose && (is_lead || state->is_in_plain_list);
        precedes_prose |= choice->chosen[index] && is_prose;
    }
}

void mocra_select_keep_region(select_choice *choice) {
    const select_outline *outline = choice->outline;
    select_sum_chosen(choice);
    if (choice->chosen_before[outline->block_count] == 0) return;
    uint32_t bulk = find_bulk(choice), boundary = bulk;
    while (!is_boundary(choice, boundary)) boundary = outline->boxes[boundary].parent;
    mocra_select_find_inserts(choice, bulk);
    const select_box *body = &outline->boxes[find_body(choice, bulk, boundary)];
    const select_box *bounds = &outline->boxes[boundary];
    uint32_t first = MOCRA_SELECT_NONE, last = 0;
    for (uint32_t index = bounds->first_block; select_box_has(bounds, index); index++) {
        if (select_is_insert(choice, index) || !is_plainly_content(choice, index, body)) continue;
        if (first == MOCRA_SELECT_NONE) first = index;
        last = index;
    }
    choice->region_start = first;
    choice->region_end = last + 1;
    for (uint32_t index = first; index <= last; index++)
        if (!choice->is_precise || choice->states[outline->blocks[index].box].is_data)
            choice->chosen[index] |= !select_is_insert(choice, index);
    if (choice->is_precise) return;
    keep_data_beside(choice);
    keep_text_between(choice);
}

// The box that a heading applies to. An `hgroup` holds only the heading and its subtitles.
static const select_box *scope_of(const select_outline *outline, const select_box *heading) {
    const select_box *outer = &outline->boxes[heading->outer];
    return outer->element == MOCRA_HTML_HGROUP ? &outline->boxes[outer->outer] : outer;
}

void mocra_select_keep_sections(select_choice *choice) {
    const select_outline *outline = choice->outline;
    // The box that the latest kept heading or term applies to.
    const select_box *scope = NULL;
    // A subheading may have a box of its own, after which the text of the section around it goes on.
    const select_box *section = NULL;
    for (uint32_t index = 0; index < outline->block_count; index++) {
        const select_box *container = &outline->boxes[outline->blocks[index].container];
        if (section != NULL && !select_box_has(section, index)) section = NULL;
        if (scope != NULL && !select_box_has(scope, index)) scope = section;
        if (select_is_heading(container->element)) {
            scope = choice->chosen[index] ? scope_of(outline, container) : NULL;
            bool is_own_box =
                scope != NULL && scope->first_block == index && index != choice->layout->headline;
            if (section == NULL && is_own_box) section = scope;
        } else if (scope != NULL) {
            choice->chosen[index] |= !select_is_insert(choice, index) && !is_margin(choice, index);
        } else if (container->element == MOCRA_HTML_DT && choice->chosen[index]) {
            scope = &outline->boxes[container->outer];
        }
    }
}
