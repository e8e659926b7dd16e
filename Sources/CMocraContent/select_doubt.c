// Decides whether a selection deserves a warning.
#include "select_choice.h"

// Less text than this, in letters, is about two sentences.
enum { DOUBT_SIZE_MIN = 300 };

// Text that is left out is much if the content is at most this many times as long.
enum { CONTENT_RATIO_MAX = 4 };

// Whether the markup says that the text is none of the page's own.
static bool is_declared_apart(const select_choice *choice, const select_block *block) {
    const uint8_t *strengths = select_strengths(choice->layout, block->box);
    // A `nav` that is never closed can enclose the content.
    if (strengths[HINT_NAV] != 0 && !select_is_prose(block)) return true;
    const select_box_state *state = &choice->states[block->box];
    return state->is_concealed || (state->is_frame && strengths[HINT_BOTTOM] != 0) ||
           strengths[HINT_FOOTER] + strengths[HINT_DIALOG] + strengths[HINT_CONSENT] +
                   strengths[HINT_CONTROL] !=
               0;
}

bool mocra_select_is_doubtful(const select_choice *choice) {
    const select_outline *outline = choice->outline;
    uint64_t kept = 0, left_out = 0;
    for (uint32_t index = 0; index < outline->block_count; index++) {
        const select_block *block = &outline->blocks[index];
        const select_box_state *state = &choice->states[block->box];
        uint32_t size = block->text.size - block->link_size;
        if (choice->chosen[index])
            kept += block->text.size;
        else if (outline->boxes[block->container].element == MOCRA_HTML_PRE && !state->is_concealed)
            return true;
        else if (state->is_data && size > 0 && !state->is_frame && !is_declared_apart(choice, block))
            return true;
        else if (!is_declared_apart(choice, block) && (!state->is_frame || select_is_sentence(block)))
            left_out += size;
    }
    return left_out >= DOUBT_SIZE_MIN && kept <= CONTENT_RATIO_MAX * left_out;
}
