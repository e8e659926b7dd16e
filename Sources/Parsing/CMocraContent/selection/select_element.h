// Classifies one element by its tag and attributes.
#ifndef MOCRA_SELECT_ELEMENT_H
#define MOCRA_SELECT_ELEMENT_H

#include "mocra_content_select.h"
#include "mocra_markup_cache.h"
#include "select_bytes.h"
#include "select_outline.h"

enum { SELECT_CACHED_TAGS = 512 };

// The one-byte fields of a box that its tag decides.
enum {
    SELECT_FLAGS_START = offsetof(select_box, element),
    SELECT_FLAGS_END = offsetof(select_box, is_in_link)
};

typedef struct select_classifier {
    const select_dictionary *hints;
    const uint8_t *source;
    // The bytes after a name may be read up to here.
    const uint8_t *end;
    // The values of `class`, `id` and the like.
    markup_cache names;
    struct select_cached_name {
        uint64_t hints;
        // A class turns a box's signature S into S * factor + term.
        uint32_t factor;
        uint32_t term;
        // These are read only for classes, and the second only for those of blocks.
        bool has_signature;
        bool has_notice;
        bool names_notice;
    } name_results[MARKUP_CACHE_SLOTS + 1];
    const mocra_html_tags *tags;
    // By the number of a tag, modulo the size.
    struct select_cached_tag {
        uint64_t hints;
        uint32_t number;
        uint32_t signature;
        uint8_t flags[SELECT_FLAGS_END - SELECT_FLAGS_START];
    } tag_results[SELECT_CACHED_TAGS];
} select_classifier;

// `select_classify` without its cache.
void mocra_select_read_tag(select_classifier *classifier, const mocra_html_tree *tree, select_box *box);

// Fills in the hints, signature, display and link kind of `box`, whose `node` is set.
static inline void select_classify(select_classifier *classifier, const mocra_html_tree *tree,
                                   select_box *box) {
    uint32_t number = classifier->tags->numbers[box->node];
    struct select_cached_tag *tag = &classifier->tag_results[number % SELECT_CACHED_TAGS];
    if (tag->number == number) {
        box->hints = tag->hints;
        box->signature = tag->signature;
        memcpy((uint8_t *)box + SELECT_FLAGS_START, tag->flags, sizeof tag->flags);
        return;
    }
    mocra_select_read_tag(classifier, tree, box);
    tag->hints = box->hints;
    tag->number = number;
    tag->signature = box->signature;
    memcpy(tag->flags, (uint8_t *)box + SELECT_FLAGS_START, sizeof tag->flags);
}

#endif
