// Classifies one element by its tag and attributes.
#ifndef MOCRA_SELECT_ELEMENT_H
#define MOCRA_SELECT_ELEMENT_H

#include "mocra_content_select.h"
#include "mocra_markup_cache.h"
#include "select_bytes.h"
#include "select_outline.h"

enum { SELECT_CACHED_TAGS = 512 };

typedef struct select_classifier {
    const select_dictionary *hints;
    const uint8_t *source;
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
        bool is_inline;
        bool is_opaque;
        bool names_notice;
        bool links_to_fragment;
        bool links_to_host;
        bool links_to_document;
        uint8_t microdata;
    } tag_results[SELECT_CACHED_TAGS];
} select_classifier;

// Fills in the hints, signature, display and link kind of `box`, whose `node` is set.
void mocra_select_classify(select_classifier *classifier, const mocra_html_tree *tree, select_box *box);

#endif
