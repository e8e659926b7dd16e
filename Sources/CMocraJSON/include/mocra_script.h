// Finds the object and array literals in JavaScript and rewrites them as JSON. Nothing is executed: inside a
// literal, a value that is no literal itself (a call, a variable, a function) becomes null.
#ifndef MOCRA_SCRIPT_H
#define MOCRA_SCRIPT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct mocra_script_scan mocra_script_scan;

typedef struct mocra_script_value {
    // Valid until the next call. It is JSON, but decodeURIComponent() may have made it ill-formed UTF-8.
    const uint8_t *json;
    size_t length;
    // The offset just after the literal in the script.
    size_t end;
} mocra_script_value;

// `data` is UTF-8 and, like `name`, must outlive the scan. Running out of memory aborts the process.
//
// - name: NULL finds all outermost objects and arrays. Otherwise the scan finds the values of any type that
//   are assigned or passed to this name, also as the end of a dotted name.
mocra_script_scan *mocra_script_scan_new(const uint8_t *data, size_t length, const char *name);
void mocra_script_scan_free(mocra_script_scan *scan);

// The next value, or false at the end. Skips literals that are empty, unterminated or over 128 levels deep.
//
// Complexity: linear for a whole scan.
bool mocra_script_next(mocra_script_scan *scan, mocra_script_value *out);

#endif
