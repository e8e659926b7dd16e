// A tokenizer for HTML documents that are entirely in memory: HTML Standard, section 13.2.5. Tokens are
// ranges of the caller's bytes, so it neither copies nor allocates. mocra_html_reader.h switches its state
// after start tags, and mocra_html_text.h decodes the ranges.
#ifndef MOCRA_HTML_TOKENIZER_H
#define MOCRA_HTML_TOKENIZER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "mocra_html_text.h"

// A half-open range of byte offsets in the document.
typedef struct mocra_html_range {
    uint32_t start;
    uint32_t end;
} mocra_html_range;

// The tokenizer's state. The caller changes it after start tags such as <script> and <title>.
typedef enum mocra_html_state {
    MOCRA_HTML_IN_DATA = 0,
    MOCRA_HTML_IN_RCDATA,
    MOCRA_HTML_IN_RAWTEXT,
    MOCRA_HTML_IN_SCRIPT,
    MOCRA_HTML_IN_PLAINTEXT,
    MOCRA_HTML_IN_CDATA,
} mocra_html_state;

typedef enum mocra_html_kind {
    MOCRA_HTML_END = 0,
    MOCRA_HTML_TEXT,
    MOCRA_HTML_START_TAG,
    MOCRA_HTML_END_TAG,
    MOCRA_HTML_COMMENT,
    MOCRA_HTML_DOCTYPE,
} mocra_html_kind;

typedef struct mocra_html_token {
    mocra_html_kind kind;
    // How to decode a text token.
    mocra_html_form form;
    // The text, the comment's data, or the name of the tag or document type, as written.
    mocra_html_range content;
    // A tag's attributes, for mocra_html_attribute_next.
    mocra_html_range attributes;
    // A document type's identifiers, if present.
    mocra_html_range public_id;
    mocra_html_range system_id;
    bool has_public_id;
    bool has_system_id;
    bool forces_quirks;
    bool closes_itself;
} mocra_html_token;

typedef struct mocra_html_attribute {
    mocra_html_range name;
    mocra_html_range value;
} mocra_html_attribute;

typedef struct mocra_html_tokenizer {
    const uint8_t *data;
    uint32_t length;
    uint32_t at;
    mocra_html_state state;
    // "<![CDATA[" begins a section: the current element is SVG's or MathML's.
    bool in_foreign_content;
    // The name that an end tag needs to end RCDATA, RAWTEXT and scripts: that of the last start tag.
    const uint8_t *last_name;
    uint32_t last_name_length;
} mocra_html_tokenizer;

// `data` is UTF-8 and must outlive the tokenizer. Input beyond 4 GiB is ignored.
void mocra_html_tokenizer_init(mocra_html_tokenizer *tokenizer, const uint8_t *data, size_t length);

// Reads the next token. At the end, every call yields MOCRA_HTML_END. Any input is tokenized in linear time.
// A tag that is cut off by the end of the document is dropped.
void mocra_html_tokenizer_next(mocra_html_tokenizer *tokenizer, mocra_html_token *out);

// Reads a tag's next attribute, or returns false. Initialize `at` and `end` from the tag's `attributes`. The
// caller must ignore later duplicates of a name (section 13.2.5.33).
bool mocra_html_attribute_next(const uint8_t *data, uint32_t *at, uint32_t end, mocra_html_attribute *out);

#endif
