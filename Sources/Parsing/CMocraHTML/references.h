// Named character references (HTML Standard, section 13.5). The table itself is generated.
#ifndef MOCRA_REFERENCES_H
#define MOCRA_REFERENCES_H

#include <stddef.h>
#include <stdint.h>

typedef struct mocra_html_reference {
    uint16_t name;    // where it begins in mocra_html_reference_names; a NUL ends it
    uint16_t second;  // another code point, or 0
    uint32_t first;
} mocra_html_reference;

enum { MOCRA_HTML_REFERENCES = 2231 };

// The names, sorted bytewise. They omit "&" and include any ";".
extern const char mocra_html_reference_names[];
extern const mocra_html_reference mocra_html_references[MOCRA_HTML_REFERENCES];

#endif
