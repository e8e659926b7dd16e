// Recognises the responses that have a body limit of their own: media and archives, which a crawl for pages
// need not download, and HTML and JSON, which are useless when cut.
#include <string.h>
#include <strings.h>

#include "../loop/loop.h"

// Prefixes of the subtypes of application/.
static const char *const binary_subtypes[] = {"epub",
                                              "font-",
                                              "gzip",
                                              "java-archive",
                                              "mp4",
                                              "msword",
                                              "octet-stream",
                                              "ogg",
                                              "pdf",
                                              "postscript",
                                              "vnd.android.",
                                              "vnd.debian.",
                                              "vnd.ms-excel",
                                              "vnd.ms-powerpoint",
                                              "vnd.oasis.opendocument.",
                                              "vnd.openxmlformats-",
                                              "vnd.rar",
                                              "wasm",
                                              "x-7z",
                                              "x-apple-diskimage",
                                              "x-bzip",
                                              "x-debian-",
                                              "x-font-",
                                              "x-gtar",
                                              "x-gzip",
                                              "x-iso9660",
                                              "x-msdos-",
                                              "x-msdownload",
                                              "x-msi",
                                              "x-rar",
                                              "x-redhat-",
                                              "x-rpm",
                                              "x-shockwave-",
                                              "x-tar",
                                              "x-xz",
                                              "x-zip",
                                              "zip",
                                              "zstd"};

// Removes `prefix` from the front of *text if it is there.
static bool take(const uint8_t *data, mocra_span *text, const char *prefix) {
    uint32_t length = (uint32_t)strlen(prefix);
    if (text->length < length || strncasecmp((const char *)data + text->offset, prefix, length) != 0)
        return false;
    *text = (mocra_span){text->offset + length, text->length - length};
    return true;
}

bool media_is_response(const mocra_http1_head *head, const uint8_t *data) {
    if (head->status < 200 || head->status > 299) return false;
    mocra_span type = mocra_http1_find(head, data, "content-type", strlen("content-type")).value;
    if (take(data, &type, "text/")) return false;
    if (take(data, &type, "image/")) return !take(data, &type, "svg");
    if (!take(data, &type, "application/"))
        return take(data, &type, "video/") || take(data, &type, "audio/") || take(data, &type, "font/");
    for (size_t i = 0; i < sizeof(binary_subtypes) / sizeof(binary_subtypes[0]); i++)
        if (take(data, &type, binary_subtypes[i])) return true;
    return false;
}

static bool ends_with(const uint8_t *data, mocra_span text, const char *suffix) {
    uint32_t length = (uint32_t)strlen(suffix);
    if (text.length < length) return false;
    return strncasecmp((const char *)data + text.offset + text.length - length, suffix, length) == 0;
}

uint64_t media_parsed_limit(const fetch *owner) {
    const mocra_http1_head *head = &owner->parsed;
    const uint8_t *data = owner->response.head_data;
    if (head->status < 200 || head->status > 299) return 0;
    mocra_span field = mocra_http1_find(head, data, "content-type", strlen("content-type")).value;
    mocra_span type = {field.offset, 0};
    while (type.length < field.length && data[type.offset + type.length] != ';' &&
           data[type.offset + type.length] != ' ')
        type.length++;
    if (ends_with(data, type, "/html") || ends_with(data, type, "/xhtml+xml")) return owner->html_bytes_max;
    return ends_with(data, type, "json") || ends_with(data, type, "jsonl") ? owner->json_bytes_max : 0;
}
