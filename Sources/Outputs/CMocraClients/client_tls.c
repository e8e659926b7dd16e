#include "client_tls.h"

#include <arpa/inet.h>
#include <openssl/x509v3.h>

static int verified(int is_valid, X509_STORE_CTX *store) {
    if (is_valid) return 1;
    const SSL *session = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    mocra_driver_fail(SSL_CTX_get_app_data(SSL_get_SSL_CTX(session)), CLIENT_REFUSED,
                      "the server's certificate is not trusted: %s; check the host name and the CA file",
                      X509_verify_cert_error_string(X509_STORE_CTX_get_error(store)));
    return 0;
}

mocra_client_status mocra_driver_secure(mocra_client *client, SSL_CTX *context) {
    if (!context) return mocra_driver_fail(client, CLIENT_UNAVAILABLE, "cannot create a TLS context");
    const char *host = CLIENT_OPTION(client, host), *authorities = CLIENT_OPTION(client, authorities);
    if (!(*authorities ? SSL_CTX_load_verify_file(context, authorities)
                       : SSL_CTX_set_default_verify_paths(context))) {
        return mocra_driver_fail(client, CLIENT_REFUSED, "the CA file is missing or has no PEM certificates");
    }
    X509_VERIFY_PARAM *parameters = SSL_CTX_get0_param(context);
    X509_VERIFY_PARAM_set_hostflags(parameters, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    if (!(mocra_driver_is_address(host) ? X509_VERIFY_PARAM_set1_ip_asc(parameters, host)
                                        : X509_VERIFY_PARAM_set1_host(parameters, host, 0))) {
        return mocra_driver_fail(client, CLIENT_REFUSED, "no certificate can name this host");
    }
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    SSL_CTX_set_app_data(context, client);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, verified);
    return CLIENT_OK;
}

bool mocra_driver_is_address(const char *host) {
    struct in6_addr address;
    return inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1;
}
