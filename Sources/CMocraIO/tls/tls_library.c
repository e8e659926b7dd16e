// An OpenSSL library context in which certificates are cheap to decode; see tls_private.h.
//
// Before 3.2, OpenSSL pairs every decoder with every key type for each public key that it reads, which takes
// longer than the signatures of a handshake. This context has one provider (provider-base(7)), which passes
// on the default provider's own algorithms without the decoders that no certificate needs.
#include <openssl/core_dispatch.h>
#include <openssl/err.h>
#include <openssl/provider.h>
#include <pthread.h>
#include <string.h>

#include "tls_private.h"

enum { DECODERS_MAX = 32 };

static const char provider_name[] = "mocra";

// All three are set once, and live as long as the process.
static OSSL_PROVIDER *source;
static OSSL_ALGORITHM decoders[DECODERS_MAX + 1];
static OSSL_LIB_CTX *library;

static const OSSL_ALGORITHM *query_operation(void *unused, int operation, int *no_cache) {
    (void)unused;
    *no_cache = 0;
    return operation == OSSL_OP_DECODER ? decoders
                                        : OSSL_PROVIDER_query_operation(source, operation, no_cache);
}

static int get_capabilities(void *unused, const char *capability, OSSL_CALLBACK *callback, void *argument) {
    (void)unused;
    return OSSL_PROVIDER_get_capabilities(source, capability, callback, argument);
}

static int start_provider(const OSSL_CORE_HANDLE *handle, const OSSL_DISPATCH *core,
                          const OSSL_DISPATCH **functions, void **context) {
    static const OSSL_DISPATCH table[] = {
        {OSSL_FUNC_PROVIDER_QUERY_OPERATION, (void (*)(void))query_operation},
        {OSSL_FUNC_PROVIDER_GET_CAPABILITIES, (void (*)(void))get_capabilities},
        {0, NULL},
    };
    (void)handle;
    (void)core;
    *functions = table;
    *context = OSSL_PROVIDER_get0_provider_ctx(source);
    return 1;
}

// The public keys that can sign. No cipher suite uses a certificate with any other.
static bool is_needed(const OSSL_ALGORITHM *decoder) {
    static const char *const types[] = {"RSA", "RSA-PSS", "EC", "ED25519", "ED448", "DSA", "SM2"};
    if (strstr(decoder->property_definition, "structure=SubjectPublicKeyInfo") == NULL) return false;
    for (size_t i = 0; i < sizeof(types) / sizeof(*types); i++)
        if (strcmp(decoder->algorithm_names, types[i]) == 0) return true;
    return false;
}

static bool choose_decoders(void) {
    int no_cache = 0;
    int count = 0;
    const OSSL_ALGORITHM *decoder = OSSL_PROVIDER_query_operation(source, OSSL_OP_DECODER, &no_cache);
    for (; decoder != NULL && decoder->algorithm_names != NULL && count < DECODERS_MAX; decoder++)
        if (is_needed(decoder)) decoders[count++] = *decoder;
    return count > 0 && count < DECODERS_MAX;
}

// Returns 0 for a provider that the host has chosen for TLS, such as FIPS or an accelerator.
static int note_provider(OSSL_PROVIDER *provider, void *unused) {
    (void)unused;
    const char *name = OSSL_PROVIDER_get0_name(provider);
    if (strcmp(name, "default") == 0) source = provider;
    return provider == source || strcmp(name, "base") == 0 || strcmp(name, "legacy") == 0;
}

static void make_library(void) {
    if (OPENSSL_version_major() > 3 || OPENSSL_version_minor() >= 2) return;
    // The host's configuration comes first.
    if (OPENSSL_init_ssl(OPENSSL_INIT_LOAD_CONFIG, NULL) != 1 ||
        EVP_default_properties_is_fips_enabled(NULL) ||
        OSSL_PROVIDER_do_all(NULL, note_provider, NULL) != 1 || source == NULL || !choose_decoders())
        return;
    OSSL_LIB_CTX *made = OSSL_LIB_CTX_new();
    if (made != NULL && OSSL_PROVIDER_add_builtin(made, provider_name, start_provider) == 1 &&
        OSSL_PROVIDER_load(made, provider_name) != NULL)
        library = made;
    else
        OSSL_LIB_CTX_free(made);
    ERR_clear_error();
}

OSSL_LIB_CTX *tls_library(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_library);
    return library;
}
