// Finds the teasers of other articles after a page's own. The model takes them for the content if that is
// short, because the page then resembles a listing.
#include "select_choice.h"

// A listing has more cards, and a card with more blocks is a section.
enum { CARDS_MAX = 6, CARD_BLOCKS_MAX = 8 };

// The innermost article with the headline and a sentence, or NULL.
static const select_box *find_article(const select_choice *choice) {
    const select_outline *outline = choice->outline;
    uint32_t index = outline->blocks[choice->layout->headline].box;
    while (index != 0 &&
           !(outline->boxes[index].hints & MOCRA_HINT(ARTICLE) && choice->states[index].sentences > 0))
        index = outline->boxes[index].parent;
    return index != 0 ? &outline->boxes[index] : NULL;
}

// In any language, a line near the headline has the digits of a day and a year.
static bool is_dated(const select_choice *choice, const select_box *article) {
    enum { LINES_MAX = 4, LINE_SIZE_MAX = 60, DIGITS_MIN = 5 };
    uint32_t headline = choice->layout->headline;
    for (uint32_t at = headline + 1; at <= headline + LINES_MAX && select_box_has(article, at); at++) {
        const select_block *block = &choice->outline->blocks[at];
        if (block->text.size < LINE_SIZE_MAX && block->text.digits >= DIGITS_MIN &&
            !select_is_sentence(block))
            return true;
    }
    return article->totals.dates > 0;
}

static bool announces_others(const select_choice *choice, uint32_t block) {
    return select_is_title(choice, block) && choice->layout->blocks[block].subjects & 1 << SUBJECT_RELATED;
}

// A title that leads to another page, and the beginning of that page's text.
static bool is_teaser(const select_choice *choice, uint32_t index, const select_box *article) {
    const select_box *box = &choice->outline->boxes[index];
    const select_box_layout *place = &choice->layout->boxes[index];
    if (place->item != index || place->twins > CARDS_MAX || box->totals.blocks > CARD_BLOCKS_MAX ||
        choice->states[index].data_size + choice->states[index].document_size > 0)
        return false;
    bool has_title = false, is_cut = false;
    for (uint32_t at = box->first_block; select_box_has(box, at); at++) {
        const select_block *block = &choice->outline->blocks[at];
        has_title |= select_is_title(choice, at) && select_is_linked(block) && block->fragment_links == 0;
        is_cut |= block->text.ends_in_ellipsis;
    }
    const select_box *row = &choice->outline->boxes[box->outer];
    bool is_announced = announces_others(choice, row->first_block) ||
                        (row->first_block > 0 && announces_others(choice, row->first_block - 1));
    // A listing may begin with an introduction, but does not date it.
    if (is_dated(choice, article)) return has_title && (is_cut || is_announced);
    return has_title && is_cut && is_announced && choice->outline->kinds[PAGE_ARTICLE];
}

void mocra_select_find_teasers(select_choice *choice) {
    const select_outline *outline = choice->outline;
    const select_box *article = choice->layout->headline != MOCRA_SELECT_NONE ? find_article(choice) : NULL;
    if (article == NULL) return;
    uint32_t end = article->first_block + article->totals.blocks;
    for (uint32_t index = (uint32_t)(article - outline->boxes) + 1; index < outline->box_count; index++) {
        const select_box *box = &outline->boxes[index];
        if (box->totals.blocks == 0 || box->first_block < end) continue;
        if (choice->states[box->parent].is_under_article || is_teaser(choice, index, article))
            select_set_under_article(&choice->states[index]);
    }
    // Their title stays behind, and a template also shows it where it has no teasers.
    for (uint32_t index = end; index < outline->block_count; index++) {
        bool is_last =
            index + 1 == outline->block_count || choice->states[outline->blocks[index + 1].box].is_frame;
        const select_box *title = &outline->boxes[outline->blocks[index].box];
        if (is_last && announces_others(choice, index) && title->totals.blocks == 1)
            select_set_under_article(&choice->states[outline->blocks[index].box]);
    }
}
