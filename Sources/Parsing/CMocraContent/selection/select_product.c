// A product's price and specifications are short and far from its prose, so the model tends to miss them.
#include "select_choice.h"

enum { PRICE_BLOCKS_MAX = 15, CLOSE_BLOCKS_MAX = 4, PRICE_WORDS_MAX = 8, PRICES_MAX = 2 };

// Parts of the page that are about other products, or about buying.
static bool is_elsewhere(const select_choice *choice, uint32_t box) {
    const uint8_t *strengths = select_strengths(choice->layout, box);
    const select_box_state *state = &choice->states[box];
    return state->is_frame || state->is_concealed || strengths[HINT_RELATED] != 0 ||
           strengths[HINT_REVIEW] != 0 || strengths[HINT_CONTROL] != 0 || strengths[HINT_LINK] != 0;
}

static bool is_with_headline(const select_choice *choice, uint32_t index) {
    uint32_t shared = choice->layout->boxes[choice->outline->blocks[index].box].with_headline;
    return choice->states[shared].is_in_section ||
           choice->outline->boxes[shared].totals.blocks < choice->outline->block_count;
}

static bool is_price(const select_choice *choice, uint32_t index) {
    if (index >= choice->outline->block_count) return false;
    const select_block *block = &choice->outline->blocks[index];
    if (block->text.digits == 0 || block->text.words > PRICE_WORDS_MAX || is_elsewhere(choice, block->box))
        return false;
    bool is_marked = block->inline_hints & MOCRA_HINT(PRICE) ||
                     select_strengths(choice->layout, block->box)[HINT_PRICE] != 0;
    bool has_currency = block->text.currencies > 0;
    // A currency may be a code or a word, but a name alone counts only close to the headline.
    bool is_close = index - choice->layout->headline + CLOSE_BLOCKS_MAX <= 2 * CLOSE_BLOCKS_MAX;
    if (choice->outline->kinds[PAGE_PRODUCT]) return is_marked || has_currency;
    return is_marked + has_currency + is_close >= 2;
}

// The first price in one direction from the headline, with the one next to it, which is the price before a
// reduction. Before the headline, a price outside its part of the page is that of the basket or of shipping.
static bool add_price(select_choice *choice, int step, uint32_t distance_max) {
    uint32_t index = choice->layout->headline, found = 0;
    for (uint32_t distance = 0; distance < distance_max && found < PRICES_MAX; distance++) {
        index += (uint32_t)step;
        if (is_price(choice, index) && (step > 0 || is_with_headline(choice, index))) {
            choice->chosen[index] = true;
            found++;
        } else if (found > 0) {
            break;
        }
    }
    return found > 0;
}

void mocra_select_complete_product(select_choice *choice) {
    const select_outline *outline = choice->outline;
    uint32_t headline = choice->layout->headline;
    if (headline == MOCRA_SELECT_NONE || outline->kinds[PAGE_COLLECTION] > outline->kinds[PAGE_PRODUCT])
        return;
    bool has_price = add_price(choice, 1, PRICE_BLOCKS_MAX);
    has_price |= add_price(choice, -1, CLOSE_BLOCKS_MAX);
    choice->chosen[headline] |= has_price && !is_elsewhere(choice, outline->blocks[headline].box);
    if (!has_price && !outline->kinds[PAGE_PRODUCT]) return;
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
