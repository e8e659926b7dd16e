// Publishes persistent, mandatory messages over AMQP 0-9-1, and waits for the broker's confirms.
#include "client_tls.h"

#if __has_include(<rabbitmq-c/amqp.h>)
#include <rabbitmq-c/amqp.h>
#include <rabbitmq-c/ssl_socket.h>
#include <rabbitmq-c/tcp_socket.h>
#else
#include <amqp.h>
#include <amqp_ssl_socket.h>
#include <amqp_tcp_socket.h>
#endif
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>

// clang-format off
#define FUNCTIONS(X) \
    X(amqp_new_connection) X(amqp_destroy_connection) X(amqp_tcp_socket_new) X(amqp_ssl_socket_new) \
    X(amqp_ssl_socket_get_context) X(amqp_ssl_socket_set_verify_hostname) X(amqp_socket_open_noblock) \
    X(amqp_get_sockfd) X(amqp_login) X(amqp_channel_open) X(amqp_confirm_select) X(amqp_get_rpc_reply) \
    X(amqp_exchange_declare) X(amqp_queue_declare) X(amqp_basic_publish) X(amqp_simple_wait_frame) \
    X(amqp_maybe_release_buffers) X(amqp_connection_close) X(amqp_error_string2)
// clang-format on

#define CHANNEL 1

static struct { FUNCTIONS(CLIENT_FUNCTION) } library;

typedef struct connection {
    amqp_connection_state_t broker;
    bool is_logged_in;
    // The delivery tag of the last published message.
    uint64_t published;
} connection;

typedef enum message_state { MESSAGE_PENDING, MESSAGE_RETURNED, MESSAGE_SETTLED } message_state;

// The progress of a batch's confirms.
typedef struct confirms {
    client_batch batch;
    uint64_t first_tag;
    // A message_state for each item.
    unsigned char *states;
    // Every message before this index is settled.
    size_t settled;
    // Where the search for the next returned message starts.
    size_t cursor;
} confirms;

static amqp_bytes_t text_bytes(const char *text) {
    return (amqp_bytes_t){.len = strlen(text), .bytes = (char *)text};
}

static mocra_client_status fail_library(mocra_client *client, int error) {
    const char *hint = error == AMQP_STATUS_SSL_CONNECTION_FAILED ? "; check that the port uses TLS" : "";
    if (error == AMQP_STATUS_SOCKET_ERROR) hint = "; check that the broker is running";
    return mocra_driver_fail(client, CLIENT_UNAVAILABLE, "%s%s", library.amqp_error_string2(error), hint);
}

// The broker has closed the channel or the connection.
static mocra_client_status fail_closed(mocra_client *client, amqp_method_t method) {
    uint16_t code;
    amqp_bytes_t text;
    if (method.id == AMQP_CHANNEL_CLOSE_METHOD) {
        const amqp_channel_close_t *closing = method.decoded;
        code = closing->reply_code;
        text = closing->reply_text;
    } else if (method.id == AMQP_CONNECTION_CLOSE_METHOD) {
        const amqp_connection_close_t *closing = method.decoded;
        code = closing->reply_code;
        text = closing->reply_text;
    } else {
        return mocra_driver_fail(client, CLIENT_UNAVAILABLE, "unexpected AMQP method %#x", method.id);
    }
    mocra_client_status status = CLIENT_UNAVAILABLE;
    if (code == AMQP_ACCESS_REFUSED || code == AMQP_NOT_FOUND || code == AMQP_NOT_ALLOWED)
        status = CLIENT_REFUSED;
    // RabbitMQ's code for a message above max_message_size.
    if (code == AMQP_PRECONDITION_FAILED) status = CLIENT_REJECTED;
    return mocra_driver_fail(client, status, "%.*s", (int)text.len, (const char *)text.bytes);
}

static mocra_client_status take_reply(mocra_client *client, amqp_rpc_reply_t reply) {
    if (reply.reply_type == AMQP_RESPONSE_NORMAL) return CLIENT_OK;
    if (reply.reply_type == AMQP_RESPONSE_SERVER_EXCEPTION) return fail_closed(client, reply.reply);
    return fail_library(client, reply.library_error);
}

static mocra_client_status open_socket(mocra_client *client) {
    const connection *self = client->state;
    amqp_socket_t *socket = client->uses_tls ? library.amqp_ssl_socket_new(self->broker)
                                             : library.amqp_tcp_socket_new(self->broker);
    if (!socket) return fail_library(client, AMQP_STATUS_NO_MEMORY);
    if (client->uses_tls) {
        if (mocra_driver_secure(client, library.amqp_ssl_socket_get_context(socket)) != CLIENT_OK)
            return client->status;
        // OpenSSL now checks the host. The library's own check does not know IP addresses.
        library.amqp_ssl_socket_set_verify_hostname(socket, 0);
    }
    struct timeval timeout = {client->timeout_ms / 1000 + 1, 0};
    int error = library.amqp_socket_open_noblock(socket, CLIENT_OPTION(client, host), client->port, &timeout);
    if (error) return fail_library(client, error);
    return mocra_driver_watch(client, library.amqp_get_sockfd(self->broker));
}

static mocra_client_status open_connection(mocra_client *client) {
    connection *self = client->state;
    self->broker = library.amqp_new_connection();
    if (!self->broker) abort();
    if (open_socket(client) != CLIENT_OK) return client->status;
    const char *user = CLIENT_OPTION(client, user), *password = CLIENT_OPTION(client, password);
    if (!*user && !*password) user = password = "guest";
    // No heartbeats: the library sends none between calls, so the broker would drop an idle connection.
    amqp_rpc_reply_t reply =
        library.amqp_login(self->broker, CLIENT_OPTION(client, database), 0, AMQP_DEFAULT_FRAME_SIZE, 0,
                           AMQP_SASL_METHOD_PLAIN, user, password);
    if (take_reply(client, reply) != CLIENT_OK) return client->status;
    self->is_logged_in = true;
    if (library.amqp_channel_open(self->broker, CHANNEL)) library.amqp_confirm_select(self->broker, CHANNEL);
    return take_reply(client, library.amqp_get_rpc_reply(self->broker));
}

// A passive declaration only tests that the exchange or queue exists.
static mocra_client_status check_connection(mocra_client *client) {
    const connection *self = client->state;
    const amqp_table_t none = {0, NULL};
    if (*CLIENT_OPTION(client, exchange)) {
        library.amqp_exchange_declare(self->broker, CHANNEL, text_bytes(CLIENT_OPTION(client, exchange)),
                                      text_bytes("direct"), 1, 0, 0, 0, none);
    } else {
        library.amqp_queue_declare(self->broker, CHANNEL, text_bytes(CLIENT_OPTION(client, target)), 1, 0, 0,
                                   0, none);
    }
    amqp_rpc_reply_t reply = library.amqp_get_rpc_reply(self->broker);
    // The user may be allowed to publish and nothing else.
    if (reply.reply_type == AMQP_RESPONSE_SERVER_EXCEPTION && reply.reply.id == AMQP_CHANNEL_CLOSE_METHOD &&
        ((const amqp_channel_close_t *)reply.reply.decoded)->reply_code != AMQP_NOT_FOUND) {
        return CLIENT_OK;
    }
    return take_reply(client, reply);
}

static void settle(confirms *progress, uint64_t tag, bool multiple, bool is_stored) {
    if (tag < progress->first_tag || tag - progress->first_tag >= progress->batch.count) return;
    size_t last = tag - progress->first_tag;
    for (size_t index = multiple ? progress->settled : last; index <= last; index++) {
        if (progress->states[index] == MESSAGE_PENDING) progress->batch.items[index].is_stored = is_stored;
        progress->states[index] = MESSAGE_SETTLED;
    }
    while (progress->settled < progress->batch.count &&
           progress->states[progress->settled] == MESSAGE_SETTLED) {
        progress->settled++;
    }
}

// A returned message has no delivery tag, so it is found by its id. The broker confirms it afterwards.
static bool mark_returned(confirms *progress, const amqp_basic_properties_t *properties) {
    if (!(properties->_flags & AMQP_BASIC_MESSAGE_ID_FLAG)) return false;
    amqp_bytes_t id = properties->message_id;
    for (size_t step = 0; step < progress->batch.count; step++) {
        size_t index = (progress->cursor + step) % progress->batch.count;
        if (progress->states[index] == MESSAGE_PENDING && progress->batch.items[index].id_size == id.len &&
            !memcmp(client_item_id(progress->batch, index), id.bytes, id.len)) {
            progress->states[index] = MESSAGE_RETURNED;
            progress->cursor = index + 1;
            return true;
        }
    }
    return false;
}

// Returns whether more confirms may follow.
static bool take_frame(mocra_client *client, confirms *progress, const amqp_frame_t *frame) {
    // Only returned messages have content.
    if (frame->frame_type == AMQP_FRAME_HEADER)
        return mark_returned(progress, frame->payload.properties.decoded);
    if (frame->frame_type != AMQP_FRAME_METHOD) return true;
    amqp_method_t method = frame->payload.method;
    if (method.id == AMQP_BASIC_ACK_METHOD) {
        const amqp_basic_ack_t *ack = method.decoded;
        settle(progress, ack->delivery_tag, ack->multiple, true);
    } else if (method.id == AMQP_BASIC_NACK_METHOD) {
        const amqp_basic_nack_t *nack = method.decoded;
        settle(progress, nack->delivery_tag, nack->multiple, false);
        mocra_driver_fail(client, CLIENT_UNAVAILABLE, "the broker rejected messages; a queue may be full");
    } else if (method.id == AMQP_BASIC_RETURN_METHOD) {
        mocra_driver_fail(client, CLIENT_UNAVAILABLE, "messages reach no queue; create or bind one");
    } else {
        fail_closed(client, method);
        return false;
    }
    return true;
}

static void wait_for_confirms(mocra_client *client, client_batch batch, uint64_t first_tag) {
    const connection *self = client->state;
    confirms progress = {.batch = batch, .first_tag = first_tag};
    progress.states = memset(mocra_driver_resize(NULL, batch.count), MESSAGE_PENDING, batch.count);
    while (progress.settled < batch.count) {
        amqp_frame_t frame;
        library.amqp_maybe_release_buffers(self->broker);
        int error = library.amqp_simple_wait_frame(self->broker, &frame);
        if (error) fail_library(client, error);
        if (error || !take_frame(client, &progress, &frame)) break;
    }
    if (progress.settled < batch.count) fail_library(client, AMQP_STATUS_BAD_AMQP_DATA);
    free(progress.states);
}

static mocra_client_status send_batch(mocra_client *client, client_batch batch) {
    connection *self = client->state;
    amqp_basic_properties_t properties = {
        ._flags = AMQP_BASIC_CONTENT_TYPE_FLAG | AMQP_BASIC_DELIVERY_MODE_FLAG | AMQP_BASIC_MESSAGE_ID_FLAG,
        .content_type = text_bytes("application/json"),
        .delivery_mode = AMQP_DELIVERY_PERSISTENT,
    };
    amqp_bytes_t exchange = text_bytes(CLIENT_OPTION(client, exchange));
    amqp_bytes_t routing_key = text_bytes(CLIENT_OPTION(client, target));
    for (size_t index = 0; index < batch.count; index++) {
        properties.message_id = text_bytes(client_item_id(batch, index));
        amqp_bytes_t body = {batch.items[index].json_size, (char *)client_item_json(batch, index)};
        int error =
            library.amqp_basic_publish(self->broker, CHANNEL, exchange, routing_key, 1, 0, &properties, body);
        if (error) return fail_library(client, error);
    }
    wait_for_confirms(client, batch, self->published + 1);
    self->published += batch.count;
    return client->status;
}

static void close_connection(mocra_client *client) {
    const connection *self = client->state;
    if (self->is_logged_in) library.amqp_connection_close(self->broker, AMQP_REPLY_SUCCESS);
    library.amqp_destroy_connection(self->broker);
}

const client_driver mocra_driver_rabbitmq = {
    .package = "the package librabbitmq4",
    .sonames = (const char *const[]){"librabbitmq.so.4", NULL},
    .symbols = (const client_symbol[]){FUNCTIONS(CLIENT_SYMBOL){NULL, NULL}},
    .state_size = sizeof(connection),
    .open = open_connection,
    .check = check_connection,
    .send = send_batch,
    .close = close_connection,
};
