// Writes a tree, or a selection from it, as plain text, Markdown or clean HTML.
#ifndef MOCRA_CONTENT_WRITE_H
#define MOCRA_CONTENT_WRITE_H

#include "mocra_html_tree.h"

// The output is at most BYTES_BASE plus GROWTH_MAX times the size of the root's source.
#define MOCRA_CONTENT_OUTPUT_BYTES_BASE 1048576
#define MOCRA_CONTENT_OUTPUT_GROWTH_MAX 8

// Longer text is not treated as an icon's label.
#define MOCRA_CONTENT_LABEL_BYTES_MAX 200

typedef enum mocra_content_format {
    MOCRA_CONTENT_TEXT = 0,
    MOCRA_CONTENT_MARKDOWN,
    MOCRA_CONTENT_HTML,
} mocra_content_format;

// Resolves a decoded reference against the page's base URL. Writes at most `capacity` bytes and returns the
// URL's full length, or 0 if the reference is invalid.
typedef size_t (*mocra_content_resolver)(void *context, const uint8_t *reference, size_t length, uint8_t *out,
                                         size_t capacity);

typedef struct mocra_content_options {
    mocra_content_format format;
    // The node to write with its descendants; 0 is the document. It is written even if it is hidden.
    uint32_t root;
    // One byte per node. A node whose byte is 0 is skipped with its descendants. NULL skips nothing.
    // A skipped block still separates its neighbours, and a skipped cell stays as an empty one. A
    // script that holds a formula is written if its parent is.
    const uint8_t *keep;
    // NULL leaves references as the page has them.
    mocra_content_resolver resolve;
    void *resolve_context;
} mocra_content_options;

typedef struct mocra_content_output {
    // Valid UTF-8, without a final line feed or NUL. The caller frees it with `free`.
    uint8_t *data;
    size_t length;
    // The output reached its size limit, and the rest is missing.
    bool is_cut;
} mocra_content_output;

// The attributes that may name an image's file, in order of preference; NULL after the last. Those that end
// in "srcset" hold a list of candidates.
const char *mocra_content_image_attribute(size_t index);

// The text that an icon, a checkbox or a switch stands for. Returns its length, which is 0 for other
// elements. `out` has MOCRA_CONTENT_LABEL_BYTES_MAX bytes.
size_t mocra_content_icon_label(const mocra_html_tree *tree, uint32_t node, uint8_t *out);

// Whether an element's name, inline style or utility class strikes out its text.
bool mocra_content_is_struck(const mocra_html_tree *tree, uint32_t node);

// Runs in linear time. Returns 0, or -ENOMEM with nothing to free.
int mocra_content_write(const mocra_html_tree *tree, const mocra_content_options *options,
                        mocra_content_output *out);

#endif
