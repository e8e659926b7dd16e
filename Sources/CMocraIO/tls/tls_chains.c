// Remembers the certificate chains whose signatures OpenSSL has verified; see tls_private.h.
//
// For every handshake OpenSSL still builds the chain from this client's roots, and checks the host name,
// purposes, key sizes, revocation and name constraints. Only its pass over signatures is shortened, by the
// part of the chain that has passed before with exactly the same bytes.
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#include "../support/mocra_assert.h"
#include "tls_private.h"

enum { SLOT_COUNT = 1 << 14, LENGTH_MAX = 8 };

// Covers a certificate and all those above it.
typedef struct chain_digest {
    uint8_t bytes[SHA256_DIGEST_LENGTH];
} chain_digest;

struct tls_chains {
    EVP_MD *sha256;
    X509_STORE_CTX_verify_fn verify;  // OpenSSL's pass over signatures and validity periods
    chain_digest slots[SLOT_COUNT];   // a new chain replaces the one in its slot
};

tls_chains *tls_chains_create(void) {
    tls_chains *chains = calloc(1, sizeof(*chains));
    if (chains != NULL) chains->sha256 = EVP_MD_fetch(NULL, "SHA256", NULL);
    return chains;
}

void tls_chains_destroy(tls_chains *chains) {
    if (chains != NULL) EVP_MD_free(chains->sha256);
    free(chains);
}

static chain_digest *slot_of(tls_chains *chains, const chain_digest *digest) {
    return &chains->slots[(digest->bytes[0] << 8 | digest->bytes[1]) % SLOT_COUNT];
}

// Sets digests[i] for the part of the chain from i to the root. digests[length] must be zeros.
static bool digest_chain(const tls_chains *chains, STACK_OF(X509) * chain, chain_digest *digests) {
    if (chains->sha256 == NULL) return false;
    for (int i = sk_X509_num(chain) - 1; i >= 0; i--) {
        chain_digest pair[2] = {digests[i + 1]};
        if (X509_digest(sk_X509_value(chain, i), chains->sha256, pair[1].bytes, NULL) != 1 ||
            EVP_Digest(pair, sizeof(pair), digests[i].bytes, NULL, chains->sha256, NULL) != 1)
            return false;
    }
    return true;
}

// A time that cannot be read compares as 0.
static bool is_current(const X509 *certificate) {
    return X509_cmp_current_time(X509_get0_notBefore(certificate)) < 0 &&
           X509_cmp_current_time(X509_get0_notAfter(certificate)) > 0;
}

// The lowest position from which the chain is known and still current, or else that of its root.
static int known_from(tls_chains *chains, STACK_OF(X509) * chain, const chain_digest *digests) {
    int known = sk_X509_num(chain) - 1;
    for (int i = known; i >= 0 && is_current(sk_X509_value(chain, i)); i--)
        if (memcmp(slot_of(chains, &digests[i]), &digests[i], sizeof(*digests)) == 0) known = i;
    return known;
}

// Lets OpenSSL verify the certificates below `top`, which it takes as their trust anchor.
static int verify_below(const tls_chains *chains, X509_STORE_CTX *store, int top) {
    STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(store);
    X509 *above[LENGTH_MAX];
    int count = 0;
    while (sk_X509_num(chain) > top + 1) above[count++] = sk_X509_pop(chain);
    int result = chains->verify(store);
    // The later checks need the whole chain. The stack has kept its capacity.
    while (count > 0) {
        int length = sk_X509_push(chain, above[--count]);
        MOCRA_ASSERT(length > 0);
    }
    return result;
}

static int verify_signatures(X509_STORE_CTX *store) {
    const mocra_tls *tls =
        SSL_get_app_data(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
    tls_chains *chains = tls->context->chains;
    STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(store);
    // The chain is built, so this trusts nothing more. It has the dates of an intermediate at its top
    // checked.
    X509_STORE_CTX_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    chain_digest digests[LENGTH_MAX + 1] = {0};
    int length = sk_X509_num(chain);
    if (length < 2 || length > LENGTH_MAX || !digest_chain(chains, chain, digests))
        return chains->verify(store);
    int known = known_from(chains, chain, digests);
    int result = known == 0 ? 1 : verify_below(chains, store, known);
    if (result == 1 && X509_STORE_CTX_get_error(store) == X509_V_OK)
        for (int i = 0; i < known; i++) *slot_of(chains, &digests[i]) = digests[i];
    return result;
}

int tls_chains_verify(X509_STORE_CTX *store, void *argument) {
    tls_chains *chains = argument;
    chains->verify = X509_STORE_CTX_get_verify(store);
    X509_STORE_CTX_set_verify(store, verify_signatures);
    return X509_verify_cert(store);
}
