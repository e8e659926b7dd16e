// Classifies one element by its tag and attributes.
#ifndef MOCRA_SELECT_ELEMENT_H
#define MOCRA_SELECT_ELEMENT_H

#include "mocra_content_select.h"
#include "mocra_tag_cache.h"
#include "select_bytes.h"
#include "select_outline.h"

enum { SELECT_NAME_CACHE_BITS = 9 };

typedef struct select_classifier {
    const select_dictionary *hints;
    // Pages repeat their `class` values, so the results are cached.
    struct select_cached_name {
        byte_span name;
        uint64_t hints;
    } cache[1 << SELECT_NAME_CACHE_BITS];
    tag_cache tags;
    struct select_cached_tag {
        uint64_t hints;
        uint32_t signature;
        bool is_inline;
        bool is_opaque;
        bool names_notice;
        bool links_to_fragment;
        bool links_to_host;
        bool links_to_document;
        uint8_t microdata;
    } tag_results[TAG_CACHE_SLOTS + 1];
} select_classifier;

// Fills in the hints, signature, display and link kind of `box`, whose `node` is set.
void mocra_select_classify(select_classifier *classifier, const mocra_html_tree *tree, select_box *box);

#endif
