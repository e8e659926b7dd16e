// Short strings from a page: decoded, valid UTF-8, with collapsed white space and a bounded length.
#ifndef MOCRA_METADATA_TEXT_H
#define MOCRA_METADATA_TEXT_H

#include "../selection/select_bytes.h"

enum { METADATA_TEXT_BYTES_MAX = 2048 };

typedef struct metadata_text {
    size_t length;
    // White space was read, and is written before the next character.
    bool has_gap;
    // The source was longer than the limit.
    bool is_cut;
    uint8_t data[METADATA_TEXT_BYTES_MAX];
} metadata_text;

static inline byte_span metadata_span(const metadata_text *text) {
    return (byte_span){text->data, text->length};
}

static inline void metadata_clear(metadata_text *text) {
    text->length = 0;
    text->has_gap = text->is_cut = false;
}

// Appends bytes that need no decoding. They must not lie in `text`.
void mocra_metadata_append(metadata_text *text, byte_span bytes);

// Appends bytes that may have character references.
void mocra_metadata_append_html(metadata_text *text, byte_span bytes, mocra_html_form form);

// Replaces the text by `bytes`, which are valid UTF-8 and may lie in it.
void mocra_metadata_set(metadata_text *text, byte_span bytes);

// Replaces the text by an attribute's value, and returns whether that is not empty.
bool mocra_metadata_set_attribute(metadata_text *text, const mocra_html_tree *tree, uint32_t node,
                                  const char *name);

// Replaces the text by that of a node, visiting a bounded number of descendants.
void mocra_metadata_set_node(metadata_text *text, const mocra_html_tree *tree, uint32_t node);

// Removes ASCII bytes of `set` from both ends.
byte_span mocra_metadata_trim(byte_span span, const char *set);

// The share, in percent, of the words of `part` that `whole` has too. It is 0 if `part` has no words.
unsigned mocra_metadata_overlap(byte_span part, byte_span whole);

// The number of words, where each Chinese or Japanese character is one.
size_t mocra_metadata_word_count(byte_span span);

static inline bool metadata_same_words(byte_span first, byte_span second) {
    return mocra_metadata_overlap(first, second) == 100 && mocra_metadata_overlap(second, first) == 100;
}

#endif
