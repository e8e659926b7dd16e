// One TLS policy for the drivers whose library accepts an OpenSSL context.
#ifndef MOCRA_CLIENT_TLS_H
#define MOCRA_CLIENT_TLS_H

#include "driver.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

// Requires TLS 1.2 or later, and a trusted certificate for the client's host. A certificate that fails
// verification becomes the client's failure. `context` may be NULL after a failed allocation.
mocra_client_status mocra_driver_secure(mocra_client *client, SSL_CTX *context);

// Whether the host is an IP address, which a certificate and SNI treat differently from a name.
bool mocra_driver_is_address(const char *host);

#endif
