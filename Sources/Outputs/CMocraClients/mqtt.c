// Publishes messages at QoS 1. It requires MQTT 5, because earlier versions acknowledge denied messages.
#include "client_tls.h"

#include <errno.h>
#include <limits.h>
#include <mosquitto.h>
#include <mqtt_protocol.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

// clang-format off
#define FUNCTIONS(X) \
    X(mosquitto_lib_init) X(mosquitto_new) X(mosquitto_destroy) X(mosquitto_int_option) \
    X(mosquitto_void_option) X(mosquitto_username_pw_set) X(mosquitto_connect_v5_callback_set) \
    X(mosquitto_publish_v5_callback_set) X(mosquitto_disconnect_v5_callback_set) X(mosquitto_connect) \
    X(mosquitto_disconnect) X(mosquitto_socket) X(mosquitto_ssl_get) X(mosquitto_want_write) \
    X(mosquitto_loop_read) X(mosquitto_loop_write) X(mosquitto_loop_misc) X(mosquitto_publish_v5) \
    X(mosquitto_property_add_string_pair) X(mosquitto_property_free_all) X(mosquitto_strerror) \
    X(mosquitto_reason_string)
// clang-format on

#define KEEP_ALIVE_SECONDS 60
#define POLL_MS 100
// Unacknowledged messages at a time. The library also observes the broker's Receive Maximum.
#define WINDOW 1024
// Reason codes from this value up are failures.
#define REASON_FAILURE_MIN 0x80

static struct { FUNCTIONS(CLIENT_FUNCTION) } library;

typedef struct connection {
    struct mosquitto *broker;
    bool is_connected;
    bool is_lost;
    size_t pending;
    // Unacknowledged items by packet id. Ids are consecutive, but acknowledgements need not be.
    mocra_client_item *items[UINT16_MAX + 1];
} connection;

static void initialize(void *handle) {
    (void)handle;
    library.mosquitto_lib_init();
}

static mocra_client_status fail_reason(mocra_client *client, int reason) {
    mocra_client_status status = CLIENT_UNAVAILABLE;
    switch (reason) {
    case MQTT_RC_NO_MATCHING_SUBSCRIBERS:
        return mocra_driver_fail(client, status, "the topic has no subscriber; subscribe to it");
    case CONNACK_REFUSED_PROTOCOL_VERSION:
    case MQTT_RC_UNSUPPORTED_PROTOCOL_VERSION:
        return mocra_driver_fail(client, CLIENT_REFUSED, "the broker does not support MQTT 5");
    case MQTT_RC_BAD_USERNAME_OR_PASSWORD:
    case MQTT_RC_NOT_AUTHORIZED:
    case MQTT_RC_BANNED:
    case MQTT_RC_BAD_AUTHENTICATION_METHOD:
    case MQTT_RC_TOPIC_NAME_INVALID:
    case MQTT_RC_QOS_NOT_SUPPORTED:
        status = CLIENT_REFUSED;
        break;
    // Mosquitto 2.0.11 uses this for a payload above message_size_limit.
    case MQTT_RC_IMPLEMENTATION_SPECIFIC:
    case MQTT_RC_PACKET_TOO_LARGE:
    case MQTT_RC_PAYLOAD_FORMAT_INVALID:
        if (((connection *)client->state)->is_connected) status = CLIENT_REJECTED;
        break;
    }
    return mocra_driver_fail(client, status, "%s (reason code %d)", library.mosquitto_reason_string(reason),
                             reason);
}

static mocra_client_status fail_library(mocra_client *client, int error) {
    if (error == MOSQ_ERR_OVERSIZE_PACKET || error == MOSQ_ERR_PAYLOAD_SIZE)
        return mocra_driver_fail(client, CLIENT_REJECTED, "an item exceeds the broker's maximum packet size");
    ((connection *)client->state)->is_lost = true;
    bool is_final =
        error == MOSQ_ERR_QOS_NOT_SUPPORTED || error == MOSQ_ERR_INVAL || error == MOSQ_ERR_MALFORMED_UTF8;
    return mocra_driver_fail(client, is_final ? CLIENT_REFUSED : CLIENT_UNAVAILABLE, "%s",
                             library.mosquitto_strerror(error));
}

static void on_connect(struct mosquitto *broker, void *context, int reason, int flags,
                       const mosquitto_property *properties) {
    (void)broker, (void)flags, (void)properties;
    mocra_client *client = context;
    if (reason != MQTT_RC_SUCCESS) fail_reason(client, reason);
    ((connection *)client->state)->is_connected = reason == MQTT_RC_SUCCESS;
}

// `reason` is the broker's reason code, or else an error that the library's caller also receives.
static void on_disconnect(struct mosquitto *broker, void *context, int reason,
                          const mosquitto_property *properties) {
    (void)broker, (void)properties;
    if (reason >= REASON_FAILURE_MIN) fail_reason(context, reason);
}

static void on_publish(struct mosquitto *broker, void *context, int id, int reason,
                       const mosquitto_property *properties) {
    (void)broker, (void)properties;
    mocra_client *client = context;
    connection *self = client->state;
    mocra_client_item *item = self->items[(uint16_t)id];
    if (!item) return;
    self->items[(uint16_t)id] = NULL;
    self->pending--;
    item->is_stored = reason == MQTT_RC_SUCCESS;
    if (!item->is_stored) fail_reason(client, reason);
}

// One round of network I/O. mosquitto_loop uses select, which fails once a crawl has 1,024 descriptors.
static void exchange(mocra_client *client) {
    const connection *self = client->state;
    struct pollfd socket = {library.mosquitto_socket(self->broker), POLLIN, 0};
    if (socket.fd < 0 || client->is_interrupted) {
        fail_library(client, MOSQ_ERR_CONN_LOST);
        return;
    }
    if (library.mosquitto_want_write(self->broker)) socket.events |= POLLOUT;
    // A broker that uses Nagle's algorithm holds its last responses until the earlier ones are acknowledged.
    setsockopt(socket.fd, IPPROTO_TCP, TCP_QUICKACK, &(int){1}, sizeof(int));
    const SSL *session = library.mosquitto_ssl_get(self->broker);
    if (!session || !SSL_pending(session)) poll(&socket, 1, POLL_MS);
    int error = library.mosquitto_loop_read(self->broker, 1);
    if (!error) error = library.mosquitto_loop_write(self->broker, 1);
    if (!error) error = library.mosquitto_loop_misc(self->broker);
    if (error) fail_library(client, error);
}

static mocra_client_status use_tls(mocra_client *client) {
    struct mosquitto *broker = ((connection *)client->state)->broker;
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (mocra_driver_secure(client, context) == CLIENT_OK &&
        (library.mosquitto_void_option(broker, MOSQ_OPT_SSL_CTX, context) ||
         library.mosquitto_int_option(broker, MOSQ_OPT_SSL_CTX_WITH_DEFAULTS, 0))) {
        mocra_driver_fail(client, CLIENT_REFUSED, "this libmosquitto was built without TLS");
    }
    // The library holds its own reference.
    SSL_CTX_free(context);
    return client->status;
}

static mocra_client_status open_connection(mocra_client *client) {
    connection *self = client->state;
    self->broker = library.mosquitto_new(NULL, true, client);
    if (!self->broker) return mocra_driver_fail(client, CLIENT_UNAVAILABLE, "%s", strerror(errno));
    library.mosquitto_int_option(self->broker, MOSQ_OPT_PROTOCOL_VERSION, MQTT_PROTOCOL_V5);
    library.mosquitto_int_option(self->broker, MOSQ_OPT_SEND_MAXIMUM, WINDOW);
    library.mosquitto_connect_v5_callback_set(self->broker, on_connect);
    library.mosquitto_disconnect_v5_callback_set(self->broker, on_disconnect);
    library.mosquitto_publish_v5_callback_set(self->broker, on_publish);
    if (client->uses_tls && use_tls(client) != CLIENT_OK) return client->status;
    const char *user = CLIENT_OPTION(client, user), *password = CLIENT_OPTION(client, password);
    int error =
        library.mosquitto_username_pw_set(self->broker, *user ? user : NULL, *password ? password : NULL);
    if (!error) {
        error = library.mosquitto_connect(self->broker, CLIENT_OPTION(client, host), client->port,
                                          KEEP_ALIVE_SECONDS);
    }
    if (error) return fail_library(client, error);
    if (mocra_driver_watch(client, library.mosquitto_socket(self->broker)) != CLIENT_OK)
        return client->status;
    while (!self->is_connected && client->status == CLIENT_OK) exchange(client);
    return client->status;
}

static void publish(mocra_client *client, client_batch batch, size_t index) {
    connection *self = client->state;
    mocra_client_item *item = &batch.items[index];
    mosquitto_property *properties = NULL;
    int id = 0;
    int error = item->json_size > INT_MAX
                    ? MOSQ_ERR_PAYLOAD_SIZE
                    : library.mosquitto_property_add_string_pair(&properties, MQTT_PROP_USER_PROPERTY,
                                                                 "_mocra_id", client_item_id(batch, index));
    if (!error) {
        error = library.mosquitto_publish_v5(self->broker, &id, CLIENT_OPTION(client, target),
                                             (int)item->json_size, client_item_json(batch, index), 1, false,
                                             properties);
    }
    if (error) {
        fail_library(client, error);
    } else {
        self->items[(uint16_t)id] = item;
        self->pending++;
    }
    library.mosquitto_property_free_all(&properties);
}

// After a failure it publishes no more, but collects the acknowledgements, so that fewer items repeat.
static mocra_client_status send_batch(mocra_client *client, client_batch batch) {
    const connection *self = client->state;
    size_t next = 0;
    while (!self->is_lost) {
        if (next < batch.count && self->pending < WINDOW && client->status == CLIENT_OK) {
            publish(client, batch, next++);
        } else if (self->pending > 0) {
            exchange(client);
        } else {
            break;
        }
    }
    return client->status;
}

static void close_connection(mocra_client *client) {
    const connection *self = client->state;
    if (self->is_connected && !self->is_lost) library.mosquitto_disconnect(self->broker);
    library.mosquitto_destroy(self->broker);
}

const client_driver mocra_driver_mqtt = {
    .package = "the package libmosquitto1",
    .sonames = (const char *const[]){"libmosquitto.so.1", NULL},
    .symbols = (const client_symbol[]){FUNCTIONS(CLIENT_SYMBOL){NULL, NULL}},
    .initialize = initialize,
    .state_size = sizeof(connection),
    .open = open_connection,
    .send = send_batch,
    .close = close_connection,
};
