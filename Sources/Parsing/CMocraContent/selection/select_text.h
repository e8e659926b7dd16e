// Counts the words and punctuation of text in any script.
#ifndef MOCRA_SELECT_TEXT_H
#define MOCRA_SELECT_TEXT_H

#include "select_outline.h"

enum { SELECT_WORD_SET_BITS = 14, SELECT_RUN_SET_BITS = 18 };

typedef enum select_source { SOURCE_BODY = 0, SOURCE_TITLE = 1, SOURCE_DESCRIPTION = 2 } select_source;

typedef struct select_vocabulary {
    const select_dictionary *topics;
    // The version for this processor.
    size_t (*count_chunk)(struct select_vocabulary *, const uint8_t *, size_t, select_text *);
    // The end of the page's last text. The bytes after another text may be read up to here.
    const uint8_t *end;
    // By a word's hash, the sources that have it.
    uint8_t sources[1 << SELECT_WORD_SET_BITS];
    // A bit for the hash of each run of four words in the body so far.
    uint8_t runs[(1 << SELECT_RUN_SET_BITS) / 8];
} select_vocabulary;

// Prepares a zeroed vocabulary for the texts of a page.
void mocra_select_vocabulary_init(select_vocabulary *vocabulary, const mocra_html_tree *tree);

// Adds undecoded HTML text to `text`. The words of a title or description are remembered in `vocabulary`.
void mocra_select_count_text(select_vocabulary *vocabulary, select_source source, const uint8_t *data,
                             size_t length, select_text *text);

// Writes a byte other than 0 for each letter or digit of undecoded HTML text, and returns their number. Texts
// that differ only in spacing, punctuation or ASCII case give the same bytes. `out` may be `data`.
size_t mocra_select_copy_letters(const uint8_t *data, size_t length, uint8_t *out);

// Whether undecoded HTML text is all white space, including no-break spaces.
bool mocra_select_is_blank(const uint8_t *data, size_t length);

#endif
