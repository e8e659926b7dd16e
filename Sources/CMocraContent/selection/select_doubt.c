// Decides whether a selection deserves a warning.
#include "select_choice.h"

// Less text than this, in letters, is about two sentences.
enum { DOUBT_SIZE_MIN = 300 };

// Omitted text is significant if the kept content is at most this many times as long.
enum { CONTENT_RATIO_MAX = 4 };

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

bool mocra_select_is_much(uint64_t left_out, uint64_t kept) {
    return left_out >= DOUBT_SIZE_MIN && kept <= CONTENT_RATIO_MAX * left_out;
}

bool mocra_select_is_doubtful(const select_choice *choice) {
    const select_outline *outline = choice->outline;
    // `trimmed` is the part of `left_out` that is in no insert, so that only the model speaks against it.
    uint64_t kept = 0, left_out = 0, trimmed = 0;
    for (uint32_t index = 0; index < outline->block_count; index++) {
        const select_block *block = &outline->blocks[index];
        const select_box_state *state = &choice->states[block->box];
        uint32_t size = block->text.size - block->link_size;
        if (choice->chosen[index]) {
            kept += block->text.size;
            continue;
        }
        if (outline->boxes[block->container].element == MOCRA_HTML_PRE && !state->is_concealed) return true;
        if (is_declared_apart(choice, block) || (state->is_frame && !select_is_statement(block))) continue;
        if (state->is_data && size > 0 && !state->is_frame) return true;
        left_out += size;
        if (!state->is_frame && !state->is_insert && choice->layout->blocks[index].first_copy == index)
            trimmed += size;
    }
    return trimmed >= DOUBT_SIZE_MIN || mocra_select_is_much(left_out, kept);
}
