// See mocra_html_elements.h.
#include "mocra_html_elements.h"

#include <string.h>

#include "bytes.h"
#include "names.h"

const uint16_t mocra_html_traits[MOCRA_HTML_ELEMENTS_END] = {
#define TRAITS_ROW(NAME, TRAITS, ...) [MOCRA_HTML_##NAME] = TRAITS,
    MOCRA_HTML_SHORT_ELEMENTS(TRAITS_ROW) MOCRA_HTML_LONG_ELEMENTS(TRAITS_ROW)
#undef TRAITS_ROW
};

static mocra_html_element long_element(const uint8_t *name, size_t length) {
    static const struct {
        const char *name;
        size_t length;
        mocra_html_element element;
    } elements[] = {
#define LONG_ROW(NAME, TRAITS, TEXT) {TEXT, sizeof(TEXT) - 1, MOCRA_HTML_##NAME},
        MOCRA_HTML_LONG_ELEMENTS(LONG_ROW)
#undef LONG_ROW
    };
    for (size_t i = 0; i < sizeof(elements) / sizeof(*elements); i++)
        if (elements[i].length == length && equals_lower(name, elements[i].name, length))
            return elements[i].element;
    return MOCRA_HTML_OTHER;
}

const uint64_t html_element_words[MOCRA_HTML_ELEMENTS_END] = {
#define WORD_ROW(NAME, TRAITS, ...) [MOCRA_HTML_##NAME] = WORD(__VA_ARGS__),
    MOCRA_HTML_SHORT_ELEMENTS(WORD_ROW)
#undef WORD_ROW
};

_Static_assert(MOCRA_HTML_ELEMENTS_END <= UINT8_MAX, "an element is a byte here");
const uint8_t html_slot_elements[1024] = {
#define ELEMENT_ROW(NAME, TRAITS, ...) [NAME_SLOT(WORD(__VA_ARGS__))] = MOCRA_HTML_##NAME,
    MOCRA_HTML_SHORT_ELEMENTS(ELEMENT_ROW)
#undef ELEMENT_ROW
};

mocra_html_element mocra_html_element_named(const uint8_t *name, size_t length) {
    if (length > 8) return long_element(name, length);
    // A trailing NUL would be indistinguishable from the word's padding.
    if (length == 0 || name[length - 1] == '\0') return MOCRA_HTML_OTHER;
    return short_element(word_of(name, length));
}

const char *mocra_html_element_name(mocra_html_element element) {
    // Short names are lists of characters, not strings. The array's zero padding terminates them.
    static const char names[MOCRA_HTML_ELEMENTS_END][16] = {
#define NAME_ROW(NAME, TRAITS, ...) [MOCRA_HTML_##NAME] = {__VA_ARGS__},
        MOCRA_HTML_SHORT_ELEMENTS(NAME_ROW) MOCRA_HTML_LONG_ELEMENTS(NAME_ROW)
#undef NAME_ROW
    };
    return names[element];
}
