// The model misses replies that are short, or only a link. The kept posts show which markup holds a message.
#include "select_choice.h"

enum { WRAPPERS_MAX = 6, SLOT_BITS = 9, PROBES_MAX = 8, SLOTS = (1 << SLOT_BITS) + PROBES_MAX };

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

// One of several like boxes with links and two of these: a date, an author's portrait and a telling name.
static bool is_post(const select_choice *choice, uint32_t index) {
    const select_box *box = &choice->outline->boxes[index];
    const select_totals *totals = &box->totals;
    if (choice->layout->boxes[index].item != index || totals->links == 0) return false;
    if (select_box_has(box, choice->layout->headline)) return false;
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

// An author's paragraphs and lists have no class, unlike the site's box around them.
static uint32_t message_of(const select_choice *choice, const select_block *block) {
    uint32_t index = block->container;
    for (unsigned depth = 0; depth < WRAPPERS_MAX; depth++) {
        const select_box *box = &choice->outline->boxes[index];
        if (box->signature != box->element || choice->states[box->parent].entry == box->parent) break;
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
        choice->states[index].is_post = is_post(choice, index);
        // To keep text, a name is evidence enough.
        bool is_named = choice->layout->boxes[index].item == index && box->hints & POST_NAMES;
        if (!choice->states[index].is_post && !is_named) continue;
        has_posts = true;
        if (box->signature != box->element) note(table, box->signature, index);
    }
    for (uint32_t index = 1; has_posts && index < outline->box_count; index++) {
        const select_box *box = &outline->boxes[index];
        bool is_entry = choice->states[index].is_post || recurs(table, box->signature);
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

void mocra_select_keep_messages(select_choice *choice) {
    const select_outline *outline = choice->outline;
    if (!are_messages_content(choice)) return;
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
}
