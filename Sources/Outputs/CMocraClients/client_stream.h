// A TCP connection, with or without TLS, for a driver whose library does no I/O for it.
#ifndef MOCRA_CLIENT_STREAM_H
#define MOCRA_CLIENT_STREAM_H

#include "driver.h"

typedef struct client_stream {
    int socket;
    struct ssl_st *session;
} client_stream;

// Connects to the client's host and port. Close the stream even if this fails.
mocra_client_status mocra_stream_open(mocra_client *client, client_stream *stream);

// Writes all the bytes. Returns false if the connection broke, without recording a failure, because the
// server may have sent its reason first.
bool mocra_stream_write(client_stream *stream, const char *bytes, size_t size);

// Waits for some bytes and returns their count, or records a failure and returns 0.
size_t mocra_stream_read(mocra_client *client, client_stream *stream, char *bytes, size_t capacity);

void mocra_stream_close(client_stream *stream);

#endif
