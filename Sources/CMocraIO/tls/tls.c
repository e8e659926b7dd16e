// One TLS connection through OpenSSL 3; see tls.h and tls_private.h.
// A custom BIO reads the receive buffer in place; without read-ahead a record is copied once, by OpenSSL.
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../support/mocra_assert.h"
#include "mocra_address.h"
#include "tls_private.h"

// The limit on input that yields no plaintext, against floods of tickets, key updates and empty records (RFC
// 8446 §4.6, RFC 5246 §6.2.1). A handshake with a long chain needs about 20 KiB.
#define SILENT_BYTES_MAX (256u << 10)
// The connections per context that keep OpenSSL's record buffers, 35 KiB each, between uses.
#define WARM_MAX 128u

static int bio_read(BIO *bio, char *out, size_t capacity, size_t *length) {
    mocra_tls *tls = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (tls->input_length == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    size_t count = tls->input_length < capacity ? tls->input_length : capacity;
    memcpy(out, tls->input, count);
    tls->input += count;
    tls->input_length -= count;
    *length = count;
    return 1;
}

static int bio_write(BIO *bio, const char *data, size_t length, size_t *written) {
    mocra_tls *tls = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (mocra_bytes_append(&tls->output, (const uint8_t *)data, length) != MOCRA_OK) {
        tls->out_of_memory = true;
        return 0;
    }
    *written = length;
    return 1;
}

static long bio_control(BIO *bio, int command, long number, void *pointer) {
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH ? 1 : 0;
}

// Created once per process, because OpenSSL has only 127 custom BIO types.
static BIO_METHOD *method;

static void make_method(void) {
    method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "mocra");
    if (method == NULL) return;
    BIO_meth_set_read_ex(method, bio_read);
    BIO_meth_set_write_ex(method, bio_write);
    BIO_meth_set_ctrl(method, bio_control);
}

// Sets the name for SNI and for certificate verification (RFC 6066 §3, RFC 9525).
static bool expect_host(mocra_tls_context *context, SSL *openssl, const uint8_t *host, size_t length) {
    char name[256];
    if (length > 0 && host[length - 1] == '.') length--;
    if (length == 0 || length >= sizeof(name)) return false;
    memcpy(name, host, length);
    name[length] = '\0';
    mocra_address address;
    if (mocra_address_parse(host, length, &address)) {
        if (!context->options.verify) return true;
        const uint8_t *bytes = address.any.sa_family == AF_INET ? (const uint8_t *)&address.v4.sin_addr
                                                                : address.v6.sin6_addr.s6_addr;
        size_t size = address.any.sa_family == AF_INET ? 4 : 16;
        return X509_VERIFY_PARAM_set1_ip(SSL_get0_param(openssl), bytes, size) == 1;
    }
    if (SSL_set_tlsext_host_name(openssl, name) != 1) return false;
    if (!context->options.verify) return true;
    SSL_set_hostflags(openssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
    return SSL_set1_host(openssl, name) == 1;
}

// MARK: Warm connections
//
// The least recently used connections free their record buffers, so that idle connections are small and busy
// ones do not allocate.

static void cool(mocra_tls *tls) {
    mocra_tls_context *context = tls->context;
    *(tls->warmer != NULL ? &tls->warmer->colder : &context->warmest) = tls->colder;
    *(tls->colder != NULL ? &tls->colder->warmer : &context->coldest) = tls->warmer;
    tls->warmer = tls->colder = NULL;
    tls->is_warm = false;
    context->warm_count--;
}

static void warm(mocra_tls *tls) {
    mocra_tls_context *context = tls->context;
    if (context->warmest == tls) return;
    if (tls->is_warm) cool(tls);
    tls->is_warm = true;
    tls->colder = context->warmest;
    *(tls->colder != NULL ? &tls->colder->warmer : &context->coldest) = tls;
    context->warmest = tls;
    if (++context->warm_count <= WARM_MAX) return;
    mocra_tls *coldest = context->coldest;
    cool(coldest);
    // Free only between records ("read header"), so that no partial record is lost.
    if (strcmp(SSL_rstate_string(coldest->openssl), "RH") == 0) (void)SSL_free_buffers(coldest->openssl);
    if (coldest->output.length == 0) mocra_bytes_free(&coldest->output);
}

// MARK: Life cycle

int tls_session_came(SSL *openssl, SSL_SESSION *session) {
    const mocra_tls *tls = SSL_get_app_data(openssl);
    // Resuming it would bring back the authorities and the identity from before a renewal.
    if (tls->generation != tls->context->generation) return 0;
    return tls_sessions_keep(tls->context->sessions, tls->key, tls->key_length, session) ? 1 : 0;
}

int tls_certificate_wanted(SSL *openssl, void *unused) {
    (void)unused;
    mocra_tls *tls = SSL_get_app_data(openssl);
    tls->certificate_wanted = true;
    return 1;
}

static bool offer(mocra_tls *tls) {
    static const uint8_t protocols[] = {2, 'h', '2', 8, 'h', 't', 't', 'p', '/', '1', '.', '1'};
    const uint8_t *offered = tls->offers_http2 ? protocols : protocols + 3;
    unsigned length = tls->offers_http2 ? sizeof(protocols) : sizeof(protocols) - 3;
    if (SSL_set_alpn_protos(tls->openssl, offered, length) != 0) return false;
    SSL_SESSION *session = tls_sessions_take(tls->context->sessions, tls->key, tls->key_length);
    if (session == NULL) return true;
    tls->offers_session = SSL_set_session(tls->openssl, session) == 1;
    SSL_SESSION_free(session);
    return tls->offers_session;
}

int mocra_tls_create(mocra_tls_context *context, const uint8_t *host, size_t length, uint16_t port,
                     bool offer_http2, mocra_tls **out) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_method);
    mocra_tls *tls = method != NULL ? calloc(1, sizeof(*tls) + length + 2) : NULL;
    if (tls == NULL) return MOCRA_ERR_MEMORY;
    tls_context_renew(context);
    tls->context = context;
    tls->generation = context->generation;
    tls->alert = -1;
    tls->offers_http2 = offer_http2;
    tls->key_length = length + 2;
    memcpy(tls->key, host, length);
    tls->key[length] = (uint8_t)(port >> 8);
    tls->key[length + 1] = (uint8_t)port;
    tls->openssl = SSL_new(context->openssl);
    BIO *bio = tls->openssl != NULL ? BIO_new(method) : NULL;
    if (bio == NULL) {
        mocra_tls_destroy(tls);
        return MOCRA_ERR_MEMORY;
    }
    BIO_set_data(bio, tls);
    BIO_set_init(bio, 1);
    SSL_set_bio(tls->openssl, bio, bio);
    SSL_set_app_data(tls->openssl, tls);
    SSL_set_connect_state(tls->openssl);
    if (!offer(tls) || !expect_host(context, tls->openssl, host, length)) {
        mocra_tls_destroy(tls);
        ERR_clear_error();
        return MOCRA_ERR_TLS_PROTOCOL;
    }
    *out = tls;
    return MOCRA_OK;
}

void mocra_tls_destroy(mocra_tls *tls) {
    if (tls == NULL) return;
    if (tls->is_warm) cool(tls);
    // Keep the session resumable after a close without close_notify (RFC 8446 §6.1, RFC 5246 §7.2.1).
    if (tls->openssl != NULL && !tls->broken) SSL_set_shutdown(tls->openssl, SSL_SENT_SHUTDOWN);
    SSL_free(tls->openssl);
    mocra_bytes_free(&tls->output);
    free(tls);
}

void mocra_tls_input(mocra_tls *tls, const uint8_t *data, size_t length) {
    MOCRA_ASSERT(tls->input_length == 0);
    tls->input = data;
    tls->input_length = length;
    tls->silent_bytes += length;
}

// MARK: Errors

// RFC 8446 §6 and RFC 5246 §7.2.
static const char *alert_name(int alert) {
    static const struct {
        int number;
        const char *name;
    } names[] = {
        {10, "unexpected_message"},
        {20, "bad_record_mac"},
        {21, "decryption_failed"},
        {22, "record_overflow"},
        {30, "decompression_failure"},
        {40, "handshake_failure"},
        {42, "bad_certificate"},
        {43, "unsupported_certificate"},
        {44, "certificate_revoked"},
        {45, "certificate_expired"},
        {46, "certificate_unknown"},
        {47, "illegal_parameter"},
        {48, "unknown_ca"},
        {49, "access_denied"},
        {50, "decode_error"},
        {51, "decrypt_error"},
        {70, "protocol_version"},
        {71, "insufficient_security"},
        {80, "internal_error"},
        {86, "inappropriate_fallback"},
        {90, "user_canceled"},
        {100, "no_renegotiation"},
        {109, "missing_extension"},
        {110, "unsupported_extension"},
        {111, "certificate_unobtainable"},
        {112, "unrecognized_name"},
        {113, "bad_certificate_status_response"},
        {115, "unknown_psk_identity"},
        {116, "certificate_required"},
        {120, "no_application_protocol"},
    };
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        if (names[i].number == alert) return names[i].name;
    return NULL;
}

// Whether the alert may be about our certificate, once the server asked for one.
static bool is_about_certificate(int alert) {
    return (alert >= 40 && alert <= 49 && alert != 47) || alert == 116;
}

void mocra_tls_reason(const mocra_tls *tls, char *reason, size_t reason_size) {
    if (tls->alert < 0) return;
    const char *hint = "";
    if (tls->certificate_wanted && is_about_certificate(tls->alert))
        hint = SSL_get_certificate(tls->openssl) == NULL
                   ? "; it asks for a client certificate (client_cert, client_key)"
                   : "; it may not accept the client certificate (client_cert)";
    const char *name = alert_name(tls->alert);
    if (name != NULL)
        snprintf(reason, reason_size, "the server sent the alert %s%s", name, hint);
    else
        snprintf(reason, reason_size, "the server sent the alert %d%s", tls->alert, hint);
}

static int verify_error(long result) {
    switch (result) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
        return MOCRA_ERR_TLS_EXPIRED;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return MOCRA_ERR_TLS_NAME;
    case X509_V_ERR_CERT_REVOKED:
        return MOCRA_ERR_TLS_REVOKED;
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_UNTRUSTED:
        return MOCRA_ERR_TLS_UNTRUSTED;
    default:
        return MOCRA_ERR_TLS_VERIFY;
    }
}

// Consumes OpenSSL's error and marks the connection as broken.
static int fail(mocra_tls *tls, const char **text) {
    unsigned long error = ERR_peek_error();
    int number = ERR_GET_REASON(error);
    tls->broken = true;
    *text = error != 0 ? ERR_reason_error_string(error) : NULL;
    if (ERR_GET_LIB(error) == ERR_LIB_SSL && number >= SSL_AD_REASON_OFFSET &&
        number <= SSL_AD_REASON_OFFSET + 255)
        tls->alert = number - SSL_AD_REASON_OFFSET;
    ERR_clear_error();
    return tls->out_of_memory ? MOCRA_ERR_MEMORY : MOCRA_ERR_TLS_PROTOCOL;
}

// Names the certificate at which the chain breaks off. Public roots do not sign server certificates, so a
// missing issuer of the leaf is an intermediate unless the CA is private.
static void explain_missing_issuer(const mocra_tls *tls, char *reason, size_t reason_size) {
    STACK_OF(X509) *chain = SSL_get0_verified_chain(tls->openssl);
    int count = chain != NULL ? sk_X509_num(chain) : 0;
    if (count == 0) return;
    // X509_NAME_oneline escapes bytes that are not printable.
    char name[512];
    if (X509_NAME_oneline(X509_get_issuer_name(sk_X509_value(chain, count - 1)), name, sizeof(name)) == NULL)
        return;
    const char *common = strstr(name, "/CN=");
    const char *issuer = common != NULL ? common + strlen("/CN=") : name;
    if (count == 1)
        snprintf(reason, reason_size,
                 "missing intermediate certificate: the server did not send the issuer \"%.64s\"; add that "
                 "intermediate (or your private CA) to the CA file",
                 issuer);
    else
        snprintf(reason, reason_size,
                 "the issuer \"%.64s\" is an unknown root, or an intermediate that the server did not send; "
                 "add it to the CA file",
                 issuer);
}

static int fail_handshake(mocra_tls *tls, char *reason, size_t reason_size) {
    bool is_legacy = ERR_GET_REASON(ERR_peek_error()) == SSL_R_UNSAFE_LEGACY_RENEGOTIATION_DISABLED;
    const char *text = NULL;
    int result = fail(tls, &text);
    long verified = SSL_get_verify_result(tls->openssl);
    // The offered session may have caused the failure.
    if (tls->offers_session) tls_sessions_forget(tls->context->sessions, tls->key, tls->key_length);
    if (result == MOCRA_ERR_MEMORY) return result;
    if (verified != X509_V_OK && tls->context->options.verify) {
        snprintf(reason, reason_size, "%s", X509_verify_cert_error_string(verified));
        if (verified == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY ||
            verified == X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE)
            explain_missing_issuer(tls, reason, reason_size);
        return verify_error(verified);
    }
    if (is_legacy)
        text = "the server lacks secure renegotiation (RFC 5746), and legacy servers are not allowed";
    snprintf(reason, reason_size, "%s", text != NULL ? text : "the TLS stream is broken");
    mocra_tls_reason(tls, reason, reason_size);
    return result;
}

// MARK: Handshake and records

static bool is_waiting(const mocra_tls *tls, int result) {
    int error = SSL_get_error(tls->openssl, result);
    return (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) && !tls->out_of_memory;
}

// A server may only choose what was offered (RFC 7301 §3.1); OpenSSL leaves that to its callers.
static bool chose_an_offer(const mocra_tls *tls) {
    const unsigned char *protocol = NULL;
    unsigned length = 0;
    SSL_get0_alpn_selected(tls->openssl, &protocol, &length);
    if (length == 0 || (length == 8 && memcmp(protocol, "http/1.1", 8) == 0)) return true;
    return tls->offers_http2 && mocra_tls_is_http2(tls);
}

int mocra_tls_handshake(mocra_tls *tls, char *reason, size_t reason_size) {
    warm(tls);
    ERR_clear_error();
    int result = SSL_do_handshake(tls->openssl);
    if (result != 1 && is_waiting(tls, result)) {
        if (tls->silent_bytes <= SILENT_BYTES_MAX) return MOCRA_MORE;
        tls->broken = true;
        snprintf(reason, reason_size, "the handshake is longer than %u bytes", SILENT_BYTES_MAX);
        return MOCRA_ERR_TLS_PROTOCOL;
    }
    if (result != 1) return fail_handshake(tls, reason, reason_size);
    tls->handshaken = true;
    if (!chose_an_offer(tls)) {
        snprintf(reason, reason_size, "the server chose an application protocol that was not offered");
        return MOCRA_ERR_TLS_PROTOCOL;
    }
    if (SSL_session_reused(tls->openssl))
        tls->context->statistics.handshakes_resumed++;
    else
        tls->context->statistics.handshakes_full++;
    return MOCRA_OK;
}

bool mocra_tls_is_http2(const mocra_tls *tls) {
    const unsigned char *protocol = NULL;
    unsigned length = 0;
    SSL_get0_alpn_selected(tls->openssl, &protocol, &length);
    return length == 2 && memcmp(protocol, "h2", 2) == 0;
}

mocra_tls_facts mocra_tls_describe(const mocra_tls *tls) {
    return (mocra_tls_facts){
        .version = (uint16_t)SSL_version(tls->openssl),
        .resumed = SSL_session_reused(tls->openssl) == 1,
        .cipher = SSL_CIPHER_standard_name(SSL_get_current_cipher(tls->openssl)),
        .certificate = (struct mocra_certificate *)SSL_get0_peer_certificate(tls->openssl),
    };
}

// SSL_get_error(3) needs an empty error queue before each call. It nearly always is empty, and peeking takes
// a tenth of the instructions of clearing.
static void forget_errors(void) {
    if (ERR_peek_error() != 0) ERR_clear_error();
}

int mocra_tls_read(mocra_tls *tls, uint8_t *data, size_t capacity, size_t *length) {
    warm(tls);
    forget_errors();
    int result = SSL_read_ex(tls->openssl, data, capacity, length);
    if (result == 1) {
        tls->silent_bytes = 0;
        return MOCRA_OK;
    }
    if (is_waiting(tls, result)) {
        if (tls->silent_bytes <= SILENT_BYTES_MAX) return MOCRA_MORE;
        tls->broken = true;
        return MOCRA_ERR_TLS_PROTOCOL;
    }
    if (SSL_get_error(tls->openssl, result) == SSL_ERROR_ZERO_RETURN) {
        ERR_clear_error();
        return MOCRA_TLS_END;
    }
    const char *text = NULL;
    return fail(tls, &text);
}

bool mocra_tls_is_dry(const mocra_tls *tls) {
    return tls->input_length == 0 && SSL_has_pending(tls->openssl) == 0;
}

int mocra_tls_write(mocra_tls *tls, const uint8_t *data, size_t length) {
    warm(tls);
    forget_errors();
    size_t written = 0;
    if (SSL_write_ex(tls->openssl, data, length, &written) == 1 && written == length) return MOCRA_OK;
    const char *text = NULL;
    return fail(tls, &text);
}

void mocra_tls_finish(mocra_tls *tls) {
    if (!tls->handshaken || tls->broken || tls->out_of_memory) return;
    if (SSL_get_shutdown(tls->openssl) != 0) return;
    ERR_clear_error();
    // A result of 0 means that our close_notify is written. The server's is not awaited.
    if (SSL_shutdown(tls->openssl) < 0) tls->broken = true;
    ERR_clear_error();
}

mocra_bytes *mocra_tls_output(mocra_tls *tls) {
    return &tls->output;
}
