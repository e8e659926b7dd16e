// A reader for JSON that is in memory as a whole (RFC 8259): nodes are numbers in one array, in the order of
// the text, and refer to its bytes. Nothing is converted: a number keeps all its digits. Knows no paths.
// mocra_script.h converts the literals of JavaScript for it.
#ifndef MOCRA_JSON_H
#define MOCRA_JSON_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef enum mocra_json_kind {
    MOCRA_JSON_NULL = 0,
    MOCRA_JSON_FALSE,
    MOCRA_JSON_TRUE,
    MOCRA_JSON_NUMBER,
    MOCRA_JSON_STRING,
    MOCRA_JSON_ARRAY,
    // Its children are names and values in turns.
    MOCRA_JSON_OBJECT,
} mocra_json_kind;

typedef struct mocra_json_node {
    // As written: a string without its quotes, an array or object with its brackets.
    uint32_t start;
    uint32_t end;
    // The number behind this node and all that is in it.
    uint32_t next;
    // Elements of an array, members of an object.
    uint32_t count;
    uint8_t kind;
    // Of a string: it does not mean itself.
    bool has_escapes;
    // A member's; its value is the node behind it.
    bool is_name;
} mocra_json_node;

typedef struct mocra_json_tree {
    const uint8_t *data;
    // The first one is the whole text's value.
    mocra_json_node *nodes;
    uint32_t count;
    uint32_t capacity;
} mocra_json_tree;

typedef struct mocra_json_fault {
    // Where, in bytes from the start of the text.
    size_t offset;
    // What was wrong, in a few words; lives as long as the process.
    const char *reason;
} mocra_json_fault;

enum {
    // Arrays and objects in one another.
    MOCRA_JSON_DEPTH_MAX = 1024,
    MOCRA_JSON_BYTES_MAX = 1 << 30,
};

// Reads UTF-8, whose being well-formed is the caller's to see to, from `data`, which has to stay as long as
// the tree. 0; -EINVAL with a fault; -ENOMEM; nothing to free then.
//
// Complexity: linear; a node takes 20 bytes, and there are no more of them than half the bytes.
int mocra_json_tree_init(mocra_json_tree *tree, const uint8_t *data, size_t length, mocra_json_fault *fault);

void mocra_json_tree_free(mocra_json_tree *tree);

// Writes what a string means and gives its length, which is never more than that of the string as written.
// Half a surrogate pair becomes U+FFFD.
size_t mocra_json_decode(const uint8_t *data, size_t length, uint8_t *out);

// Whether a string means these bytes.
bool mocra_json_equals(const mocra_json_tree *tree, uint32_t string, const uint8_t *text, size_t length);

// The value of the object's member with this name; of several the last one's, as in browsers; 0: none.
uint32_t mocra_json_member(const mocra_json_tree *tree, uint32_t object, const uint8_t *name, size_t length);

#endif
