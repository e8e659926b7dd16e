// State that TLS connections share: trust, revocation, the client certificate and the key log. See tls.h and
// tls_private.h.
#include <fcntl.h>
#include <openssl/conf.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "../support/hash.h"
#include "tls_private.h"

// By default OpenSSL frees its state in an exit handler, without locks. That corrupts the heap if another
// thread is still using OpenSSL or is just ending. Only the first call into OpenSSL can turn the handler off,
// and that call may come from libpq or a broker client, so this runs before main.
__attribute__((constructor)) static void disable_exit_handler(void) {
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
}

// Accepts a certificate whose issuer has no CRL in the file. An expired CRL still rejects all of its issuer's
// certificates.
static int pass_without_list(int verified, X509_STORE_CTX *store) {
    if (verified || X509_STORE_CTX_get_error(store) != X509_V_ERR_UNABLE_TO_GET_CRL) return verified;
    X509_STORE_CTX_set_error(store, X509_V_OK);
    return 1;
}

static const char *key_log_path(void) {
    const char *path = secure_getenv("SSLKEYLOGFILE");
    return path != NULL && path[0] != '\0' ? path : NULL;
}

// Appends each line with one write, so that loops can share the file.
static void log_secret(const SSL *openssl, const char *line) {
    const mocra_tls_context *context = SSL_CTX_get_app_data(SSL_get_SSL_CTX(openssl));
    char text[1024];
    int length = snprintf(text, sizeof(text), "%s\n", line);
    if (length <= 0 || (size_t)length >= sizeof(text)) return;
    // A failed log write must not fail the fetch.
    if (write(context->key_log, text, (size_t)length) < 0) return;
}

static int open_key_log(mocra_tls_context *context, char *reason, size_t reason_size) {
    const char *path = key_log_path();
    if (path == NULL) return MOCRA_OK;
    context->key_log = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    if (context->key_log < 0)
        return tls_refuse_file(MOCRA_ERR_TLS_FILE, path, "check SSLKEYLOGFILE", reason, reason_size);
    return MOCRA_OK;
}

// OpenSSL's default suites, but with AES-128 first as in browsers. It is safe enough here and faster.
static const char suites[] = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";

static void configure(mocra_tls_context *context, SSL_CTX *openssl, const mocra_tls_options *options) {
    SSL_CTX_set_app_data(openssl, context);
    // The context starts with the MinProtocol of openssl.cnf, which may be stricter than ours.
    long minimum = options->min_version >= TLS1_3_VERSION ? TLS1_3_VERSION : TLS1_2_VERSION;
    if (SSL_CTX_get_min_proto_version(openssl) < minimum) SSL_CTX_set_min_proto_version(openssl, minimum);
    // If OpenSSL rejects this list, its default order stays.
    (void)SSL_CTX_set_ciphersuites(openssl, suites);
    SSL_CTX_set_session_cache_mode(openssl, SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
    SSL_CTX_sess_set_new_cb(openssl, tls_session_came);
    SSL_CTX_set_options(openssl, SSL_OP_NO_RENEGOTIATION);
    if (options->legacy_servers) SSL_CTX_set_options(openssl, SSL_OP_LEGACY_SERVER_CONNECT);
    SSL_CTX_set_cert_cb(openssl, tls_certificate_wanted, NULL);
    if (context->key_log >= 0) SSL_CTX_set_keylog_callback(openssl, log_secret);
    if (options->verify) SSL_CTX_set_cert_verify_callback(openssl, tls_chains_verify, context->chains);
    bool has_lists = options->verify && options->crl_file != NULL;
    if (has_lists)
        X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(openssl),
                                    X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    SSL_CTX_set_verify(openssl, options->verify ? SSL_VERIFY_PEER : SSL_VERIFY_NONE,
                       has_lists ? pass_without_list : NULL);
}

// OpenSSL makes no context if its configuration names an unknown TLS option, or leaves it no ciphers.
static int refuse_library(char *reason, size_t reason_size) {
    const char *text = ERR_reason_error_string(ERR_peek_error());
    char *path = CONF_get1_default_config_file();
    snprintf(reason, reason_size, "OpenSSL %s could not be set up (%s): check %s",
             OpenSSL_version(OPENSSL_VERSION_STRING), text != NULL ? text : "no reason given",
             path != NULL ? path : "openssl.cnf");
    OPENSSL_free(path);
    ERR_clear_error();
    return MOCRA_ERR_TLS_FILE;
}

// Replaces OpenSSL's context with one that has the current identity, and the same trust. Connections hold
// references to the old one. On failure nothing changes.
static int replace_openssl(mocra_tls_context *context, const mocra_tls_options *options, char *reason,
                           size_t reason_size) {
    SSL_CTX *openssl =
        SSL_CTX_new_ex(options->client_key == NULL ? tls_library() : NULL, NULL, TLS_client_method());
    if (openssl == NULL) return refuse_library(reason, reason_size);
    configure(context, openssl, options);
    bool has_identity = options->client_cert != NULL || options->client_key != NULL;
    int result = has_identity ? tls_load_identity(openssl, options, reason, reason_size) : MOCRA_OK;
    if (result != MOCRA_OK) {
        SSL_CTX_free(openssl);
        return result;
    }
    if (context->openssl != NULL) SSL_CTX_set1_cert_store(openssl, SSL_CTX_get_cert_store(context->openssl));
    SSL_CTX_free(context->openssl);
    context->openssl = openssl;
    return MOCRA_OK;
}

// Changes when either file does. 0 if there is nothing to read again: no paths, or a pipe.
static uint64_t stamp_files(const char *first, const char *second) {
    const char *paths[] = {first, second};
    uint64_t stamp = 0;
    for (size_t i = 0; i < 2; i++) {
        struct stat facts;
        if (paths[i] == NULL) continue;
        stamp = hash_bytes(stamp, paths[i], strlen(paths[i]));
        if (stat(paths[i], &facts) != 0) continue;
        if (!S_ISREG(facts.st_mode)) return 0;
        int64_t parts[] = {(int64_t)facts.st_ino, facts.st_size, facts.st_ctim.tv_sec, facts.st_ctim.tv_nsec};
        stamp = hash_bytes(stamp, parts, sizeof(parts));
    }
    return stamp;
}

// A pair may be half written, so a version is reported only when it fails a second time.
static void note_failure(tls_stamps *stamps, uint64_t stamp, const char *reason) {
    // Each loop of a process reads the same files.
    static _Atomic uint64_t last_reported;
    if (stamps->failed == stamp && stamps->reported != stamp) {
        stamps->reported = stamp;
        if (atomic_exchange(&last_reported, stamp) != stamp)
            fprintf(stderr,
                    "mocra: warning: TLS files were not reloaded, so the previous ones stay in use: %s\n",
                    reason);
    }
    stamps->failed = stamp;
}

static void renew(mocra_tls_context *context, tls_stamps *stamps, uint64_t stamp) {
    if (stamp == 0 || stamps->loaded == 0 || stamp == stamps->loaded) return;
    char reason[512];
    int result = stamps == &context->trust
                     ? tls_load_trust(context->openssl, &context->options, reason, sizeof(reason))
                     : replace_openssl(context, &context->options, reason, sizeof(reason));
    if (result != MOCRA_OK) {
        note_failure(stamps, stamp, reason);
        return;
    }
    *stamps = (tls_stamps){.loaded = stamp};
    tls_sessions_clear(context->sessions);
    context->generation++;
}

// Files are stamped before they are read, so that a write in between causes another renewal.
void tls_context_renew(mocra_tls_context *context) {
    time_t now = time(NULL);
    if (now == context->checked_s) return;
    context->checked_s = now;
    const mocra_tls_options *options = &context->options;
    if (options->verify) renew(context, &context->trust, stamp_files(options->ca_file, options->crl_file));
    renew(context, &context->identity, stamp_files(options->client_cert, options->client_key));
}

static bool keep_options(mocra_tls_context *context, const mocra_tls_options *options) {
    mocra_tls_options *own = &context->options;
    *own = *options;
    if (own->client_is_pem) own->client_cert = own->client_key = NULL;
    context->trust.loaded = stamp_files(own->ca_file, own->crl_file);
    context->identity.loaded = stamp_files(own->client_cert, own->client_key);
    const char **paths[] = {&own->ca_file, &own->crl_file, &own->client_cert, &own->client_key};
    bool is_kept = true;
    for (size_t i = 0; i < sizeof(paths) / sizeof(*paths); i++)
        if (*paths[i] != NULL && (*paths[i] = strdup(*paths[i])) == NULL) is_kept = false;
    return is_kept;
}

int mocra_tls_context_create(const mocra_tls_options *options, mocra_tls_context **out, char *reason,
                             size_t reason_size) {
    snprintf(reason, reason_size, "out of memory");
    mocra_tls_context *context = calloc(1, sizeof(*context));
    if (context == NULL) return MOCRA_ERR_MEMORY;
    context->key_log = -1;
    context->sessions = tls_sessions_create();
    context->chains = tls_chains_create();
    bool has_memory = keep_options(context, options) && context->sessions != NULL && context->chains != NULL;
    int result = has_memory ? open_key_log(context, reason, reason_size) : MOCRA_ERR_MEMORY;
    if (result == MOCRA_OK) result = replace_openssl(context, options, reason, reason_size);
    if (result == MOCRA_OK && options->verify)
        result = tls_load_trust(context->openssl, options, reason, reason_size);
    if (result != MOCRA_OK) {
        mocra_tls_context_destroy(context);
        return result;
    }
    *out = context;
    return MOCRA_OK;
}

bool mocra_tls_options_name_files(const mocra_tls_options *options) {
    return (options->verify && (options->ca_file != NULL || options->crl_file != NULL)) ||
           options->client_cert != NULL || options->client_key != NULL || key_log_path() != NULL;
}

void mocra_tls_context_destroy(mocra_tls_context *context) {
    if (context == NULL) return;
    tls_sessions_destroy(context->sessions);
    tls_chains_destroy(context->chains);
    SSL_CTX_free(context->openssl);
    if (context->key_log >= 0) close(context->key_log);
    free((char *)context->options.ca_file);
    free((char *)context->options.crl_file);
    free((char *)context->options.client_cert);
    free((char *)context->options.client_key);
    free(context);
}

mocra_tls_statistics mocra_tls_context_statistics(const mocra_tls_context *context) {
    return context->statistics;
}
