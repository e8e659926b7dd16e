// A page reduced to what selection needs: its rendered elements (boxes) and its runs of inline text (blocks).
#ifndef MOCRA_SELECT_OUTLINE_H
#define MOCRA_SELECT_OUTLINE_H

#include "mocra_html_tree.h"
#include "select_genre.h"
#include "select_words.h"

#define MOCRA_SELECT_NONE UINT32_MAX

// Sums over the blocks and elements in a box.
typedef struct select_totals {
    // Letters and digits. A Chinese or Japanese character counts as three.
    uint32_t size;
    uint32_t link_size;
    // The size of the blocks that read as sentences.
    uint32_t prose_size;
    uint32_t blocks;
    uint32_t links;
    uint32_t images;
    uint32_t controls;
    uint32_t headings;
    uint32_t prices;
    uint32_t dates;
    // Linked headings and texts cut off by an ellipsis.
    uint32_t teasers;
    uint32_t words;
    uint32_t title_words;
    uint32_t first_person_words;
    // Words of notices and invitations, and words that surround posts and reviews.
    uint32_t notice_words;
    uint32_t post_words;
    uint32_t review_words;
    uint32_t description_pairs;
    uint32_t repeated_words;
} select_totals;

// What microdata says about an element.
typedef enum select_microdata {
    // Its property is a body, an ingredient, a step or an answer.
    MICRODATA_CONTENT = 1,
    MICRODATA_DESCRIPTION = 2,
    // It begins an item, and that item is a product.
    MICRODATA_ITEM = 4,
    MICRODATA_PRODUCT = 8,
} select_microdata;

// Boxes are numbered in document order. Box 0 is the document. An inline element that only continues a
// block's text has no box.
typedef struct select_box {
    uint64_t hints;
    // The hints of all elements in it.
    uint64_t inner_hints;
    uint32_t node;
    uint32_t parent;
    // The nearest ancestor that has more blocks, which skips mere wrappers.
    uint32_t outer;
    // The box's blocks are `totals.blocks` consecutive ones from here.
    uint32_t first_block;
    // The block of the last text before the box, or MOCRA_SELECT_NONE.
    uint32_t previous_block;
    // A hash of the tag and the first class name.
    uint32_t signature;
    select_totals totals;
    // `pre` also stands for the other elements that show a listing.
    uint8_t element;
    bool is_inline;
    // Its children are left out of the outline.
    bool is_opaque;
    // Its class or role is that of a note, a warning or the like. Not set on inline elements.
    bool names_notice;
    // Set on the link itself.
    bool links_to_fragment;
    bool links_to_host;
    // It is, or is in, a link to a PDF or an office file.
    bool links_to_document;
    // Bits of `select_microdata`. Descendants inherit MICRODATA_CONTENT and MICRODATA_PRODUCT.
    uint8_t microdata;
    bool is_in_link;
} select_box;

typedef struct select_text {
    uint32_t size;
    uint32_t words;
    uint32_t capitalized_words;
    uint32_t digits;
    uint32_t commas;
    uint32_t stops;
    uint32_t symbols;
    uint32_t currencies;
    // Words that the page's title has too, and pairs of words that its description has.
    uint32_t title_words;
    uint32_t description_pairs;
    // Words that end a run of four which the page has had before.
    uint32_t repeated_words;
    uint32_t hash;
    uint32_t last_word_hash;
    // 16 bits for each of the last four words.
    uint64_t run;
    // The last character that is not white space. Full-width punctuation is mapped to ASCII.
    uint8_t last;
    bool ends_in_ellipsis;
    uint8_t topics[TOPIC_COUNT];
} select_text;

typedef struct select_block {
    select_text text;
    // The innermost box that has all of the text, and the innermost such box that is not inline. For the
    // only block of a heading, the latter is that heading.
    uint32_t box;
    uint32_t container;
    uint32_t link_size;
    uint32_t links;
    // The part of `link_size` that leads to documents.
    uint32_t document_size;
    uint32_t fragment_links;
    uint32_t host_links;
    uint32_t emphasis_size;
    uint32_t breaks;
    // Images since the previous block.
    uint32_t images_before;
    // Microdata names some of its text as content.
    bool is_declared;
    // The hints of the inline elements in it.
    uint64_t inline_hints;
} select_block;

// What a page declares itself to be, in Open Graph or JSON-LD.
typedef enum select_page_kind {
    PAGE_ARTICLE,
    PAGE_PRODUCT,
    PAGE_COLLECTION,
    PAGE_DISCUSSION,
    PAGE_KIND_COUNT,
} select_page_kind;

typedef struct select_outline {
    const mocra_html_tree *tree;
    select_box *boxes;
    select_block *blocks;
    // By node: the block of a text, or MOCRA_SELECT_NONE if the text is blank or not rendered.
    uint32_t *block_of;
    uint32_t box_count;
    uint32_t block_count;
    uint32_t title_words;
    bool kinds[PAGE_KIND_COUNT];
    bool has_linked_data;
    select_address address;
    // A bit for each genre in the classes of `body`.
    uint8_t body_genres;
} select_outline;

// Returns 0, or -ENOMEM with nothing to free.
int mocra_select_outline_init(select_outline *outline, const mocra_html_tree *tree);

void mocra_select_outline_free(select_outline *outline);

static inline bool select_box_has(const select_box *box, uint32_t block) {
    return block - box->first_block < box->totals.blocks;
}

static inline bool select_is_heading(uint8_t element) {
    return element >= MOCRA_HTML_H1 && element <= MOCRA_HTML_H6;
}

static inline bool select_is_prose(const select_block *block) {
    const select_text *text = &block->text;
    return text->size >= 40 && block->link_size < text->size / 2 &&
           (text->stops + text->commas > 0 || text->size >= 120);
}

#endif
