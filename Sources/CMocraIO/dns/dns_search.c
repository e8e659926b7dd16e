// Search domains; see mocra_dns_search.h. c-ares applies them only inside its own lookups, which would bypass
// the resolver's cache and its choice of server.
#include "mocra_dns_search.h"

#include <stdlib.h>
#include <string.h>

enum { NDOTS_DEFAULT = 1, NDOTS_MAX = 15, DOMAIN_BYTES = MOCRA_DNS_NAME_MAX + 1 };

// Advances *at to the next word of the line and returns its length; 0 at a comment or the end of the line.
static size_t next_word(const char **at) {
    *at += strspn(*at, " \t\r");
    return strcspn(*at, " \t\r\n#;");
}

static bool is_word(const char *at, size_t length, const char *word) {
    return length == strlen(word) && memcmp(at, word, length) == 0;
}

static void read_domains(const char *at, uint32_t count_max, mocra_dns_search *search) {
    search->count = 0;
    for (size_t length; search->count < count_max && (length = next_word(&at)) > 0; at += length)
        if (mocra_dns_name((const uint8_t *)at, length, search->domains + search->count * DOMAIN_BYTES) > 0)
            search->count++;
}

static void read_options(const char *at, mocra_dns_search *search) {
    static const char option[] = "ndots:";
    for (size_t length; (length = next_word(&at)) > 0; at += length) {
        if (is_word(at, length, "use-vc")) search->uses_tcp = true;
        if (strncmp(at, option, strlen(option)) != 0) continue;
        const char *digits = at + strlen(option);
        if (*digits < '0' || *digits > '9') continue;
        unsigned long ndots = strtoul(digits, NULL, 10);
        search->ndots = ndots < NDOTS_MAX ? (uint32_t)ndots : NDOTS_MAX;
    }
}

void mocra_dns_search_parse(const char *text, const char *local_domain, const char *options,
                            mocra_dns_search *out) {
    out->count = 0;
    out->ndots = NDOTS_DEFAULT;
    out->uses_tcp = false;
    while (*text != '\0') {
        size_t length = next_word(&text);
        if (is_word(text, length, "search")) read_domains(text + length, MOCRA_DNS_SEARCH_DOMAINS_MAX, out);
        if (is_word(text, length, "domain")) read_domains(text + length, 1, out);
        if (is_word(text, length, "options")) read_options(text + length, out);
        text += strcspn(text, "\n");
        text += strspn(text, "\n");
    }
    if (local_domain != NULL) read_domains(local_domain, MOCRA_DNS_SEARCH_DOMAINS_MAX, out);
    if (options != NULL) read_options(options, out);
}

size_t mocra_dns_search_next(const mocra_dns_search *search, const uint8_t *host, size_t length,
                             uint8_t *next, char out[MOCRA_DNS_NAME_MAX + 1]) {
    size_t name_length = mocra_dns_name(host, length, out);
    if (name_length == 0) return 0;
    // A trailing dot makes the name absolute.
    uint32_t count = host[length - 1] == '.' ? 0 : search->count;
    uint32_t dots = 0;
    for (size_t i = 0; i < name_length; i++) dots += out[i] == '.' ? 1 : 0;
    uint32_t absolute_turn = dots >= search->ndots ? 0 : count;
    while (*next <= count) {
        uint32_t turn = (*next)++;
        if (turn == absolute_turn) return name_length;
        const char *domain = search->domains + (turn > absolute_turn ? turn - 1 : turn) * DOMAIN_BYTES;
        size_t domain_length = strlen(domain);
        if (name_length + 1 + domain_length > MOCRA_DNS_NAME_MAX) continue;
        out[name_length] = '.';
        memcpy(out + name_length + 1, domain, domain_length + 1);
        return name_length + 1 + domain_length;
    }
    return 0;
}
