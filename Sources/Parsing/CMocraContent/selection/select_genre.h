// Guesses the type of a page from the URL that it gives as its own, and from the classes of its `body`.
#ifndef MOCRA_SELECT_GENRE_H
#define MOCRA_SELECT_GENRE_H

#include "select_bytes.h"

// The model depends on this order.
typedef enum select_genre {
    GENRE_PRODUCT,
    GENRE_LISTING,
    GENRE_THREAD,
    GENRE_STORY,
    GENRE_SERVICE,
    GENRE_COUNT,
} select_genre;

typedef struct select_address {
    bool is_known;
    // A bit for each genre that the path names.
    uint8_t genres;
    uint32_t segments;
    // The words of the longest segment.
    uint32_t slug_words;
} select_address;

// Only an absolute URL is known.
select_address mocra_select_read_address(byte_span url);

// A bit for each genre that a word of `text` names.
uint8_t mocra_select_genres(byte_span text);

#endif
