// Looks up the elements whose names fit a word.
#ifndef MOCRA_NAMES_H
#define MOCRA_NAMES_H

#include "mocra_html_elements.h"
#include "words.h"

// A perfect hash into 1,024 slots. The multiplier was found by search. If a new name collides, the table
// fails to compile.
#define NAME_SLOT(word) ((word)*0xbba86df75009c0a9U >> 54)

extern const uint8_t html_slot_elements[1024];
extern const uint64_t html_element_words[MOCRA_HTML_ELEMENTS_END];

static inline mocra_html_element short_element(uint64_t word) {
    mocra_html_element found = html_slot_elements[NAME_SLOT(word)];
    return html_element_words[found] == word ? found : MOCRA_HTML_OTHER;
}

#endif
