// Tokenizes HTML without building a tree. Like a full parser, it switches the tokenizer's state after start
// tags such as <script>, and tracks foreign content (SVG and MathML). It also finds link attributes.
#ifndef MOCRA_HTML_READER_H
#define MOCRA_HTML_READER_H

#include "mocra_html_elements.h"
#include "mocra_html_tokenizer.h"

// The maximum number of distinct tag names tracked in one foreign context.
enum { MOCRA_HTML_NAMES_MAX = 24 };

// SVG or MathML within HTML, or HTML again within one of them.
typedef struct mocra_html_context {
    mocra_html_element element;
    uint32_t depth;  // elements of that name that are open
    bool is_foreign;
    bool is_entered;  // a start tag has been seen inside it
    uint32_t opened_count;
    uint32_t opened[MOCRA_HTML_NAMES_MAX];  // hashes of the start tag names seen inside it
} mocra_html_context;

enum { MOCRA_HTML_CONTEXTS_MAX = 32 };

typedef struct mocra_html_reader {
    mocra_html_tokenizer tokenizer;
    // Set by the caller for XHTML: any tag may close itself, and there are CDATA sections anywhere.
    bool is_xml;
    // The number of open templates, whose content is not part of the page (section 4.12.3).
    uint32_t templates;
    uint32_t contexts_count;
    mocra_html_context contexts[MOCRA_HTML_CONTEXTS_MAX];
} mocra_html_reader;

// As mocra_html_tokenizer_init.
void mocra_html_reader_init(mocra_html_reader *reader, const uint8_t *data, size_t length);

// Reads the next token and, for a tag, its element. Sets `is_foreign` for SVG and MathML. Without a tree,
// `is_foreign` is only an estimate if tags are misnested.
void mocra_html_reader_next(mocra_html_reader *reader, mocra_html_token *out, mocra_html_element *element,
                            bool *is_foreign);

// The attributes that links are made of.
typedef enum mocra_html_link_attribute {
    MOCRA_HTML_WITH_CONTENT = 0,
    MOCRA_HTML_WITH_HREF,
    MOCRA_HTML_WITH_HTTP_EQUIV,
    MOCRA_HTML_WITH_NAME,
    MOCRA_HTML_WITH_REL,
    MOCRA_HTML_WITH_SRC,
    MOCRA_HTML_WITH_XLINK_HREF,  // SVG's older name of href
    MOCRA_HTML_LINK_ATTRIBUTES,
} mocra_html_link_attribute;

typedef struct mocra_html_link_attributes {
    uint32_t present;  // a bit for each attribute found
    mocra_html_range values[MOCRA_HTML_LINK_ATTRIBUTES];
} mocra_html_link_attributes;

// Finds the link attributes of a tag. The first duplicate wins.
void mocra_html_link_attributes_find(const uint8_t *data, mocra_html_range attributes,
                                     mocra_html_link_attributes *out);

// A shortcut for link extraction: skips text, and tags that neither refer to a URL nor change how the rest is
// read. Returns true after consuming an HTML `a` start tag, whose attributes are then in `out`. Returns false
// where mocra_html_reader_next has to read the next token.
bool mocra_html_reader_skip_to_anchor(mocra_html_reader *reader, mocra_html_link_attributes *out);

// Whether "location" occurs in the value after any "lick=", as in an `onclick` attribute that leads
// somewhere. It does not tokenize, and is linear in `length`.
bool mocra_html_may_navigate_on_click(const uint8_t *data, size_t length);

#endif
