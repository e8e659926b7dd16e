// The model misses replies that are short, or only a link. The kept posts show which markup holds a message.
#include "select_choice.h"

enum { WRAPPERS_MAX = 6, SLOT_BITS = 9, PROBES_MAX = 8, SLOTS = (1 << SLOT_BITS) + PROBES_MAX };

// Text before the replies with fewer letters or a lower probability is a byline or a notice.
enum { OPENING_SIZE_MIN = 60 };
static const float OPENING_PROBABILITY_MIN = 0.3f;

static const uint64_t POST_NAMES =
    MOCRA_HINT(POST) | MOCRA_HINT(COMMENT) | MOCRA_HINT(REPLY) | MOCRA_HINT(THREAD);

// A slot of a small hash table. A key that finds no free slot stays unknown.
typedef struct sighting {
    uint64_t key;
    uint32_t post;
    bool is_in_several_posts;
} sighting;

static sighting *slot_of(sighting *table, uint64_t key) {
    sighting *slot = &table[select_word_hash(key) >> (64 - SLOT_BITS)];
    for (unsigned probe = 0; probe < PROBES_MAX && slot->key != 0 && slot->key != key; probe++) slot++;
    return slot;
}

static void note(sighting *table, uint64_t key, uint32_t post) {
    sighting *slot = slot_of(table, key);
    if (slot->key == 0) *slot = (sighting){.key = key, .post = post};
    if (slot->key == key && slot->post != post) slot->is_in_several_posts = true;
}

static bool recurs(sighting *table, uint64_t key) {
    return slot_of(table, key)->key == key && slot_of(table, key)->is_in_several_posts;
}

// A box with links and two of these: a date, an author's portrait and a telling name.
static bool resembles_post(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_totals *totals = &box->totals;
    if (totals->links == 0 || select_box_has(box, choice->layout->headline)) return false;
    bool has_portrait = totals->images > 0 && box->inner_hints & MOCRA_HINT(AUTHOR);
    return (totals->dates > 0) + has_portrait + (((box->hints | box->inner_hints) & POST_NAMES) != 0) >= 2;
}

// Posts often alternate between two classes, so a post's own class is no part of the markup.
static uint64_t markup_of(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    uint64_t outer =
        choice->states[box->parent].entry == box->parent ? 0 : choice->outline->boxes[box->parent].signature;
    return outer << 32 | box->signature;
}

// An inline element around paragraphs, unless it is a link or is named as a part beside the message.
static bool is_wrapper(const select_box *box) {
    static const uint64_t apart = MOCRA_FRAME_TAGS | MOCRA_FRAME_NAMES | MOCRA_HINT(LINK) |
                                  MOCRA_HINT(SIGNATURE) | MOCRA_HINT(AUTHOR) | MOCRA_HINT(ACTION);
    return box->is_inline && !(box->hints & apart);
}

// An author's paragraphs and lists have no class, unlike the site's box around them.
static uint32_t message_of(const select_choice *choice, const select_block *block) {
    uint32_t index = block->container;
    for (unsigned depth = 0; depth < WRAPPERS_MAX; depth++) {
        const select_box *box = &choice->outline->boxes[index];
        bool is_named = box->signature != box->element && !is_wrapper(box);
        if (is_named || choice->states[box->parent].entry == box->parent) break;
        index = box->parent;
    }
    return index;
}

// The recurring markup around most of the posts' chosen sentences, by a weighted Boyer-Moore vote, or 0.
static uint64_t find_message_markup(const select_choice *choice) {
    sighting table[SLOTS] = {0};
    for (uint32_t index = 1; index < choice->outline->box_count; index++) {
        const select_box *box = &choice->outline->boxes[index];
        uint32_t entry = choice->states[index].entry;
        if (entry != 0 && entry != index && !box->is_inline) note(table, markup_of(choice, index), entry);
    }
    uint64_t leader = 0;
    int64_t lead = 0;
    for (uint32_t index = 0; index < choice->outline->block_count; index++) {
        const select_block *block = &choice->outline->blocks[index];
        if (!choice->chosen[index] || choice->states[block->container].entry == 0 ||
            !select_is_sentence(block))
            continue;
        uint32_t box = message_of(choice, block);
        for (unsigned depth = 0; depth < WRAPPERS_MAX && !recurs(table, markup_of(choice, box)); depth++)
            box = choice->outline->boxes[box].parent;
        uint64_t markup = markup_of(choice, box);
        if (!recurs(table, markup)) continue;
        lead += markup == leader ? block->text.size : -(int64_t)block->text.size;
        if (lead >= 0) continue;
        leader = markup;
        lead = -lead;
    }
    return leader;
}

// Returns whether there are any posts.
static bool find_entries(select_choice *choice) {
    const select_outline *outline = choice->outline;
    sighting table[SLOTS] = {0};
    bool has_posts = false;
    for (uint32_t index = 1; index < outline->box_count; index++) {
        const select_box *box = &outline->boxes[index];
        bool has_twins = choice->layout->boxes[index].item == index;
        choice->states[index].is_post = has_twins && resembles_post(choice, index);
        if (choice->states[index].is_post) choice->states[box->parent].child_post = index;
        // To keep text, a name is evidence enough.
        bool is_named = has_twins && box->hints & POST_NAMES;
        if (!choice->states[index].is_post && !is_named) continue;
        has_posts = true;
        if (box->signature != box->element) note(table, box->signature, index);
    }
    for (uint32_t index = 1; has_posts && index < outline->box_count; index++) {
        const select_box *box = &outline->boxes[index];
        // A highlighted or accepted post has a class of its own, and so no twins.
        uint32_t sibling = choice->states[box->parent].child_post;
        bool is_among_posts =
            sibling != 0 && outline->boxes[sibling].element == box->element && resembles_post(choice, index);
        bool is_entry = choice->states[index].is_post || is_among_posts || recurs(table, box->signature);
        choice->states[index].entry = is_entry ? index : choice->states[box->parent].entry;
    }
    return has_posts;
}

void mocra_select_find_posts(select_choice *choice) {
    const select_outline *outline = choice->outline;
    uint64_t markup = find_entries(choice) ? find_message_markup(choice) : 0;
    for (uint32_t index = 1; markup != 0 && index < outline->box_count; index++) {
        const select_box_state *parent = &choice->states[outline->boxes[index].parent];
        bool is_message = parent->entry != 0 && markup_of(choice, index) == markup;
        choice->states[index].message = is_message ? index : parent->message;
    }
}

// Whether most text of the messages is kept. If not, they are the comments or teasers beside other content.
static bool are_messages_content(const select_choice *choice) {
    int64_t balance = 0;
    for (uint32_t index = 0; index < choice->outline->block_count; index++) {
        const select_block *block = &choice->outline->blocks[index];
        if (choice->states[block->box].message == 0) continue;
        // A page builder wraps every part of a page alike, even its headline.
        if (index == choice->layout->headline &&
            choice->outline->boxes[choice->states[block->box].message].totals.blocks == 1 &&
            select_is_title(choice, index))
            return false;
        balance += choice->chosen[index] ? block->text.size : -(int64_t)block->text.size;
    }
    return balance > 0;
}

// Whether a block is neither a quotation nor in one of the site's boxes within its message.
static bool is_own_text(const select_choice *choice, const select_block *block, uint32_t message) {
    const select_box *box = &choice->outline->boxes[block->box];
    if (box->is_inline && !box->is_in_link && box->signature != box->element) return false;
    return message_of(choice, block) == message && select_strengths(choice->layout, block->box)[HINT_QUOTE] ==
                                                       select_strengths(choice->layout, message)[HINT_QUOTE];
}

// A forum replaces a pasted URL with a preview of its page. The preview's title is then the only link to it.
static bool is_preview_title(const select_choice *choice, uint32_t index) {
    static const select_hint apart[] = {HINT_ADVERT, HINT_RELATED, HINT_SIGNATURE, HINT_AUTHOR, HINT_QUOTE};
    const select_block *block = &choice->outline->blocks[index];
    const uint8_t *own = select_strengths(choice->layout, block->box);
    const uint8_t *around = select_strengths(choice->layout, choice->states[block->box].message);
    if (!select_is_title(choice, index) || block->host_links != 1 || !select_is_linked(block)) return false;
    for (size_t at = 0; at < sizeof apart / sizeof *apart; at++)
        if (own[apart[at]] != around[apart[at]]) return false;
    return own[HINT_ASIDE] != around[HINT_ASIDE] && choice->layout->blocks[index].first_copy == index;
}

// The likeliest paragraph of an opening post before the block `end`, or MOCRA_SELECT_NONE if text is chosen
// there already. A text that is cut off is the teaser of another thread.
static uint32_t find_lost_opening(const select_choice *choice, uint32_t end) {
    uint32_t best = MOCRA_SELECT_NONE;
    float best_probability = OPENING_PROBABILITY_MIN;
    uint32_t start = choice->layout->headline < end ? choice->layout->headline : 0;
    for (uint32_t index = start; index < end; index++) {
        const select_block *block = &choice->outline->blocks[index];
        const select_box_state *state = &choice->states[block->box];
        if (state->is_frame || state->is_concealed || block->text.size < OPENING_SIZE_MIN ||
            block->text.ends_in_ellipsis || select_is_title(choice, index))
            continue;
        if (choice->chosen[index]) return MOCRA_SELECT_NONE;
        if (!(state->names & POST_NAMES) || choice->probabilities[index] <= best_probability) continue;
        best = index;
        best_probability = choice->probabilities[index];
    }
    return best;
}

// An opening post may have other markup than its replies, which then outweigh it in the model's choice.
static void keep_opening(select_choice *choice) {
    const select_outline *outline = choice->outline;
    uint32_t end = 0;
    for (; end < outline->block_count; end++) {
        const select_box_state *state = &choice->states[outline->blocks[end].box];
        if (state->message != 0 || state->is_in_comments) break;
    }
    uint32_t best = find_lost_opening(choice, end);
    if (best == MOCRA_SELECT_NONE) return;
    const select_block_layout *places = choice->layout->blocks;
    for (uint32_t index = 0; index < end; index++) {
        const select_box_state *state = &choice->states[outline->blocks[index].box];
        if (state->is_frame || state->is_concealed) continue;
        choice->chosen[index] |= places[index].first_alike == places[best].first_alike;
    }
}

void mocra_select_keep_messages(select_choice *choice) {
    const select_outline *outline = choice->outline;
    if (!are_messages_content(choice)) return;
    keep_opening(choice);
    // The second pass keeps the messages that have no text of their own, but perhaps an attachment.
    for (unsigned pass = 0; pass < 2; pass++) {
        select_sum_chosen(choice);
        for (uint32_t index = 0; index < outline->block_count; index++) {
            const select_block *block = &outline->blocks[index];
            const select_box_state *state = &choice->states[block->box];
            if (state->message == 0 || state->is_frame || state->is_concealed) continue;
            choice->chosen[index] |= pass == 0
                                         ? is_own_text(choice, block, state->message)
                                         : select_chosen_size(choice, &outline->boxes[state->message]) == 0;
        }
    }
    for (uint32_t index = 0; index < outline->block_count; index++) {
        const select_box_state *state = &choice->states[outline->blocks[index].box];
        if (state->message == 0 || state->is_concealed || choice->states[state->message].is_frame) continue;
        choice->chosen[index] |= is_preview_title(choice, index);
    }
}
