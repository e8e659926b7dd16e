// Reads the user's authorities, revocation lists, certificate and key; see tls_private.h.
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#include "tls_private.h"

#define CRLS_MAX 10000

int tls_refuse_file(int error, const char *path, const char *expected, char *reason, size_t reason_size) {
    const char *text = errno != 0 ? strerror(errno) : ERR_reason_error_string(ERR_peek_error());
    snprintf(reason, reason_size, "%s: %s; %s", path, text != NULL ? text : "not readable", expected);
    ERR_clear_error();
    return error;
}

// Rejects encrypted keys instead of prompting for a password.
static int no_password(char *buffer, int size, int writing, void *unused) {
    (void)buffer;
    (void)size;
    (void)writing;
    (void)unused;
    return -1;
}

static int load_lists(X509_STORE *store, const char *path, char *reason, size_t reason_size) {
    errno = 0;
    BIO *file = BIO_new_file(path, "r");
    if (file == NULL)
        return tls_refuse_file(MOCRA_ERR_TLS_FILE, path, "a PEM file with CRLs is expected", reason,
                               reason_size);
    int count = 0;
    bool added = true;
    while (added && count < CRLS_MAX) {
        X509_CRL *list = PEM_read_bio_X509_CRL(file, NULL, NULL, NULL);
        if (list == NULL) break;
        added = X509_STORE_add_crl(store, list) == 1;
        X509_CRL_free(list);
        count++;
    }
    // OpenSSL reports the end of the file as an error.
    bool ended = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    BIO_free(file);
    if (count == 0 || !added || !ended)
        return tls_refuse_file(MOCRA_ERR_TLS_FILE, path, "a PEM file with CRLs is expected", reason,
                               reason_size);
    ERR_clear_error();
    return MOCRA_OK;
}

// Lets chains end at an intermediate whose issuer the store lacks. X509_V_FLAG_PARTIAL_CHAIN would do that
// for the system's certificates too, and would cut off a root that has revoked the intermediate.
static bool anchor_if_topmost(X509_STORE *store, X509 *certificate) {
    // A certificate may come with its own trust settings.
    if (X509_trusted(certificate) || X509_self_signed(certificate, 0) != 0 || X509_check_ca(certificate) != 1)
        return true;
    // Explicit trust would override its extended key usage.
    if (X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 1) != 1) return true;
    X509_STORE_CTX *search = X509_STORE_CTX_new();
    X509 *issuer = NULL;
    int found = search != NULL && X509_STORE_CTX_init(search, store, NULL, NULL) == 1
                    ? X509_STORE_CTX_get1_issuer(&issuer, search, certificate)
                    : -1;
    X509_free(issuer);
    X509_STORE_CTX_free(search);
    return found > 0 ||
           (found == 0 && X509_add1_trust_object(certificate, OBJ_nid2obj(NID_server_auth)) == 1);
}

static int load_authorities(X509_STORE *store, const mocra_tls_options *options, char *reason,
                            size_t reason_size) {
    const char *path = options->ca_file;
    // The file may hold the client's key too.
    OSSL_LIB_CTX *library = options->client_key == NULL ? tls_library() : NULL;
    errno = 0;
    BIO *file = BIO_new_file(path, "r");
    STACK_OF(X509_INFO) *entries =
        file != NULL ? PEM_X509_INFO_read_bio_ex(file, NULL, no_password, NULL, library, NULL) : NULL;
    BIO_free(file);
    int count = 0;
    bool added = true;
    for (int i = 0; added && i < sk_X509_INFO_num(entries); i++) {
        const X509_INFO *entry = sk_X509_INFO_value(entries, i);
        added = (entry->x509 == NULL || X509_STORE_add_cert(store, entry->x509) == 1) &&
                (entry->crl == NULL || X509_STORE_add_crl(store, entry->crl) == 1);
        count += entry->x509 != NULL;
    }
    for (int i = 0; added && i < sk_X509_INFO_num(entries); i++) {
        X509 *certificate = sk_X509_INFO_value(entries, i)->x509;
        added = certificate == NULL || anchor_if_topmost(store, certificate);
    }
    sk_X509_INFO_pop_free(entries, X509_INFO_free);
    if (added && count > 0) return MOCRA_OK;
    if (added && ERR_peek_error() == 0) ERR_raise(ERR_LIB_X509, X509_R_NO_CERTIFICATE_OR_CRL_FOUND);
    return tls_refuse_file(MOCRA_ERR_TLS_CA_FILE, path, "a PEM file with CA certificates is expected", reason,
                           reason_size);
}

int tls_load_trust(SSL_CTX *openssl, const mocra_tls_options *options, char *reason, size_t reason_size) {
    bool is_shared = options->ca_file == NULL && options->crl_file == NULL;
    bool adds_roots = !is_shared && (options->ca_file == NULL || options->system_roots);
    X509_STORE *store = is_shared ? tls_roots_shared() : X509_STORE_new();
    int result = MOCRA_OK;
    if (store == NULL || (adds_roots && !tls_roots_add(store))) {
        snprintf(reason, reason_size,
                 "the system's certificate store could not be loaded: install ca-certificates");
        result = MOCRA_ERR_TLS_CA_FILE;
    }
    if (result == MOCRA_OK && options->ca_file != NULL)
        result = load_authorities(store, options, reason, reason_size);
    if (result == MOCRA_OK && options->crl_file != NULL)
        result = load_lists(store, options->crl_file, reason, reason_size);
    if (result == MOCRA_OK) SSL_CTX_set1_cert_store(openssl, store);
    if (!is_shared) X509_STORE_free(store);
    return result;
}

static bool use_chain_text(SSL_CTX *openssl, const char *text) {
    BIO *input = BIO_new_mem_buf(text, -1);
    int count = 0;
    bool used = input != NULL;
    for (X509 *next; used && (next = PEM_read_bio_X509(input, NULL, no_password, NULL)) != NULL; count++) {
        used = (count == 0 ? SSL_CTX_use_certificate(openssl, next)
                           : SSL_CTX_add1_chain_cert(openssl, next)) == 1;
        X509_free(next);
    }
    BIO_free(input);
    if (!used || count == 0 || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) return false;
    ERR_clear_error();
    return true;
}

static bool use_key_text(SSL_CTX *openssl, const char *text) {
    BIO *input = BIO_new_mem_buf(text, -1);
    EVP_PKEY *key = input != NULL ? PEM_read_bio_PrivateKey(input, NULL, no_password, NULL) : NULL;
    bool used = key != NULL && SSL_CTX_use_PrivateKey(openssl, key) == 1;
    EVP_PKEY_free(key);
    BIO_free(input);
    return used;
}

int tls_load_identity(SSL_CTX *openssl, const mocra_tls_options *options, char *reason, size_t reason_size) {
    if (options->client_cert == NULL || options->client_key == NULL) {
        snprintf(reason, reason_size, "a client certificate and its key must be set together");
        return MOCRA_ERR_TLS_CLIENT_CERT;
    }
    bool is_text = options->client_is_pem;
    const char *certificate_name = is_text ? "certificatePEM" : options->client_cert;
    const char *key_name = is_text ? "keyPEM" : options->client_key;
    SSL_CTX_set_default_passwd_cb(openssl, no_password);
    errno = 0;
    bool used = is_text ? use_chain_text(openssl, options->client_cert)
                        : SSL_CTX_use_certificate_chain_file(openssl, options->client_cert) == 1;
    if (!used)
        return tls_refuse_file(MOCRA_ERR_TLS_CLIENT_CERT, certificate_name,
                               "a PEM file with a certificate is expected", reason, reason_size);
    errno = 0;
    used = is_text ? use_key_text(openssl, options->client_key)
                   : SSL_CTX_use_PrivateKey_file(openssl, options->client_key, SSL_FILETYPE_PEM) == 1;
    // Only this check detects a key of a different type than the certificate's.
    if (used && SSL_CTX_check_private_key(openssl) == 1) return MOCRA_OK;
    if (used || ERR_GET_REASON(ERR_peek_error()) == X509_R_KEY_VALUES_MISMATCH) {
        snprintf(reason, reason_size, "%s is not the key of %s", key_name, certificate_name);
        ERR_clear_error();
        return MOCRA_ERR_TLS_CLIENT_CERT;
    }
    return tls_refuse_file(MOCRA_ERR_TLS_CLIENT_CERT, key_name,
                           "a PEM file with an unencrypted key is expected", reason, reason_size);
}
