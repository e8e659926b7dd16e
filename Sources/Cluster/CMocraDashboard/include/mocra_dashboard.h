// The dashboard's static files, compiled into the binary so that a node needs no resource bundle.
#ifndef MOCRA_DASHBOARD_H
#define MOCRA_DASHBOARD_H

#include <stddef.h>

// All three strings are static, NUL-terminated UTF-8.
typedef struct {
    const char *url_path;
    const char *media_type;
    const unsigned char *text;
} mocra_dashboard_file;

// The file at `index`, or NULL past the last one.
const mocra_dashboard_file *mocra_dashboard_file_at(size_t index);

#endif
