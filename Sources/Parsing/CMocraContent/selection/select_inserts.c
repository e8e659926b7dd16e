// Finds the inserts: boilerplate in the middle of the content. Each requires structural evidence. A class
// name or the model's score can add to that evidence, but never replaces it. Evidence removes only the
// blocks that it is about: a button removes itself, and links remove no unlinked text around them.
#include "select_bytes.h"
#include "select_choice.h"

// The titles of other stories are longer than the names in a "See also" list.
enum { STORY_TITLE_WORDS_MIN = 4, STORY_TITLE_SIZE_MIN = 20 };

enum {
    LABELS_MAX = 2,
    CARD_LINES_MAX = 3,
    LABEL_SIZE_MAX = 60,
    INVITATION_SENTENCES_MAX = 3,
    TITLE_BLOCKS_MAX = 4,
    MENU_LINKS_MIN = 8
};

// A label that occurs this often is part of a template.
enum { LABEL_COPIES_MIN = 3 };

// Elements that interrupt running text without being part of it.
static const uint64_t INSERT_TAGS = MOCRA_FRAME_TAGS | MOCRA_HINT(HIDDEN) | MOCRA_HINT(ARIA_HIDDEN) |
                                    MOCRA_HINT(NOSCRIPT) | MOCRA_HINT(HEADER);

// Class names that inserts often have.
static const uint64_t INSERT_NAMES = MOCRA_FRAME_NAMES | MOCRA_HINT(RELATED) | MOCRA_HINT(SUBSCRIBE) |
                                     MOCRA_HINT(BYLINE) | MOCRA_HINT(AUTHOR) | MOCRA_HINT(TAGS) |
                                     MOCRA_HINT(COMMENT) | MOCRA_HINT(ACTION) | MOCRA_HINT(WIDGET) |
                                     MOCRA_HINT(CARD) | MOCRA_HINT(CAROUSEL) | MOCRA_HINT(PRODUCT) |
                                     MOCRA_HINT(REVIEW) | MOCRA_HINT(INVISIBLE) | MOCRA_HINT(LEGAL);

// The tags that set a box apart: as a landmark, a control or a hidden element.
static uint64_t insert_tags(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_totals *totals = &box->totals;
    const select_box_state *state = &choice->states[index];
    uint64_t tags = box->hints & INSERT_TAGS;
    if (state->is_remark) tags &= ~(MOCRA_HINT(ASIDE) | MOCRA_HINT(FOOTER));
    if (state->is_checklist_label) tags &= ~MOCRA_HINT(CONTROL);
    if (tags == 0 || state->is_disclosure) return 0;
    if (box->is_inline && !(tags & (MOCRA_HINT(HIDDEN) | MOCRA_HINT(CONTROL)))) return 0;
    if (state->has_tabs && totals->prose_size == 0) return tags & MOCRA_HINT(HIDDEN);
    // A footer names the source of a quotation.
    uint8_t parent = choice->outline->boxes[box->parent].element;
    if (parent == MOCRA_HTML_BLOCKQUOTE || parent == MOCRA_HTML_FIGURE) tags &= ~MOCRA_HINT(FOOTER);
    // From the headline on, a header holds the title of the page or of a section, unless it holds a menu.
    bool is_late = state->is_in_main || box->first_block + totals->blocks > choice->layout->headline;
    if (is_late && (totals->link_size <= totals->size / 2 || totals->blocks <= TITLE_BLOCKS_MAX))
        tags &= ~MOCRA_HINT(HEADER);
    // An aside of running text is the author's, wherever it stands.
    bool is_text = mocra_select_is_authored(choice, index) && totals->images == 0 && !state->is_page_frame;
    if (is_text || state->is_in_notice) tags &= ~MOCRA_HINT(ASIDE);
    if (state->has_code || (state->data_size > totals->size / 2 && totals->link_size <= totals->size / 2))
        tags &= ~(MOCRA_HINT(ASIDE) | MOCRA_HINT(HEADER));
    return tags;
}

// The parts of a list, a glossary or a plain table mean something only together.
static bool is_member(const select_choice *choice, const select_box *box) {
    uint8_t element = box->element;
    if (element == MOCRA_HTML_LI) return box->totals.blocks <= 2 && box->totals.images == 0;
    return select_is_heading(element) || element == MOCRA_HTML_DT || element == MOCRA_HTML_DD ||
           (box->totals.blocks == 1 && select_is_title(choice, box->first_block));
}

// The heading that begins a box or stands directly before it, unless that is the headline.
static uint32_t title_of(const select_choice *choice, const select_box *box) {
    uint32_t heading = choice->layout->blocks[box->first_block].heading;
    return heading != choice->layout->headline && box->first_block - heading <= 1 ? heading
                                                                                  : MOCRA_SELECT_NONE;
}

// Buttons or fields with their labels, and at most the title of a form to fill in.
static bool is_control_group(const select_box *box, const select_box_state *state) {
    const select_totals *totals = &box->totals;
    if (totals->controls == 0 || state->free_blocks + state->paragraphs > 0) return false;
    if (totals->headings > 0) return totals->headings == 1 && state->fields > 0 && totals->link_size == 0;
    if (box->hints & MOCRA_HINT(FORM)) return true;
    return state->text_size + totals->link_size == 0 &&
           totals->size <= (uint64_t)LABEL_SIZE_MAX * totals->controls;
}

// The tooltip beside a control is a part of that control.
static bool is_tooltip(const select_outline *outline, const select_box *box) {
    return box->totals.blocks == 1 && outline->boxes[box->parent].totals.controls > 0 &&
           span_is(span_of_value(outline->tree, box->node, MOCRA_NAME_ROLE), "tooltip");
}

// A table, one of its rows, or a line in one of its cells.
static bool is_tabular(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    return mocra_html_traits[box->element] & MOCRA_HTML_TABLE_PART ||
           (box->totals.blocks <= 2 && select_strengths(choice->layout, index)[HINT_TABLE] != 0);
}

// Pictured things with short names under a heading of their own, such as ingredients.
static bool lists_names(const select_choice *choice, const select_box *box) {
    const select_totals *totals = &box->totals;
    const select_block_layout *place = &choice->layout->blocks[box->first_block];
    if (totals->images < 3 || totals->prices + totals->teasers + totals->dates > 0) return false;
    return totals->words < STORY_TITLE_WORDS_MIN * totals->blocks &&
           place->heading != choice->layout->headline &&
           box->first_block - place->heading <= TITLE_BLOCKS_MAX && place->appendix == MOCRA_SELECT_NONE;
}

// Links to other pages, each with a picture.
static bool is_teaser(const select_choice *choice, uint32_t index) {
    const select_totals *totals = &choice->outline->boxes[index].totals;
    if (totals->teasers > 1 && totals->images > 1 && totals->link_size > totals->size / 5) return true;
    // A teaser's link stands alone. A link among other words is part of an instruction.
    if (choice->states[index].link_blocks == 0) return false;
    const select_box *list = &choice->outline->boxes[choice->outline->boxes[index].outer];
    if (lists_names(choice, list) || lists_names(choice, &choice->outline->boxes[index])) return false;
    return totals->images > choice->states[index].icons && totals->link_size > totals->size / 5 &&
           choice->states[index].sentences == 0 && choice->layout->boxes[index].twins > 1 &&
           !is_tabular(choice, index);
}

// One teaser of several: a link with a picture or as a heading, and a few lines about the page it leads to.
static bool is_card(const select_choice *choice, uint32_t index) {
    const select_totals *totals = &choice->outline->boxes[index].totals;
    const select_box_state *state = &choice->states[index];
    if (choice->layout->boxes[index].twins < 2 || state->link_blocks == 0 || state->sentences > 1)
        return false;
    if (select_chosen_size(choice, &choice->outline->boxes[index]) > 0) return false;
    bool has_title = totals->teasers > 0 || (totals->images > 0 && totals->link_size >= STORY_TITLE_SIZE_MIN);
    return has_title && (state->items + state->paragraphs <= CARD_LINES_MAX || totals->prices > 0);
}

static bool lists_stories(const select_totals *totals) {
    return totals->blocks > totals->headings + 1 && totals->links > 1 &&
           totals->words >= STORY_TITLE_WORDS_MIN * totals->links;
}

// Whether an ancestor has chosen text both before and after a box.
static bool is_amid_text(const select_choice *choice, const select_box *box, uint32_t ancestor) {
    const select_box *outer = &choice->outline->boxes[ancestor];
    const uint32_t *chosen_sums = choice->chosen_before;
    return chosen_sums[outer->first_block] < chosen_sums[box->first_block] &&
           chosen_sums[box->first_block + box->totals.blocks] <
               chosen_sums[outer->first_block + outer->totals.blocks];
}

// Links and next to nothing else. An author sets links in a paragraph, a list or a table, or under a heading.
static bool is_link_row(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_totals *totals = &box->totals;
    if (totals->link_size <= totals->size - totals->size / 4 || totals->links < 2 || box->is_inline)
        return false;
    uint32_t title = title_of(choice, box);
    if (title != MOCRA_SELECT_NONE)
        return choice->layout->blocks[title].appendix == title && lists_stories(totals);
    if (box->signature == box->element || is_tabular(choice, index) || box->element == MOCRA_HTML_P ||
        box->element == MOCRA_HTML_DL)
        return false;
    // In a declaration, most names or all of them are links.
    if (totals->blocks <= 2 && (totals->link_size < totals->size || is_amid_text(choice, box, box->outer)))
        return false;
    if (box->first_block > 0 && choice->outline->blocks[box->first_block - 1].text.last == ':') return false;
    if (lists_stories(totals)) return !is_amid_text(choice, box, box->outer);
    return choice->states[index].items + totals->headings == 0 &&
           !(box->inner_hints & MOCRA_HINT(DEFINITIONS));
}

static bool is_repeated(const select_choice *choice, const select_box *box) {
    const select_block_layout *blocks = choice->layout->blocks;
    return blocks[blocks[box->first_block].first_copy].copy_count >= LABEL_COPIES_MIN;
}

// Whether a box is a part of a titled entry, as in a changelog. If the entry names an author, that holds only
// for the plain text under its heading.
static bool is_in_entry(const select_choice *choice, const select_box *box, const select_box *post) {
    static const uint64_t names = MOCRA_HINT(AUTHOR) | MOCRA_HINT(COMMENT) | MOCRA_HINT(REPLY);
    if (post->totals.headings == 0) return false;
    if (((post->hints | post->inner_hints) & names) == 0) return true;
    return select_box_has(post, choice->layout->blocks[box->first_block].heading) && box->totals.links == 0 &&
           ((box->hints | box->inner_hints) & names) == 0 && !is_repeated(choice, box);
}

// The profile, the date line or the signature at either end of a post.
static bool surrounds_message(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_box_state *state = &choice->states[index];
    uint32_t post = choice->states[box->parent].post;
    // A list or a heading is judged as a whole, with its wrapper.
    if (box->outer != box->parent || box->element == MOCRA_HTML_LI || select_is_heading(box->element))
        return false;
    if (post == 0 || is_amid_text(choice, box, post) || select_chosen_size(choice, box) > 0) return false;
    if (select_chosen_size(choice, &choice->outline->boxes[post]) == 0 && box->totals.links == 0)
        return false;
    if (is_in_entry(choice, box, &choice->outline->boxes[post])) return false;
    // A message may begin or end with a list.
    bool is_list = state->items > 0 && box->totals.links == 0;
    if (is_list && select_chosen_size(choice, &choice->outline->boxes[box->outer]) > 0 &&
        !is_repeated(choice, box))
        return false;
    return state->sentences == 0 || is_repeated(choice, box);
}

// Whether the shape of a box bears out a class name such as "share", "byline" or "comment".
static bool fits_name(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_totals *totals = &box->totals;
    const select_box_state *state = &choice->states[index];
    bool is_text = state->text_size > totals->size / 2;
    // A list may have a paragraph for each line.
    bool is_list = state->items > 1 || state->paragraphs > state->sentences + LABELS_MAX;
    if (is_text &&
        ((is_list && totals->link_size <= totals->size / 4) || is_amid_text(choice, box, box->outer)))
        return false;
    // Names such as "item" and "module" are common, so only teasers and posts bear them out.
    uint64_t names = box->hints & INSERT_NAMES;
    if (names != 0 && (names & ~(MOCRA_HINT(CARD) | MOCRA_HINT(WIDGET))) == 0)
        return (totals->dates > 0 && (totals->teasers > 0 || state->post != 0)) ||
               (lists_stories(totals) && totals->link_size > totals->size - totals->size / 4);
    // Bylines, offers and biographies have links, and with them dates, prices or portraits.
    if (totals->links > 0 && totals->dates + totals->prices + totals->images > 0) return true;
    // A reference tags a function with its parameters, its version and the like, each under a label.
    if (names == MOCRA_HINT(TAGS) && state->free_blocks > 2) return false;
    // A reference lists related names under a heading.
    bool is_titled = title_of(choice, box) != MOCRA_SELECT_NONE;
    if (is_titled && (totals->links < 2 || (!state->is_frame && !lists_stories(totals)))) return false;
    if (totals->link_size > totals->size / 2 && (state->sentences == 0 || totals->links > 1)) return true;
    return totals->links > 2 && totals->link_size > totals->size / 4 && !is_text;
}

// Whether a box is named as a menu and has many links, even if a table lays them out.
static bool is_menu(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    return box->hints & MOCRA_HINT(MENU) && box->totals.links >= MENU_LINKS_MIN &&
           !choice->states[index].has_code && !choice->states[index].has_tabs &&
           box->totals.link_size > box->totals.size - box->totals.size / 4;
}

// Readers' comments or reviews, whose parts are named too, and have dates, portraits or a form to add one.
static bool holds_comments(const select_choice *choice, uint32_t index) {
    static const uint64_t names = MOCRA_HINT(COMMENT) | MOCRA_HINT(REVIEW);
    const select_box *box = &choice->outline->boxes[index];
    if (!(box->hints & names) || !(box->inner_hints & (names | MOCRA_HINT(AUTHOR)))) return false;
    // An author's verdict, or one post of a discussion, stands amid the content.
    if (is_amid_text(choice, box, box->outer) && choice->states[index].sentences > 0 && box->totals.dates < 2)
        return false;
    const select_totals *totals = &box->totals;
    // One date and a button may belong to the author's verdict.
    bool has_posts = (totals->dates > 0 && totals->links > 0) || (totals->dates > 1 && totals->controls > 0);
    const select_box_state *state = &choice->states[index];
    bool has_form = state->fields > 0 && state->invitations + totals->dates > 0;
    return has_form || has_posts || (totals->images > 0 && box->inner_hints & MOCRA_HINT(AUTHOR));
}

// A form to sign up, sign in or comment, with its invitation and no other text.
static bool is_entry_form(const select_box *box, const select_box_state *state) {
    static const uint64_t names = MOCRA_HINT(FORM) | MOCRA_HINT(SUBSCRIBE) | MOCRA_HINT(COMMENT) |
                                  MOCRA_HINT(POPUP) | MOCRA_HINT(ACCOUNT);
    if (state->free_blocks > state->invitations || state->paragraphs > state->invitations) return false;
    return box->hints & names && state->fields > 0 && state->plain_list_size == 0 &&
           state->sentences <= INVITATION_SENTENCES_MAX && box->totals.headings <= 1;
}

static bool holds_data(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    bool has_code = (box->hints | box->inner_hints) & MOCRA_HINT(CODE) &&
                    box->totals.link_size < box->totals.size - box->totals.size / 10;
    return choice->states[index].is_data || choice->states[index].data_size > 0 || has_code;
}

// Whether a box has boilerplate, which need not be all of it.
static bool has_furniture(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_box_state *state = &choice->states[index];
    if (state->is_remark || state->is_in_notice || state->has_tabs || state->is_in_disclosure_control ||
        is_member(choice, box))
        return false;
    // Outside a post, a signature is that of a function.
    uint64_t names = INSERT_NAMES | (state->post != 0 ? MOCRA_HINT(SIGNATURE) : 0);
    bool is_named = (box->hints & names) != 0 || state->is_frame > choice->states[box->parent].is_frame;
    // An inline part of a sentence stays with the sentence.
    if (box->is_inline && box->totals.blocks == 1 && !is_named) return false;
    return is_control_group(box, state) || is_entry_form(box, state) || is_teaser(choice, index) ||
           is_link_row(choice, index) || (is_named && fits_name(choice, index));
}

// Links that stand apart from the text, and are no part of a line or of a list of text.
static bool is_stray_link(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    if (box->outer != box->parent || box->totals.link_size <= box->totals.size / 2 ||
        choice->states[index].paragraphs > 0)
        return false;
    bool is_in_line = choice->layout->boxes[box->parent].twins > 2 &&
                      choice->outline->boxes[box->parent].totals.blocks <= 3;
    return !is_member(choice, box) && !is_in_line;
}

typedef enum verdict { VERDICT_NONE, VERDICT_MIXED, VERDICT_INSERT } verdict;

static verdict judge(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_box_state *state = &choice->states[index];
    // Markup is stronger evidence than shape, so it outweighs more of the model's choice.
    uint32_t chosen_size = select_chosen_size(choice, box);
    uint64_t tags = chosen_size <= box->totals.size / 2 ? insert_tags(choice, index) : 0;
    // An aside with a list of facts or documents is the author's, even with a picture or a link.
    if (tags == MOCRA_HINT(ASIDE) && state->plain_list_size + state->document_size > box->totals.size / 3 &&
        !state->is_page_frame)
        return VERDICT_MIXED;
    if (tags != 0 || is_tooltip(choice->outline, box)) return VERDICT_INSERT;
    if (chosen_size > box->totals.size / 4) return VERDICT_NONE;
    // A link to a document is neither navigation nor the teaser of another page.
    if (state->document_size > box->totals.link_size / 2 && !state->is_in_comments) return VERDICT_NONE;
    if (!is_menu(choice, index)) {
        if (holds_data(choice, index)) return VERDICT_NONE;
        if (holds_comments(choice, index) || surrounds_message(choice, index)) return VERDICT_INSERT;
        if (choice->states[box->parent].is_mixed && (is_card(choice, index) || is_stray_link(choice, index)))
            return VERDICT_INSERT;
        if (!has_furniture(choice, index)) return VERDICT_NONE;
    }
    // A few labels, such as "Share" or a date, go with their links.
    bool has_text = state->paragraphs > 0 || state->free_blocks > box->totals.links + LABELS_MAX;
    return (has_text && !is_card(choice, index)) || state->document_size > 0 ? VERDICT_MIXED : VERDICT_INSERT;
}

// Whether a box has the headline that a reader sees, and not a copy in a menu or a dialog.
static bool shows_headline(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    // Above the site's menu, a heading is the site's name.
    bool is_banner = box->hints & MOCRA_HINT(HEADER) && !choice->states[index].is_in_section &&
                     box->totals.link_size > box->totals.size - box->totals.size / 4;
    return select_box_has(box, choice->layout->headline) && !is_banner &&
           !(box->hints & (MOCRA_HINT(NAV) | MOCRA_HINT(DIALOG) | MOCRA_HINT(FOOTER) | MOCRA_HINT(HIDDEN)));
}

void mocra_select_find_inserts(select_choice *choice, uint32_t bulk) {
    const select_outline *outline = choice->outline;
    for (uint32_t index = 1; index < outline->box_count; index++) {
        const select_box *box = &outline->boxes[index];
        select_box_state *state = &choice->states[index];
        const select_box_state *parent = &choice->states[box->parent];
        // Whatever encloses the content or its headline is no insert.
        bool has_bulk = index <= bulk && select_box_has(box, outline->boxes[bulk].first_block);
        if (box->totals.blocks == 0 || has_bulk || (!parent->is_insert && shows_headline(choice, index)))
            continue;
        state->names = box->hints | parent->names;
        state->post = state->is_post ? index : parent->post;
        state->is_in_comments = parent->is_in_comments || holds_comments(choice, index);
        verdict verdict = parent->is_insert ? VERDICT_INSERT : judge(choice, index);
        state->is_insert = verdict == VERDICT_INSERT;
        state->is_mixed = verdict == VERDICT_MIXED || parent->is_mixed;
        bool begins = state->is_insert && !parent->is_insert;
        state->interrupts_declared = parent->interrupts_declared ||
                                     (begins && outline->boxes[box->outer].microdata & MICRODATA_CONTENT);
    }
}
