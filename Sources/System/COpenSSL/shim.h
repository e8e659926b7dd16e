// The system's ssl and crypto, by pkg-config.
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdbool.h>
#include <string.h>

// What follows needs macros that Swift cannot import.

// Sets the oldest protocol version, turns off renegotiation and session resumption, and frees idle buffers.
static inline void mocra_ssl_context_restrict(SSL_CTX *context, int version_min) {
    SSL_CTX_set_min_proto_version(context, version_min);
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
}

// Whether a DNS subject alternative name is exactly these bytes.
static inline bool mocra_x509_has_dns_name(const X509 *certificate, const char *name, size_t length) {
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    bool found = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(names) && !found; i++) {
        const GENERAL_NAME *entry = sk_GENERAL_NAME_value(names, i);
        found = entry->type == GEN_DNS && (size_t)ASN1_STRING_length(entry->d.dNSName) == length &&
                memcmp(ASN1_STRING_get0_data(entry->d.dNSName), name, length) == 0;
    }
    GENERAL_NAMES_free(names);
    return found;
}
