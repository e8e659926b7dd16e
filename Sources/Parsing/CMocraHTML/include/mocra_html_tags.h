// An index of a tree's start tags. Selection, the writers and the metadata all need attributes, and share
// this one reading of them. Identical tags have one entry, so a pass can keep what it derives by its number.
#ifndef MOCRA_HTML_TAGS_H
#define MOCRA_HTML_TAGS_H

#include "mocra_html_tree.h"

// X(NAME, name in Swift, name in HTML): the attributes that the index holds. Those of images are in the order
// of preference: where a lazy-loading attribute is present, `src` is a placeholder.
#define MOCRA_HTML_INDEXED_NAMES(X)                         \
    X(DATA_SRC, dataSrc, "data-src")                        \
    X(DATA_LAZY_SRC, dataLazySrc, "data-lazy-src")          \
    X(DATA_ORIGINAL, dataOriginal, "data-original")         \
    X(DATA_ACTUALSRC, dataActualsrc, "data-actualsrc")      \
    X(DATA_LAZY, dataLazy, "data-lazy")                     \
    X(DATA_LAZYLOAD, dataLazyload, "data-lazyload")         \
    X(DATA_SRCSET, dataSrcset, "data-srcset")               \
    X(DATA_LAZY_SRCSET, dataLazySrcset, "data-lazy-srcset") \
    X(SRC, src, "src")                                      \
    X(SRCSET, srcset, "srcset")                             \
    X(CLASS, classes, "class")                              \
    X(HREF, href, "href")                                   \
    X(ID, id, "id")                                         \
    X(ALT, alt, "alt")                                      \
    X(ARIA_CHECKED, ariaChecked, "aria-checked")            \
    X(ARIA_EXPANDED, ariaExpanded, "aria-expanded")         \
    X(ARIA_HIDDEN, ariaHidden, "aria-hidden")               \
    X(ARIA_LABEL, ariaLabel, "aria-label")                  \
    X(COLSPAN, colspan, "colspan")                          \
    X(CONTENT, content, "content")                          \
    X(DATA_CFEMAIL, dataCfemail, "data-cfemail")            \
    X(DATA_COMPONENT, dataComponent, "data-component")      \
    X(DATA_HOOK, dataHook, "data-hook")                     \
    X(DATA_LATEX, dataLatex, "data-latex")                  \
    X(DATA_MATH, dataMath, "data-math")                     \
    X(DATA_QA, dataQA, "data-qa")                           \
    X(DATA_TESTID, dataTestid, "data-testid")               \
    X(DATA_TEX, dataTex, "data-tex")                        \
    X(DATETIME, datetime, "datetime")                       \
    X(DOWNLOAD, download, "download")                       \
    X(FOR, target, "for")                                   \
    X(HEIGHT, height, "height")                             \
    X(HIDDEN, hidden, "hidden")                             \
    X(HTTP_EQUIV, httpEquiv, "http-equiv")                  \
    X(ITEMPROP, itemprop, "itemprop")                       \
    X(ITEMTYPE, itemtype, "itemtype")                       \
    X(NAME, name, "name")                                   \
    X(PROPERTY, property, "property")                       \
    X(REL, rel, "rel")                                      \
    X(ROLE, role, "role")                                   \
    X(ROWSPAN, rowspan, "rowspan")                          \
    X(STYLE, style, "style")                                \
    X(TITLE, title, "title")                                \
    X(TYPE, type, "type")                                   \
    X(WIDTH, width, "width")

typedef enum __attribute__((enum_extensibility(closed))) mocra_html_name {
#define MOCRA_HTML_ENUMERATOR(NAME, SWIFT, TEXT) MOCRA_NAME_##NAME __attribute__((swift_name(#SWIFT))),
    MOCRA_HTML_INDEXED_NAMES(MOCRA_HTML_ENUMERATOR)
#undef MOCRA_HTML_ENUMERATOR
    // Any other name that begins with "data-test".
    MOCRA_NAME_DATA_TEST __attribute__((swift_name("dataTest"))),
} mocra_html_name;

_Static_assert(MOCRA_NAME_DATA_TEST < 64, "names are bits of a uint64_t");

typedef struct mocra_html_indexed_attribute {
    mocra_html_name name;
    mocra_html_range value;
} mocra_html_indexed_attribute;

typedef struct mocra_html_tag {
    // A bit for each `mocra_html_name` that it has.
    uint64_t names;
    // Its part of `attributes`, in the order of the source and with duplicates.
    uint32_t start;
    uint32_t end;
} mocra_html_tag;

typedef struct mocra_html_tags {
    mocra_html_tag *tags;
    mocra_html_indexed_attribute *attributes;
    // The nodes of the elements that readers search the whole page for, in ascending order: html, body, base,
    // title, meta, link, script, main, and h1 to h3.
    uint32_t *listed;
    uint32_t listed_count;
    uint32_t count;
    // The nodes that are no text, with the document.
    uint32_t element_count;
    // By node. The document and the texts have tag 0, which has no attributes.
    uint32_t numbers[];
} mocra_html_tags;

// Builds the index on first use. The tree then owns it, and must not change. Threads may call this
// concurrently. NULL if memory has run out. Complexity: linear in the page, once.
const mocra_html_tags *mocra_html_tree_tags(const mocra_html_tree *tree);

// NULL unless the index has been built.
static inline const mocra_html_tags *mocra_html_tree_built_tags(const mocra_html_tree *tree) {
    return __atomic_load_n(&tree->tags, __ATOMIC_ACQUIRE);
}

void mocra_html_tags_free(mocra_html_tags *tags);

// For Swift, which cannot subscript the C array.
static inline uint32_t mocra_html_tag_number(const mocra_html_tags *tags, uint32_t node) {
    return tags->numbers[node];
}

// In lower case, and ends with a NUL.
const char *mocra_html_name_text(mocra_html_name name);

// `mocra_html_tree_value` without an index.
mocra_html_range mocra_html_tree_read_value(const mocra_html_tree *tree, uint32_t node, mocra_html_name name);

// As `mocra_html_tree_attribute`, but from the index if there is one. A missing value starts at 0.
static inline mocra_html_range mocra_html_tree_value(const mocra_html_tree *tree, uint32_t node,
                                                     mocra_html_name name) {
    const mocra_html_tags *tags = mocra_html_tree_built_tags(tree);
    if (__builtin_expect(tags == NULL, false)) return mocra_html_tree_read_value(tree, node, name);
    const mocra_html_tag *tag = &tags->tags[tags->numbers[node]];
    if ((tag->names >> name & 1) == 0) return (mocra_html_range){0, 0};
    const mocra_html_indexed_attribute *attribute = &tags->attributes[tag->start];
    while (attribute->name != name) attribute++;
    return attribute->value;
}

#endif
