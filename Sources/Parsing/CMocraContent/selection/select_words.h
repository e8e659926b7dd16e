// The words that hint at a page part's role, in class names and in text.
#ifndef MOCRA_SELECT_WORDS_H
#define MOCRA_SELECT_WORDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// What an element's tag, role or class names suggest. The model depends on this order.
typedef enum select_hint {
    // From class names.
    HINT_MENU,
    HINT_BREADCRUMB,
    HINT_BOTTOM,
    HINT_TOP,
    HINT_SIDEBAR,
    HINT_WIDGET,
    HINT_COMMENT,
    HINT_REPLY,
    HINT_POST,
    HINT_THREAD,
    HINT_RELATED,
    HINT_SHARE,
    HINT_ADVERT,
    HINT_SUBSCRIBE,
    HINT_POPUP,
    HINT_CONSENT,
    HINT_BYLINE,
    HINT_AUTHOR,
    HINT_SIGNATURE,
    HINT_TAGS,
    HINT_CONTENT,
    HINT_PRIMARY,
    HINT_STORY,
    HINT_PROSE,
    HINT_DESCRIPTION,
    HINT_TITLE,
    HINT_CAPTION,
    HINT_PRODUCT,
    HINT_PRICE,
    HINT_REVIEW,
    HINT_CARD,
    HINT_LIST,
    HINT_FILTER,
    HINT_PAGER,
    HINT_CAROUSEL,
    HINT_ACCORDION,
    HINT_ACTION,
    HINT_CONTENTS,
    HINT_INVISIBLE,
    HINT_TECHNICAL,
    HINT_HERO,
    HINT_ACCOUNT,
    HINT_LEGAL,
    // From tags, roles and other attributes.
    HINT_NAV,
    HINT_ASIDE,
    HINT_FOOTER,
    HINT_HEADER,
    HINT_MAIN,
    HINT_ARTICLE,
    HINT_FORM,
    HINT_ITEM,
    HINT_TABLE,
    HINT_QUOTE,
    HINT_FIGURE,
    HINT_CODE,
    HINT_CONTROL,
    HINT_HEADING,
    HINT_LINK,
    HINT_HIDDEN,
    HINT_ARIA_HIDDEN,
    HINT_NOSCRIPT,
    HINT_DIALOG,
    HINT_DEFINITIONS,
    HINT_ARTICLE_BODY,
    HINT_COUNT,
} select_hint;

_Static_assert(HINT_COUNT <= 64, "hints are bits of a uint64_t");
#define MOCRA_HINT(name) (UINT64_C(1) << HINT_##name)

// What a word of text is typical of. The model depends on this order.
typedef enum select_topic {
    TOPIC_GRAMMAR,
    TOPIC_FIRST_PERSON,
    TOPIC_ADDRESS,
    TOPIC_LEGAL,
    TOPIC_SUBSCRIBE,
    TOPIC_SHARE,
    TOPIC_RELATED,
    TOPIC_COMMENT,
    TOPIC_ACCOUNT,
    TOPIC_SHOP,
    TOPIC_REVIEW,
    TOPIC_DATE,
    TOPIC_CREDIT,
    TOPIC_ACTION,
    TOPIC_DETAILS,
    TOPIC_SCRIPTING,
    TOPIC_COUNT,
} select_topic;

enum {
    SELECT_WORD_SLOT_BITS = 11,
    SELECT_WORD_SLOTS = 1 << SELECT_WORD_SLOT_BITS,
    SELECT_WORD_MOVED_BITS = 13
};

// A hash table whose keys are the first eight bytes of a word, the first in the lowest byte.
typedef struct select_dictionary {
    uint64_t keys[SELECT_WORD_SLOTS];
    uint8_t values[SELECT_WORD_SLOTS];
    // By a longer hash than the slot's: whether a collision has moved a key on from its first slot.
    bool is_moved[1 << SELECT_WORD_MOVED_BITS];
} select_dictionary;

// Both are built on first use.
const select_dictionary *mocra_select_hints(void);
const select_dictionary *mocra_select_topics(void);

// The key of a word of `length` ASCII letters and digits, from the eight bytes at its start.
static inline uint64_t select_word_key(uint64_t bytes, size_t length) {
    static const uint64_t masks[] = {
        0, 0xff, 0xffff, 0xffffff, 0xffffffff, 0xffffffffff, 0xffffffffffff, 0xffffffffffffff, UINT64_MAX,
    };
    return (bytes | UINT64_C(0x2020202020202020)) & masks[length < 8 ? length : 8];
}

static inline uint64_t select_word_hash(uint64_t key) {
    return key * UINT64_C(0x9e3779b97f4a7c15);
}

// The slot that has the key, if any has. Few lookups probe further, so the branch is predictable.
static inline uint32_t select_word_slot(const select_dictionary *dictionary, uint64_t key) {
    uint64_t hash = select_word_hash(key);
    uint32_t slot = (uint32_t)(hash >> (64 - SELECT_WORD_SLOT_BITS));
    if (dictionary->is_moved[hash >> (64 - SELECT_WORD_MOVED_BITS)])
        while (dictionary->keys[slot] != key && dictionary->keys[slot] != 0)
            slot = (slot + 1) % SELECT_WORD_SLOTS;
    return slot;
}

// The bit of the word's hint or topic, or 0. No word's key is 0.
static inline uint64_t select_word_bit(const select_dictionary *dictionary, uint64_t key) {
    uint32_t slot = select_word_slot(dictionary, key);
    return (uint64_t)(dictionary->keys[slot] == key) << dictionary->values[slot];
}

// The hints of a `class` or `id` value. `readable` bytes may be read, which are at least `length`.
uint64_t mocra_select_name_hints(const select_dictionary *hints, const uint8_t *name, size_t length,
                                 size_t readable);

#endif
