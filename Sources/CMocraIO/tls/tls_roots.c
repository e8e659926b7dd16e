// The system's certificate authorities; see tls_private.h. Decoding a whole bundle takes longer than a fetch,
// so the shared store indexes it by subject, and OpenSSL decodes a root when a chain first needs it.
#include <openssl/err.h>
#include <openssl/pem.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tls_private.h"

#define ROOTS_MAX 1024u

typedef struct root {
    X509_NAME *subject;
    unsigned char *der;
    long length;
    X509 *decoded;  // NULL until it is needed; guarded by `lock`
} root;

// All three are set once, and live as long as the process.
static X509_STORE *shared;
static root roots[ROOTS_MAX];
static size_t root_count;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

// RFC 5280 §4.1: the subject follows an optional version, the serial number, an algorithm, the issuer and the
// validity, within two sequences. NULL if it is not there.
static X509_NAME *read_subject(const unsigned char *der, long length) {
    const unsigned char *end = der + length;
    for (int field = -2; field < 4;) {
        long size;
        int tag, class;
        if ((ASN1_get_object(&der, &size, &tag, &class, end - der) & ~V_ASN1_CONSTRUCTED) != 0) return NULL;
        if (field >= 0) der += size;
        if (class != V_ASN1_CONTEXT_SPECIFIC) field++;
    }
    return d2i_X509_NAME(NULL, &der, end - der);
}

static bool add_root(X509_STORE *store, root *item) {
    pthread_mutex_lock(&lock);
    if (item->decoded == NULL) {
        const unsigned char *der = item->der;
        X509 *certificate = X509_new_ex(tls_library(), NULL);
        if (certificate != NULL && d2i_X509(&certificate, &der, item->length) != NULL &&
            X509_STORE_add_cert(store, certificate) == 1)
            item->decoded = certificate;
        else
            X509_free(certificate);
    }
    bool added = item->decoded != NULL;
    pthread_mutex_unlock(&lock);
    return added;
}

static root *first_named(const X509_NAME *subject) {
    for (size_t i = 0; i < root_count; i++)
        if (X509_NAME_cmp(roots[i].subject, subject) == 0) return &roots[i];
    return NULL;
}

static int find_root(X509_LOOKUP *lookup, X509_LOOKUP_TYPE type, const X509_NAME *subject,
                     X509_OBJECT *found) {
    root *item = type == X509_LU_X509 ? first_named(subject) : NULL;
    return item != NULL && add_root(X509_LOOKUP_get_store(lookup), item) &&
           X509_OBJECT_set1_X509(found, item->decoded) == 1;
}

// False unless the file holds only plain certificates.
static bool read_roots(BIO *file) {
    while (root_count < ROOTS_MAX) {
        root item = {0};
        char *kind, *header;
        if (PEM_read_bio(file, &kind, &header, &item.der, &item.length) != 1)
            return root_count > 0 && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
        if (strcmp(kind, PEM_STRING_X509) == 0 && header[0] == '\0')
            item.subject = read_subject(item.der, item.length);
        OPENSSL_free(kind);
        OPENSSL_free(header);
        roots[root_count++] = item;
        if (item.subject == NULL) break;
    }
    return false;
}

static bool index_bundle(X509_STORE *store, const char *path) {
    BIO *file = BIO_new_file(path, "r");
    X509_LOOKUP_METHOD *method = file != NULL && read_roots(file) ? X509_LOOKUP_meth_new("mocra") : NULL;
    BIO_free(file);
    if (method == NULL || X509_LOOKUP_meth_set_get_by_subject(method, find_root) != 1 ||
        X509_STORE_add_lookup(store, method) == NULL) {
        X509_LOOKUP_meth_free(method);
        for (; root_count > 0; root_count--) {
            X509_NAME_free(roots[root_count - 1].subject);
            OPENSSL_free(roots[root_count - 1].der);
        }
        return false;
    }
    // A store does not look up a subject that it has, so roots that share one are added now.
    for (root *item = roots; item < roots + root_count; item++) {
        root *first = first_named(item->subject);
        if (first == item) continue;
        (void)add_root(store, first);
        (void)add_root(store, item);
    }
    return true;
}

static bool add_bundle(X509_STORE *store, const char *path) {
    return (store == shared && index_bundle(store, path)) ||
           X509_STORE_load_file_ex(store, path, tls_library(), NULL) == 1;
}

const char *mocra_tls_system_bundle(void) {
    static const char *const paths[] = {
        "/etc/ssl/certs/ca-certificates.crt",                 // Debian
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Red Hat and Fedora
        "/etc/pki/tls/certs/ca-bundle.crt",                   // their older path
        "/etc/ssl/ca-bundle.pem",                             // SUSE
        "/etc/ssl/cert.pem",                                  // Alpine
    };
    for (size_t i = 0; i < sizeof(paths) / sizeof(*paths); i++)
        if (access(paths[i], R_OK) == 0) return paths[i];
    return NULL;
}

static void add_default_bundle(X509_STORE *store) {
    const char *named = secure_getenv(X509_get_default_cert_file_env());
    if (add_bundle(store, named != NULL ? named : X509_get_default_cert_file()) || named != NULL) return;
    // A distribution's OpenSSL knows its own path. The release archive's has this one, on any distribution.
    if (strcmp(X509_get_default_cert_file(), "/etc/ssl/cert.pem") != 0) return;
    const char *bundle = mocra_tls_system_bundle();
    if (bundle != NULL) (void)add_bundle(store, bundle);
}

// As X509_STORE_set_default_paths, which also searches the CA directory as an OSSL_STORE. That finds the same
// files, but lists the whole directory for each intermediate of each handshake.
bool tls_roots_add(X509_STORE *store) {
    const char *directory = secure_getenv(X509_get_default_cert_dir_env());
    // It may be a URI, which only an OSSL_STORE can read.
    if (directory != NULL && directory[0] != '/') return X509_STORE_set_default_paths(store) == 1;
    // A system may have only one of the two.
    add_default_bundle(store);
    X509_LOOKUP *hashed = X509_STORE_add_lookup(store, X509_LOOKUP_hash_dir());
    if (hashed != NULL) (void)X509_LOOKUP_add_dir(hashed, NULL, X509_FILETYPE_DEFAULT);
    ERR_clear_error();
    return hashed != NULL;
}

static void load_shared(void) {
    shared = X509_STORE_new();
    if (shared == NULL || tls_roots_add(shared)) return;
    X509_STORE_free(shared);
    shared = NULL;
}

X509_STORE *tls_roots_shared(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load_shared);
    return shared;
}
