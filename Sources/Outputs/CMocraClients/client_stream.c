#include "client_stream.h"

#include "client_tls.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

// Returns a blocking socket, or a negated error number.
static int connect_to(const struct addrinfo *address, int timeout_ms) {
    int descriptor = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (descriptor < 0) return -errno;
    int error = connect(descriptor, address->ai_addr, address->ai_addrlen) ? errno : 0;
    if (error == EINPROGRESS) {
        error = ETIMEDOUT;
        if (poll(&(struct pollfd){descriptor, POLLOUT, 0}, 1, timeout_ms) > 0)
            getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
    }
    if (error) {
        close(descriptor);
        return -error;
    }
    fcntl(descriptor, F_SETFL, 0);
    setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    return descriptor;
}

static mocra_client_status start_tls(mocra_client *client, client_stream *stream) {
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (mocra_driver_secure(client, context) == CLIENT_OK) stream->session = SSL_new(context);
    SSL_CTX_free(context);
    const char *host = CLIENT_OPTION(client, host);
    if (stream->session && SSL_set_fd(stream->session, stream->socket) &&
        (mocra_driver_is_address(host) || SSL_set_tlsext_host_name(stream->session, host)) &&
        SSL_connect(stream->session) == 1) {
        return CLIENT_OK;
    }
    const char *reason = ERR_reason_error_string(ERR_get_error());
    return mocra_driver_fail(client, CLIENT_UNAVAILABLE,
                             "the TLS handshake failed: %s; check that the port uses TLS",
                             reason ? reason : "the connection was closed");
}

mocra_client_status mocra_stream_open(mocra_client *client, client_stream *stream) {
    *stream = (client_stream){.socket = -1};
    char port[16];
    snprintf(port, sizeof port, "%d", client->port);
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV}, *addresses;
    int error = getaddrinfo(CLIENT_OPTION(client, host), port, &hints, &addresses);
    if (error) return mocra_driver_fail(client, CLIENT_UNAVAILABLE, "%s", gai_strerror(error));
    // The addresses share the time, so that one that never responds does not hide the others.
    int count = 0;
    for (const struct addrinfo *address = addresses; address; address = address->ai_next) count++;
    for (const struct addrinfo *address = addresses; address && stream->socket < 0;
         address = address->ai_next) {
        stream->socket = connect_to(address, client->timeout_ms / count + 1);
    }
    freeaddrinfo(addresses);
    if (stream->socket < 0)
        return mocra_driver_fail(client, CLIENT_UNAVAILABLE, "%s", strerror(-stream->socket));
    if (mocra_driver_watch(client, stream->socket) != CLIENT_OK) return client->status;
    return client->uses_tls ? start_tls(client, stream) : CLIENT_OK;
}

bool mocra_stream_write(client_stream *stream, const char *bytes, size_t size) {
    size_t written = 0;
    if (stream->session) return SSL_write_ex(stream->session, bytes, size, &written) == 1;
    while (written < size) {
        ssize_t count = send(stream->socket, bytes + written, size - written, MSG_NOSIGNAL);
        if (count < 0 && errno != EINTR) return false;
        if (count > 0) written += (size_t)count;
    }
    return true;
}

size_t mocra_stream_read(mocra_client *client, client_stream *stream, char *bytes, size_t capacity) {
    size_t size = 0;
    if (stream->session) {
        if (SSL_read_ex(stream->session, bytes, capacity, &size) != 1) size = 0;
    } else {
        ssize_t count = TEMP_FAILURE_RETRY(recv(stream->socket, bytes, capacity, 0));
        if (count > 0) size = (size_t)count;
    }
    if (size == 0) mocra_driver_fail(client, CLIENT_UNAVAILABLE, "the server closed the connection");
    return size;
}

void mocra_stream_close(client_stream *stream) {
    SSL_free(stream->session);
    if (stream->socket >= 0) close(stream->socket);
}
