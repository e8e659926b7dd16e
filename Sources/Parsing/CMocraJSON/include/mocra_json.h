// Parses a complete JSON text (RFC 8259) into an array of nodes in document order. Nodes point into the text
// and nothing is converted, so numbers keep all their digits.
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
    // Its children alternate between names and values.
    MOCRA_JSON_OBJECT,
} mocra_json_kind;

typedef struct mocra_json_node {
    // The source range. It excludes a string's quotes, and includes a container's brackets.
    uint32_t start;
    uint32_t end;
    // The index of the first node after this one's subtree.
    uint32_t next;
    // Elements of an array, members of an object.
    uint32_t count;
    uint8_t kind;
    // The string contains escapes, so it must be decoded.
    bool has_escapes;
    // The string is a member's name, and the next node is its value.
    bool is_name;
} mocra_json_node;

typedef struct mocra_json_tree {
    const uint8_t *data;
    // nodes[0] is the root.
    mocra_json_node *nodes;
    uint32_t count;
    uint32_t capacity;
} mocra_json_tree;

typedef enum mocra_json_problem {
    MOCRA_JSON_UNEXPECTED = 0,
    MOCRA_JSON_TRUNCATED,
    MOCRA_JSON_BAD_STRING,
    MOCRA_JSON_TOO_DEEP,
    MOCRA_JSON_TRAILING,
} mocra_json_problem;

typedef struct mocra_json_fault {
    // The byte offset of the error.
    size_t offset;
    // A short, static description.
    const char *reason;
    mocra_json_problem problem;
} mocra_json_fault;

enum {
    // The maximum nesting depth.
    MOCRA_JSON_DEPTH_MAX = 1024,
    MOCRA_JSON_BYTES_MAX = 1 << 30,
};

// Parses `data`, which must be valid UTF-8 and must outlive the tree. Returns 0, -EINVAL with `fault` set, or
// -ENOMEM. After an error there is nothing to free.
//
// Complexity: linear. A node takes 20 bytes, and there is at most one per two bytes of input.
int mocra_json_tree_init(mocra_json_tree *tree, const uint8_t *data, size_t length, mocra_json_fault *fault);

// The same for a tree that is zeroed or has been used, whose memory it reuses. Free the tree even after an
// error. Nesting costs no stack, so `depth_max` may be any number.
int mocra_json_tree_parse(mocra_json_tree *tree, const uint8_t *data, size_t length, uint32_t depth_max,
                          mocra_json_fault *fault);

void mocra_json_tree_free(mocra_json_tree *tree);

// Unescapes a string into `out` and returns its length, which never exceeds `length`. A lone surrogate
// becomes U+FFFD.
size_t mocra_json_decode(const uint8_t *data, size_t length, uint8_t *out);

// Whether a string node, once unescaped, equals these bytes.
bool mocra_json_equals(const mocra_json_tree *tree, uint32_t string, const uint8_t *text, size_t length);

// The value node of the object's member with this name, or 0. The last duplicate wins, as in browsers.
uint32_t mocra_json_member(const mocra_json_tree *tree, uint32_t object, const uint8_t *name, size_t length);

#endif
