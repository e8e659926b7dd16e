// Tells the readers' comments under an article, which are dropped, from the discussion of a ticket or a
// thread, which is kept. The length of the text above them says nothing about that.
#include "select_choice.h"

// A larger box around the headline may also hold the comments, with their names.
enum { HEADER_SIZE_MAX = 300 };

enum { WRAPPERS_MAX = 3 };

static const uint64_t MESSAGE_NAMES = MOCRA_HINT(COMMENT) | MOCRA_HINT(REPLY);

// The classes of `body` say too little: a blog may have one such as "showing-comments".
static bool is_thread(const select_outline *outline) {
    return outline->kinds[PAGE_DISCUSSION] || outline->address.genres & 1 << GENRE_THREAD;
}

// Whether the headline stands in or beside a box with a name such as "topic" or "question". Both forums and
// articles have those, so the model decides there.
static bool may_be_thread(const select_choice *choice) {
    const select_outline *outline = choice->outline;
    uint32_t box = outline->blocks[choice->layout->headline].container;
    const uint8_t *strengths = select_strengths(choice->layout, box);
    const select_box *header = &outline->boxes[outline->boxes[box].outer];
    return strengths[HINT_THREAD] + strengths[HINT_REPLY] != 0 ||
           (header->inner_hints & MOCRA_HINT(THREAD) && header->totals.size <= HEADER_SIZE_MAX);
}

bool mocra_select_has_article(const select_choice *choice, uint32_t end) {
    const select_outline *outline = choice->outline;
    if (outline->kinds[PAGE_ARTICLE] || (outline->body_genres & 1 << GENRE_STORY) != 0) return true;
    for (uint32_t block = choice->layout->headline; block < end; block++) {
        const uint8_t *strengths = select_strengths(choice->layout, outline->blocks[block].box);
        if (strengths[HINT_ARTICLE] + strengths[HINT_STORY] + strengths[HINT_ARTICLE_BODY] != 0) return true;
    }
    return false;
}

// An author may write about comments, such as how to submit them. That section stands among the article's
// paragraphs, and has no form, no portrait and no part that is named as a reader's.
static bool is_authors_section(const select_choice *choice, uint32_t index) {
    static const uint64_t names = MESSAGE_NAMES | MOCRA_HINT(AUTHOR) | MOCRA_HINT(BYLINE) | MOCRA_HINT(POST);
    const select_outline *outline = choice->outline;
    const select_box *box = &outline->boxes[index];
    if (choice->states[index].fields + box->totals.images > 0 || box->inner_hints & names) return false;
    uint32_t before = box->first_block - 1, after = box->first_block + box->totals.blocks;
    if (select_is_title(choice, before) && before > 0) before--;
    if (after < outline->block_count && select_is_title(choice, after)) after++;
    bool follows_text = outline->boxes[outline->blocks[before].box].outer == box->outer;
    if (select_is_chosen(choice, after) && select_is_prose(&outline->blocks[after]) &&
        select_box_has(&outline->boxes[box->outer], after))
        return follows_text || box->totals.dates == 1;
    // A reader's comment has a dated line with their name, and a deadline looks the same. Several are a
    // thread.
    return follows_text && box->totals.dates == 1 &&
           select_strengths(choice->layout, index)[HINT_ARTICLE] != 0;
}

// A box that is named for comments, and has dated ones under a title that says so, or a form to add one.
static bool is_comment_section(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    if (!(box->hints & MOCRA_HINT(COMMENT)) || box->is_inline || box->totals.blocks < 2 ||
        box->first_block <= choice->layout->headline || choice->layout->boxes[index].item == index)
        return false;
    const select_block_layout *first = &choice->layout->blocks[box->first_block];
    if (first[0].subjects & 1 << SUBJECT_COMMENTS || first[-1].subjects & 1 << SUBJECT_COMMENTS)
        return box->totals.dates + choice->states[index].fields > 0 && !is_authors_section(choice, index);
    // The title may be in another language. The name may also be that of a wrapper around the article.
    return choice->states[index].fields > 0 && box->inner_hints & MOCRA_HINT(COMMENT) &&
           select_is_title(choice, box->first_block) &&
           !(box->inner_hints & (MOCRA_HINT(STORY) | MOCRA_HINT(ARTICLE_BODY)));
}

void mocra_select_find_comments(select_choice *choice) {
    const select_outline *outline = choice->outline;
    if (choice->layout->headline == MOCRA_SELECT_NONE || is_thread(outline) || may_be_thread(choice)) return;
    bool is_article = false;
    for (uint32_t index = 1; index < outline->box_count; index++) {
        const select_box *box = &outline->boxes[index];
        select_box_state *state = &choice->states[index];
        if (!choice->states[box->parent].is_under_article) {
            if (!is_comment_section(choice, index)) continue;
            if (!is_article && !mocra_select_has_article(choice, box->first_block)) return;
            is_article = true;
        }
        select_set_under_article(state);
    }
}

void mocra_select_drop_under_article(select_choice *choice) {
    for (uint32_t index = 0; index < choice->outline->block_count; index++)
        if (choice->states[choice->outline->blocks[index].box].is_under_article)
            choice->chosen[index] = false;
}

// Whether a block is what someone wrote in a post, and not the line with their name or a label.
static bool is_said(const select_choice *choice, uint32_t index) {
    const select_block *block = &choice->outline->blocks[index];
    const select_box_state *state = &choice->states[block->box];
    const select_box *entry = &choice->outline->boxes[state->entry];
    if (state->entry == 0 || !((entry->hints | entry->inner_hints) & MESSAGE_NAMES) || state->is_frame ||
        state->is_concealed || select_is_title(choice, index))
        return false;
    const uint8_t *strengths = select_strengths(choice->layout, block->box);
    const uint8_t *around = select_strengths(choice->layout, entry->parent);
    static const select_hint apart[] = {HINT_SIGNATURE, HINT_BYLINE, HINT_AUTHOR, HINT_QUOTE, HINT_FORM};
    for (size_t at = 0; at < sizeof apart / sizeof *apart; at++)
        if (strengths[apart[at]] != around[apart[at]]) return false;
    if (around[HINT_RELATED] + around[HINT_REVIEW] != 0) return false;
    uint8_t element = choice->outline->boxes[block->container].element;
    if (element == MOCRA_HTML_PRE) return true;
    if (choice->layout->blocks[choice->layout->blocks[index].first_copy].copy_count > 1) return false;
    if (block->text.topics[TOPIC_DATE] > 0 && block->text.digits > 0 && block->text.words < 15) return false;
    return select_is_sentence(block) || (element == MOCRA_HTML_P && !select_is_linked(block)) ||
           (element == MOCRA_HTML_LI && block->link_size == 0 && block->text.words > 3);
}

// The signature of the nearest box with a class around a block, or 0.
static uint32_t class_around(const select_outline *outline, uint32_t block) {
    const select_box *box = &outline->boxes[outline->blocks[block].container];
    for (unsigned depth = 0; depth < WRAPPERS_MAX && box->signature == box->element; depth++)
        box = &outline->boxes[box->parent];
    return box->signature != box->element ? box->signature : 0;
}

// Whether a box that is named for a thread has an opening text with the same class as a reply. A blog may
// also use one class for both, so the opening must not be marked up as an article.
static bool opens_like_reply(const select_choice *choice, uint32_t reply) {
    const select_outline *outline = choice->outline;
    uint32_t opening = choice->layout->headline + 1;
    while (opening < reply && !(choice->chosen[opening] && select_is_prose(&outline->blocks[opening])))
        opening++;
    if (opening >= reply || outline->kinds[PAGE_ARTICLE] || outline->kinds[PAGE_PRODUCT]) return false;
    const uint8_t *strengths = select_strengths(choice->layout, outline->blocks[opening].box);
    uint32_t markup = class_around(outline, opening);
    return strengths[HINT_THREAD] != 0 && strengths[HINT_ARTICLE] + strengths[HINT_ARTICLE_BODY] == 0 &&
           markup != 0 && markup == class_around(outline, reply);
}

void mocra_select_keep_discussion(select_choice *choice) {
    const select_outline *outline = choice->outline;
    uint32_t first = choice->layout->headline;
    while (first < outline->block_count && !is_said(choice, first)) first++;
    if (first >= outline->block_count) return;
    if (!is_thread(outline) && !opens_like_reply(choice, first)) {
        // A page that sets its comments apart under that name does not count them as its text.
        uint32_t entry = choice->states[outline->blocks[first].box].entry;
        if (select_strengths(choice->layout, outline->boxes[entry].parent)[HINT_COMMENT] != 0 ||
            outline->kinds[PAGE_PRODUCT] || choice->layout->has_price ||
            mocra_select_has_article(choice, first))
            return;
    }
    // Where the chosen posts show which markup holds a message, signatures and teasers lack it.
    bool knows_markup = false;
    for (uint32_t index = 1; index < outline->box_count; index++)
        knows_markup |= choice->states[index].message != 0;
    for (uint32_t index = first; index < outline->block_count; index++)
        if (!knows_markup || choice->states[outline->blocks[index].box].message != 0)
            choice->chosen[index] |= is_said(choice, index);
}
