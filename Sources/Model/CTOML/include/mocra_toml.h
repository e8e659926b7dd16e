// A C interface to toml++. It returns a flat list of values with positions, so that errors can name their
// line and key.
#ifndef MOCRA_TOML_H
#define MOCRA_TOML_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

enum mocra_toml_kind {
    MOCRA_TOML_TABLE,
    MOCRA_TOML_ARRAY,
    MOCRA_TOML_STRING,
    MOCRA_TOML_INTEGER,
    MOCRA_TOML_FLOAT,
    MOCRA_TOML_BOOLEAN,
    // A date, a time or both, as RFC 3339 writes them.
    MOCRA_TOML_TIME,
};

// A value. Lines and columns count from 1; texts are UTF-8 and live as long as the document.
typedef struct mocra_toml_node {
    uint32_t kind;
    uint32_t line;
    uint32_t column;
    // The key, if the value is in a table.
    const char *key;
    size_t key_bytes;
    const char *text;
    size_t text_bytes;
    int64_t integer;
    double number;
    bool boolean;
    // The indices of the first child and the next sibling; 0 for none.
    size_t first;
    size_t next;
} mocra_toml_node;

// The parsed nodes, or a parse error.
typedef struct mocra_toml_document {
    // nodes[0] is the root table. NULL after an error.
    const mocra_toml_node *nodes;
    size_t count;
    // One line, empty without an error.
    const char *error;
    uint32_t line;
    uint32_t column;
} mocra_toml_document;

// Parses arbitrary bytes. Returns NULL only if allocation fails. Free the result with mocra_toml_free.
const mocra_toml_document *mocra_toml_read(const char *text, size_t bytes);
void mocra_toml_free(const mocra_toml_document *document);

#ifdef __cplusplus
}
#endif
#endif
