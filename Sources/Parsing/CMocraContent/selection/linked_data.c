// See mocra_linked_data.h.
#include "mocra_linked_data.h"

#include <errno.h>
#include <stdlib.h>

#include "select_bytes.h"

int mocra_linked_data_init(linked_data *data, const uint8_t *source, size_t length) {
    byte_span script = {source, length};
    // Scripts come wrapped in comments or CDATA sections, or end in a semicolon.
    while (script.length > 0 && script.data[0] != '{' && script.data[0] != '[')
        script = span_from(script, span_starts(script, "<![cdata[") ? 9 : 1);
    uint8_t closer = span_starts(script, "{") ? '}' : ']';
    while (script.length > 0 && script.data[script.length - 1] != closer) script.length--;
    if (script.length == 0) return -EINVAL;
    uint8_t *text = malloc(script.length);
    if (text == NULL) return -ENOMEM;
    // Line breaks inside strings are a common error.
    for (size_t at = 0; at < script.length; at++) text[at] = script.data[at] < ' ' ? ' ' : script.data[at];
    mocra_json_fault fault;
    int result = mocra_json_tree_init(&data->json, text, script.length, &fault);
    if (result == 0)
        data->text = text;
    else
        free(text);
    return result;
}

void mocra_linked_data_free(linked_data *data) {
    mocra_json_tree_free(&data->json);
    free(data->text);
}
