// What the files of TLS share, the only ones that call OpenSSL:
//   tls.c           one connection
//   tls_context.c   what connections have in common: settings, renewal, secrets for debugging
//   tls_files.c     the user's authorities, revocation lists, certificate and key
//   tls_roots.c     the system's authorities
//   tls_sessions.c  sessions of earlier connections, by host and port
//   tls_chains.c    certificate chains whose signatures are known to be right
//   tls_library.c   the OpenSSL library context
#ifndef MOCRA_TLS_PRIVATE_H
#define MOCRA_TLS_PRIVATE_H

#include <openssl/ssl.h>

#include "tls.h"

typedef struct tls_sessions tls_sessions;
typedef struct tls_chains tls_chains;

// Versions of a pair of files.
typedef struct tls_stamps {
    uint64_t loaded;  // 0 if they cannot be read again
    uint64_t failed;
    uint64_t reported;
} tls_stamps;

struct mocra_tls_context {
    SSL_CTX *openssl;
    mocra_tls_options options;  // owns its paths, and has no PEM texts
    tls_stamps trust;
    tls_stamps identity;
    time_t checked_s;
    uint32_t generation;  // counts renewals
    int key_log;          // -1: none
    tls_sessions *sessions;
    tls_chains *chains;
    mocra_tls_statistics statistics;
    // Connections that keep OpenSSL's record buffers, by last use.
    mocra_tls *warmest;
    mocra_tls *coldest;
    unsigned warm_count;
};

struct mocra_tls {
    mocra_tls_context *context;
    SSL *openssl;
    const uint8_t *input;
    size_t input_length;
    size_t silent_bytes;  // input since the last plaintext
    mocra_bytes output;
    uint32_t generation;  // of the context, when the connection began
    int alert;            // that the server sent, or -1
    bool out_of_memory;
    bool certificate_wanted;  // the server requested a client certificate
    bool offers_http2;
    bool offers_session;
    bool handshaken;
    bool broken;
    bool is_warm;
    mocra_tls *warmer;
    mocra_tls *colder;
    size_t key_length;
    uint8_t key[];  // host and port
};

// tls.c: OpenSSL's new-session callback. Returns whether the session was cached.
int tls_session_came(SSL *openssl, SSL_SESSION *session);
// tls.c: OpenSSL's callback for a client certificate request.
int tls_certificate_wanted(SSL *openssl, void *unused);

// tls_context.c: reads changed files, at most once a second. Unusable ones leave the old contents in use,
// and are reported on standard error.
void tls_context_renew(mocra_tls_context *context);

// tls_files.c. On failure these write a message to `reason`.
// Describes why a file could not be used, from errno or OpenSSL's error, and returns `error`.
int tls_refuse_file(int error, const char *path, const char *expected, char *reason, size_t reason_size);
// Replaces the authorities and revocation lists. On failure nothing changes.
int tls_load_trust(SSL_CTX *openssl, const mocra_tls_options *options, char *reason, size_t reason_size);
int tls_load_identity(SSL_CTX *openssl, const mocra_tls_options *options, char *reason, size_t reason_size);

// tls_roots.c
// The store that the process shares, to which callers add nothing. NULL when out of memory.
X509_STORE *tls_roots_shared(void);
// Adds the same authorities to another store.
bool tls_roots_add(X509_STORE *store);

// tls_library.c: a context that cannot read private keys. NULL, which is OpenSSL's default context, if that
// is as fast or the host has configured other providers.
OSSL_LIB_CTX *tls_library(void);

// tls_chains.c
// NULL when out of memory.
tls_chains *tls_chains_create(void);
void tls_chains_destroy(tls_chains *chains);
// For SSL_CTX_set_cert_verify_callback, with the chains as its argument.
int tls_chains_verify(X509_STORE_CTX *store, void *chains);

// tls_sessions.c
// NULL when out of memory.
tls_sessions *tls_sessions_create(void);
void tls_sessions_destroy(tls_sessions *sessions);
void tls_sessions_clear(tls_sessions *sessions);
// Caches a session. If it returns true, it has taken ownership of the reference.
bool tls_sessions_keep(tls_sessions *sessions, const uint8_t *key, size_t length, SSL_SESSION *session);
// A reference to the newest valid session, or NULL.
SSL_SESSION *tls_sessions_take(tls_sessions *sessions, const uint8_t *key, size_t length);
// Drops a host's sessions, after a handshake that offered one has failed.
void tls_sessions_forget(tls_sessions *sessions, const uint8_t *key, size_t length);

#endif
