// The elements that have special parsing rules: HTML Standard, sections 13.2.4.2, 13.2.4.3 and 13.2.6.
#ifndef MOCRA_HTML_ELEMENTS_H
#define MOCRA_HTML_ELEMENTS_H

#include <stddef.h>
#include <stdint.h>

// An element's parsing categories.
typedef enum mocra_html_trait {
    MOCRA_HTML_SPECIAL = 1 << 0,       // stops the search for an end tag's open element
    MOCRA_HTML_FORMATTING = 1 << 1,    // is reopened after an implicit close
    MOCRA_HTML_EMPTY = 1 << 2,         // has no content, and no end tag
    MOCRA_HTML_BREAKS_OUT = 1 << 3,    // ends SVG and MathML
    MOCRA_HTML_BOUNDS_SCOPE = 1 << 4,  // ends the search for an element in scope
    MOCRA_HTML_BLOCK = 1 << 5,         // its start tag closes an open paragraph
    MOCRA_HTML_ENDS_IMPLIED = 1 << 6,  // has an implied end tag
    MOCRA_HTML_HEADING = 1 << 7,
    MOCRA_HTML_TABLE_PART = 1 << 8,  // has no text of its own
} mocra_html_trait;

// X(NAME, traits, letters…): names of up to eight bytes.
#define MOCRA_HTML_SHORT_ELEMENTS(X)                                                                        \
    X(A, MOCRA_HTML_FORMATTING, 'a')                                                                        \
    X(ADDRESS, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 'a', 'd', 'd', 'r', 'e', 's', 's')                    \
    X(APPLET, MOCRA_HTML_SPECIAL | MOCRA_HTML_BOUNDS_SCOPE, 'a', 'p', 'p', 'l', 'e', 't')                   \
    X(AREA, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY, 'a', 'r', 'e', 'a')                                      \
    X(ARTICLE, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 'a', 'r', 't', 'i', 'c', 'l', 'e')                    \
    X(ASIDE, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 'a', 's', 'i', 'd', 'e')                                \
    X(B, MOCRA_HTML_FORMATTING | MOCRA_HTML_BREAKS_OUT, 'b')                                                \
    X(BASE, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY, 'b', 'a', 's', 'e')                                      \
    X(BASEFONT, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY, 'b', 'a', 's', 'e', 'f', 'o', 'n', 't')              \
    X(BGSOUND, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY, 'b', 'g', 's', 'o', 'u', 'n', 'd')                    \
    X(BIG, MOCRA_HTML_FORMATTING | MOCRA_HTML_BREAKS_OUT, 'b', 'i', 'g')                                    \
    X(BODY, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT, 'b', 'o', 'd', 'y')                                 \
    X(BR, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY | MOCRA_HTML_BREAKS_OUT, 'b', 'r')                          \
    X(BUTTON, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 'b', 'u', 't', 't', 'o', 'n')                          \
    X(CAPTION, MOCRA_HTML_SPECIAL | MOCRA_HTML_BOUNDS_SCOPE, 'c', 'a', 'p', 't', 'i', 'o', 'n')             \
    X(CENTER, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_BLOCK, 'c', 'e', 'n', 't', 'e', 'r')  \
    X(CODE, MOCRA_HTML_FORMATTING | MOCRA_HTML_BREAKS_OUT, 'c', 'o', 'd', 'e')                              \
    X(COL, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY, 'c', 'o', 'l')                                            \
    X(COLGROUP, MOCRA_HTML_SPECIAL, 'c', 'o', 'l', 'g', 'r', 'o', 'u', 'p')                                 \
    X(DD, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_ENDS_IMPLIED, 'd', 'd')                   \
    X(DESC, 0, 'd', 'e', 's', 'c')                                                                          \
    X(DETAILS, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 'd', 'e', 't', 'a', 'i', 'l', 's')                    \
    X(DIALOG, MOCRA_HTML_BLOCK, 'd', 'i', 'a', 'l', 'o', 'g')                                               \
    X(DIR, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 'd', 'i', 'r')                                            \
    X(DIV, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_BLOCK, 'd', 'i', 'v')                    \
    X(DL, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_BLOCK, 'd', 'l')                          \
    X(DT, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_ENDS_IMPLIED, 'd', 't')                   \
    X(EM, MOCRA_HTML_FORMATTING | MOCRA_HTML_BREAKS_OUT, 'e', 'm')                                          \
    X(EMBED, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY | MOCRA_HTML_BREAKS_OUT, 'e', 'm', 'b', 'e', 'd')        \
    X(FIELDSET, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 'f', 'i', 'e', 'l', 'd', 's', 'e', 't')              \
    X(FIGURE, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 'f', 'i', 'g', 'u', 'r', 'e')                          \
    X(FONT, MOCRA_HTML_FORMATTING, 'f', 'o', 'n', 't')                                                      \
    X(FOOTER, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 'f', 'o', 'o', 't', 'e', 'r')                          \
    X(FORM, MOCRA_HTML_SPECIAL, 'f', 'o', 'r', 'm')                                                         \
    X(FRAME, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY, 'f', 'r', 'a', 'm', 'e')                                \
    X(FRAMESET, MOCRA_HTML_SPECIAL, 'f', 'r', 'a', 'm', 'e', 's', 'e', 't')                                 \
    X(H1, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_HEADING, 'h', '1')                        \
    X(H2, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_HEADING, 'h', '2')                        \
    X(H3, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_HEADING, 'h', '3')                        \
    X(H4, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_HEADING, 'h', '4')                        \
    X(H5, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_HEADING, 'h', '5')                        \
    X(H6, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_HEADING, 'h', '6')                        \
    X(HEAD, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT, 'h', 'e', 'a', 'd')                                 \
    X(HEADER, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 'h', 'e', 'a', 'd', 'e', 'r')                          \
    X(HGROUP, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 'h', 'g', 'r', 'o', 'u', 'p')                          \
    X(HR, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY | MOCRA_HTML_BREAKS_OUT, 'h', 'r')                          \
    X(HTML, MOCRA_HTML_SPECIAL | MOCRA_HTML_BOUNDS_SCOPE, 'h', 't', 'm', 'l')                               \
    X(I, MOCRA_HTML_FORMATTING | MOCRA_HTML_BREAKS_OUT, 'i')                                                \
    X(IFRAME, MOCRA_HTML_SPECIAL, 'i', 'f', 'r', 'a', 'm', 'e')                                             \
    X(IMAGE, 0, 'i', 'm', 'a', 'g', 'e')                                                                    \
    X(IMG, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY | MOCRA_HTML_BREAKS_OUT, 'i', 'm', 'g')                    \
    X(INPUT, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY, 'i', 'n', 'p', 'u', 't')                                \
    X(KEYGEN, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY, 'k', 'e', 'y', 'g', 'e', 'n')                          \
    X(LI, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_ENDS_IMPLIED, 'l', 'i')                   \
    X(LINK, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY, 'l', 'i', 'n', 'k')                                      \
    X(LISTING, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_BLOCK, 'l', 'i', 's', 't', 'i', 'n', \
      'g')                                                                                                  \
    X(MAIN, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 'm', 'a', 'i', 'n')                                      \
    X(MARQUEE, MOCRA_HTML_SPECIAL | MOCRA_HTML_BOUNDS_SCOPE, 'm', 'a', 'r', 'q', 'u', 'e', 'e')             \
    X(MATH, 0, 'm', 'a', 't', 'h')                                                                          \
    X(MENU, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_BLOCK, 'm', 'e', 'n', 'u')              \
    X(META, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY | MOCRA_HTML_BREAKS_OUT, 'm', 'e', 't', 'a')              \
    X(MGLYPH, 0, 'm', 'g', 'l', 'y', 'p', 'h')                                                              \
    X(MI, 0, 'm', 'i')                                                                                      \
    X(MN, 0, 'm', 'n')                                                                                      \
    X(MO, 0, 'm', 'o')                                                                                      \
    X(MS, 0, 'm', 's')                                                                                      \
    X(MTEXT, 0, 'm', 't', 'e', 'x', 't')                                                                    \
    X(NAV, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 'n', 'a', 'v')                                            \
    X(NOBR, MOCRA_HTML_FORMATTING | MOCRA_HTML_BREAKS_OUT, 'n', 'o', 'b', 'r')                              \
    X(NOEMBED, MOCRA_HTML_SPECIAL, 'n', 'o', 'e', 'm', 'b', 'e', 'd')                                       \
    X(NOFRAMES, MOCRA_HTML_SPECIAL, 'n', 'o', 'f', 'r', 'a', 'm', 'e', 's')                                 \
    X(NOSCRIPT, MOCRA_HTML_SPECIAL, 'n', 'o', 's', 'c', 'r', 'i', 'p', 't')                                 \
    X(OBJECT, MOCRA_HTML_SPECIAL | MOCRA_HTML_BOUNDS_SCOPE, 'o', 'b', 'j', 'e', 'c', 't')                   \
    X(OL, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_BLOCK, 'o', 'l')                          \
    X(OPTGROUP, MOCRA_HTML_ENDS_IMPLIED, 'o', 'p', 't', 'g', 'r', 'o', 'u', 'p')                            \
    X(OPTION, MOCRA_HTML_ENDS_IMPLIED, 'o', 'p', 't', 'i', 'o', 'n')                                        \
    X(P, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_ENDS_IMPLIED, 'p')                         \
    X(PARAM, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY, 'p', 'a', 'r', 'a', 'm')                                \
    X(PRE, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_BLOCK, 'p', 'r', 'e')                    \
    X(RB, MOCRA_HTML_ENDS_IMPLIED, 'r', 'b')                                                                \
    X(RP, MOCRA_HTML_ENDS_IMPLIED, 'r', 'p')                                                                \
    X(RT, MOCRA_HTML_ENDS_IMPLIED, 'r', 't')                                                                \
    X(RTC, MOCRA_HTML_ENDS_IMPLIED, 'r', 't', 'c')                                                          \
    X(RUBY, MOCRA_HTML_BREAKS_OUT, 'r', 'u', 'b', 'y')                                                      \
    X(S, MOCRA_HTML_FORMATTING | MOCRA_HTML_BREAKS_OUT, 's')                                                \
    X(SCRIPT, MOCRA_HTML_SPECIAL, 's', 'c', 'r', 'i', 'p', 't')                                             \
    X(SEARCH, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 's', 'e', 'a', 'r', 'c', 'h')                          \
    X(SECTION, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 's', 'e', 'c', 't', 'i', 'o', 'n')                    \
    X(SELECT, MOCRA_HTML_SPECIAL | MOCRA_HTML_BOUNDS_SCOPE, 's', 'e', 'l', 'e', 'c', 't')                   \
    X(SMALL, MOCRA_HTML_FORMATTING | MOCRA_HTML_BREAKS_OUT, 's', 'm', 'a', 'l', 'l')                        \
    X(SOURCE, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY, 's', 'o', 'u', 'r', 'c', 'e')                          \
    X(SPAN, MOCRA_HTML_BREAKS_OUT, 's', 'p', 'a', 'n')                                                      \
    X(STRIKE, MOCRA_HTML_FORMATTING | MOCRA_HTML_BREAKS_OUT, 's', 't', 'r', 'i', 'k', 'e')                  \
    X(STRONG, MOCRA_HTML_FORMATTING | MOCRA_HTML_BREAKS_OUT, 's', 't', 'r', 'o', 'n', 'g')                  \
    X(STYLE, MOCRA_HTML_SPECIAL, 's', 't', 'y', 'l', 'e')                                                   \
    X(SUB, MOCRA_HTML_BREAKS_OUT, 's', 'u', 'b')                                                            \
    X(SUMMARY, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, 's', 'u', 'm', 'm', 'a', 'r', 'y')                    \
    X(SUP, MOCRA_HTML_BREAKS_OUT, 's', 'u', 'p')                                                            \
    X(SVG, 0, 's', 'v', 'g')                                                                                \
    X(TABLE, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_BOUNDS_SCOPE | MOCRA_HTML_TABLE_PART,  \
      't', 'a', 'b', 'l', 'e')                                                                              \
    X(TBODY, MOCRA_HTML_SPECIAL | MOCRA_HTML_TABLE_PART, 't', 'b', 'o', 'd', 'y')                           \
    X(TD, MOCRA_HTML_SPECIAL | MOCRA_HTML_BOUNDS_SCOPE, 't', 'd')                                           \
    X(TEMPLATE, MOCRA_HTML_SPECIAL | MOCRA_HTML_BOUNDS_SCOPE, 't', 'e', 'm', 'p', 'l', 'a', 't', 'e')       \
    X(TEXTAREA, MOCRA_HTML_SPECIAL, 't', 'e', 'x', 't', 'a', 'r', 'e', 'a')                                 \
    X(TFOOT, MOCRA_HTML_SPECIAL | MOCRA_HTML_TABLE_PART, 't', 'f', 'o', 'o', 't')                           \
    X(TH, MOCRA_HTML_SPECIAL | MOCRA_HTML_BOUNDS_SCOPE, 't', 'h')                                           \
    X(THEAD, MOCRA_HTML_SPECIAL | MOCRA_HTML_TABLE_PART, 't', 'h', 'e', 'a', 'd')                           \
    X(TITLE, MOCRA_HTML_SPECIAL, 't', 'i', 't', 'l', 'e')                                                   \
    X(TR, MOCRA_HTML_SPECIAL | MOCRA_HTML_TABLE_PART, 't', 'r')                                             \
    X(TRACK, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY, 't', 'r', 'a', 'c', 'k')                                \
    X(TT, MOCRA_HTML_FORMATTING | MOCRA_HTML_BREAKS_OUT, 't', 't')                                          \
    X(U, MOCRA_HTML_FORMATTING | MOCRA_HTML_BREAKS_OUT, 'u')                                                \
    X(UL, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_BLOCK, 'u', 'l')                          \
    X(VAR, MOCRA_HTML_BREAKS_OUT, 'v', 'a', 'r')                                                            \
    X(WBR, MOCRA_HTML_SPECIAL | MOCRA_HTML_EMPTY, 'w', 'b', 'r')                                            \
    X(XMP, MOCRA_HTML_SPECIAL, 'x', 'm', 'p')

// X(NAME, traits, name): names of more than eight bytes.
#define MOCRA_HTML_LONG_ELEMENTS(X)                                                            \
    X(ANNOTATION_XML, 0, "annotation-xml")                                                     \
    X(BLOCKQUOTE, MOCRA_HTML_SPECIAL | MOCRA_HTML_BREAKS_OUT | MOCRA_HTML_BLOCK, "blockquote") \
    X(FIGCAPTION, MOCRA_HTML_SPECIAL | MOCRA_HTML_BLOCK, "figcaption")                         \
    X(FOREIGN_OBJECT, 0, "foreignobject")                                                      \
    X(MALIGNMARK, 0, "malignmark")                                                             \
    X(PLAINTEXT, MOCRA_HTML_SPECIAL, "plaintext")

typedef enum mocra_html_element {
    MOCRA_HTML_OTHER = 0,
#define MOCRA_HTML_ENUMERATOR(NAME, ...) MOCRA_HTML_##NAME,
    MOCRA_HTML_SHORT_ELEMENTS(MOCRA_HTML_ENUMERATOR) MOCRA_HTML_LONG_ELEMENTS(MOCRA_HTML_ENUMERATOR)
#undef MOCRA_HTML_ENUMERATOR
        MOCRA_HTML_ELEMENTS_END,
} mocra_html_element;

// Each element's mocra_html_trait bits.
extern const uint16_t mocra_html_traits[MOCRA_HTML_ELEMENTS_END];

// Looks up an element by its case-insensitive tag name. MOCRA_HTML_OTHER if the name is unknown.
mocra_html_element mocra_html_element_named(const uint8_t *name, size_t length);

// The element's trait bits, for Swift, which cannot subscript the C array.
static inline uint16_t mocra_html_element_traits(mocra_html_element element) {
    return mocra_html_traits[element];
}

// The name of an element, in lower case; empty for MOCRA_HTML_OTHER. Ends with a NUL.
const char *mocra_html_element_name(mocra_html_element element);

#endif
