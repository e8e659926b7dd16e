// A product's price and specifications are short and far from its prose, so the model tends to miss them.
#include "select_choice.h"

enum { PRICE_BLOCKS_MAX = 15, PRICE_WORDS_MAX = 8, PRICES_MAX = 2 };

// Parts of the page that are about other products, or about buying.
static bool is_elsewhere(const select_choice *choice, uint32_t box) {
    const uint8_t *strengths = select_strengths(choice->layout, box);
    const select_box_state *state = &choice->states[box];
    return state->is_frame || state->is_concealed || strengths[HINT_RELATED] != 0 ||
           strengths[HINT_REVIEW] != 0 || strengths[HINT_CONTROL] != 0 || strengths[HINT_LINK] != 0;
}

// The first price after the headline, with the one next to it, which is the price before a reduction.
static bool add_price(select_choice *choice) {
    const select_outline *outline = choice->outline;
    uint32_t headline = choice->layout->headline, found = 0;
    for (uint32_t index = headline + 1; index < outline->block_count && index - headline <= PRICE_BLOCKS_MAX;
         index++) {
        const select_block *block = &outline->blocks[index];
        bool is_marked = block->inline_hints & MOCRA_HINT(PRICE) ||
                         select_strengths(choice->layout, block->box)[HINT_PRICE] != 0;
        bool is_price = block->text.digits > 0 && block->text.words <= PRICE_WORDS_MAX &&
                        !is_elsewhere(choice, block->box) &&
                        (outline->kinds[PAGE_PRODUCT] ? is_marked || block->text.currencies > 0
                                                      : is_marked && block->text.currencies > 0);
        if (found == PRICES_MAX || (found > 0 && !is_price)) break;
        choice->chosen[index] |= is_price;
        found += is_price;
    }
    return found > 0;
}

void mocra_select_complete_product(select_choice *choice) {
    const select_outline *outline = choice->outline;
    uint32_t headline = choice->layout->headline;
    if (headline == MOCRA_SELECT_NONE || outline->kinds[PAGE_COLLECTION] > outline->kinds[PAGE_PRODUCT])
        return;
    if (!add_price(choice) && !outline->kinds[PAGE_PRODUCT]) return;
    for (uint32_t index = 1, end = headline + 1; index < outline->box_count; index++) {
        const select_box *box = &outline->boxes[index];
        const select_totals *totals = &box->totals;
        bool is_table = box->element == MOCRA_HTML_TABLE && select_is_unit(box, &choice->states[index]);
        if (!(is_table || box->element == MOCRA_HTML_DL) || totals->blocks < 4 || box->first_block < end)
            continue;
        if (totals->link_size > totals->size / 4 || totals->prices + totals->controls > 1 ||
            is_elsewhere(choice, index))
            continue;
        end = box->first_block + totals->blocks;
        for (uint32_t block = box->first_block; block < end; block++) choice->chosen[block] = true;
    }
}
