// Parses a JSON-LD script, and tolerates the errors that publishers often make.
#ifndef MOCRA_LINKED_DATA_H
#define MOCRA_LINKED_DATA_H

#include "mocra_json.h"

typedef struct linked_data {
    mocra_json_tree json;
    // The repaired copy of the script that `json` points into.
    uint8_t *text;
} linked_data;

// Returns 0, or -EINVAL or -ENOMEM with nothing to free.
int mocra_linked_data_init(linked_data *data, const uint8_t *script, size_t length);

void mocra_linked_data_free(linked_data *data);

#endif
