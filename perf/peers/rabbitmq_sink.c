// Persistent, mandatory messages with publisher confirms. See sink_peer.h.
#include "sink_peer.h"

#include <amqp.h>
#include <amqp_tcp_socket.h>

static amqp_connection_state_t broker;
static uint64_t published;

static void open_sink(void) {
    broker = amqp_new_connection();
    REQUIRE(amqp_socket_open(amqp_tcp_socket_new(broker), HOST, atoi(address)) == 0);
    amqp_rpc_reply_t reply =
        amqp_login(broker, "/", 0, AMQP_DEFAULT_FRAME_SIZE, 0, AMQP_SASL_METHOD_PLAIN, user, password);
    REQUIRE(reply.reply_type == AMQP_RESPONSE_NORMAL);
    REQUIRE(amqp_channel_open(broker, 1) && amqp_confirm_select(broker, 1));
}

static void send_batch(void) {
    amqp_basic_properties_t properties = {
        ._flags = AMQP_BASIC_CONTENT_TYPE_FLAG | AMQP_BASIC_DELIVERY_MODE_FLAG | AMQP_BASIC_MESSAGE_ID_FLAG,
        .content_type = amqp_cstring_bytes("application/json"),
        .delivery_mode = AMQP_DELIVERY_PERSISTENT,
    };
    for (int index = 0; index < BATCH; index++) {
        properties.message_id = amqp_cstring_bytes(ids[index]);
        REQUIRE(amqp_basic_publish(broker, 1, amqp_empty_bytes, amqp_cstring_bytes(target), 1, 0, &properties,
                                   amqp_cstring_bytes(item)) == 0);
    }
    published += BATCH;
    // A single queue confirms in order.
    for (uint64_t confirmed = 0; confirmed < published;) {
        amqp_frame_t frame;
        REQUIRE(amqp_simple_wait_frame(broker, &frame) == 0);
        REQUIRE(frame.payload.method.id == AMQP_BASIC_ACK_METHOD);
        confirmed = ((amqp_basic_ack_t *)frame.payload.method.decoded)->delivery_tag;
        amqp_maybe_release_buffers(broker);
    }
}

static void close_sink(void) {
    amqp_connection_close(broker, AMQP_REPLY_SUCCESS);
    amqp_destroy_connection(broker);
}
