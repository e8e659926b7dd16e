// folder: CMocraJSON
// sources: json.c script.c script_tokens.c
// libFuzzer entry for literals in JavaScript. Whatever is found must be valid JSON, and JSON itself must come
// through with the same structure.
#include <stdlib.h>
#include <string.h>

#include "mocra_json.h"
#include "mocra_script.h"

// 0 for invalid JSON.
static uint32_t count_nodes(const uint8_t *json, size_t length) {
    mocra_json_tree tree;
    mocra_json_fault fault;
    if (mocra_json_tree_init(&tree, json, length, &fault) != 0) return 0;
    uint32_t count = tree.count;
    mocra_json_tree_free(&tree);
    return count;
}

// Returns the number of nodes in all values.
static uint32_t scan_all(const uint8_t *data, size_t size, const char *name) {
    mocra_script_scan *scan = mocra_script_scan_new(data, size, name);
    mocra_script_value value;
    size_t end = 0;
    uint32_t total = 0;
    while (mocra_script_next(scan, &value)) {
        uint32_t count = count_nodes(value.json, value.length);
        if (count == 0 || value.end <= end || value.end > size) abort();
        end = value.end;
        total += count;
    }
    mocra_script_scan_free(scan);
    return total;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    scan_all(data, size, "x");
    uint32_t found = scan_all(data, size, NULL);
    uint32_t expected = count_nodes(data, size);
    if (expected > 1 && expected < 128 && found != expected) abort();
    return 0;
}
