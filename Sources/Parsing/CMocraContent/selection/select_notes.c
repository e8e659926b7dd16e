// Keeps the notes in a ticket's history. No class names them as messages, but each begins with a line that
// says who wrote it and when.
#include "select_choice.h"

// A note's number or tools may come before that line, and tabs or attachments before the first note.
enum { LEADING_BLOCKS_MAX = 3, GAP_BLOCKS_MAX = 24 };

// The title of another page is longer than a name or an age.
enum { NAME_SIZE_MAX = 20, SIGNING_WORDS_MAX = 14 };

// A date, a link to a person, and some words around that.
static bool signs(const select_block *block) {
    const select_text *text = &block->text;
    return (text->topics[TOPIC_DATE] > 0 || text->digits >= 8) && text->words <= SIGNING_WORDS_MAX &&
           block->links > 0 && block->link_size < text->size &&
           block->link_size <= NAME_SIZE_MAX * block->links && text->last != '.';
}

// The block that signs a box, or MOCRA_SELECT_NONE. Only tools may come before it.
static uint32_t signing_block(const select_choice *choice, const select_box *box) {
    for (uint32_t at = box->first_block; select_box_has(box, at); at++) {
        const select_block *block = &choice->outline->blocks[at];
        if (signs(block)) return at;
        if (at - box->first_block == LEADING_BLOCKS_MAX || select_is_title(choice, at) ||
            block->text.size > NAME_SIZE_MAX || !select_is_linked(block))
            break;
    }
    return MOCRA_SELECT_NONE;
}

// The block that signs a note, or MOCRA_SELECT_NONE if the box is none.
static uint32_t note_start(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_box_state *state = &choice->states[index];
    if (box->totals.blocks < 2 || state->is_frame || state->is_concealed || state->paragraphs == 0 ||
        box->first_block <= choice->layout->headline)
        return MOCRA_SELECT_NONE;
    uint32_t start = signing_block(choice, box), last = box->first_block + box->totals.blocks - 1;
    if (start >= last || box->totals.teasers > select_is_title(choice, start)) return MOCRA_SELECT_NONE;
    const uint8_t *strengths = select_strengths(choice->layout, index);
    if (strengths[HINT_COMMENT] + strengths[HINT_RELATED] + strengths[HINT_REVIEW] != 0 ||
        choice->layout->boxes[index].subjects & (1 << SUBJECT_RELATED | 1 << SUBJECT_REVIEWS))
        return MOCRA_SELECT_NONE;
    // Notes have no title but that line. Without one, only a series of them is evidence.
    bool is_series = choice->layout->boxes[index].item == index && box->totals.headings == 0 &&
                     choice->outline->blocks[start].text.topics[TOPIC_CREDIT] > 0;
    return is_series || select_is_title(choice, start) ? start : MOCRA_SELECT_NONE;
}

static bool is_own_message(const select_choice *choice, uint32_t block) {
    uint32_t box = choice->outline->blocks[block].box;
    return choice->states[box].message != 0 && select_strengths(choice->layout, box)[HINT_QUOTE] == 0;
}

static bool follows_content(const select_choice *choice, uint32_t block) {
    for (uint32_t gap = 1; gap <= GAP_BLOCKS_MAX && gap <= block; gap++)
        if (choice->chosen[block - gap]) return true;
    return false;
}

void mocra_select_keep_notes(select_choice *choice) {
    const select_outline *outline = choice->outline;
    if (outline->kinds[PAGE_PRODUCT] || choice->layout->has_price) return;
    bool has_notes = false, has_messages = false;
    for (uint32_t index = 1; index < outline->box_count; index++)
        has_messages |= choice->states[index].message != 0;
    for (uint32_t index = 1, end = 0; index < outline->box_count; index++) {
        const select_box *box = &outline->boxes[index];
        uint32_t start = box->first_block >= end ? note_start(choice, index) : MOCRA_SELECT_NONE;
        if (start == MOCRA_SELECT_NONE) continue;
        if (!has_notes && !follows_content(choice, box->first_block)) continue;
        // Under an article, they are its readers' comments.
        if (!has_notes && mocra_select_has_article(choice, box->first_block)) return;
        has_notes = true;
        end = box->first_block + box->totals.blocks;
        for (uint32_t block = start; block < end; block++) {
            const select_box_state *state = &choice->states[outline->blocks[block].box];
            // Where posts show which markup holds a message, the rest is a profile, a signature or a
            // quotation.
            if (has_messages && state->entry != 0 && !is_own_message(choice, block)) continue;
            choice->chosen[block] |= !state->is_frame && !state->is_concealed &&
                                     (block == start || !select_is_linked(&outline->blocks[block]));
        }
    }
}
