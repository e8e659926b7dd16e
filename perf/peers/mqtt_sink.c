// MQTT 5 at QoS 1, with as many messages in flight as the broker allows. See sink_peer.h.
#include "sink_peer.h"

#include <mosquitto.h>
#include <mqtt_protocol.h>

static struct mosquitto *broker;
static int pending = 1;

static void on_connect(struct mosquitto *client, void *context, int reason) {
    REQUIRE(reason == 0);
    pending--;
}

static void on_publish(struct mosquitto *client, void *context, int id, int reason,
                       const mosquitto_property *properties) {
    REQUIRE(reason == 0);
    pending--;
}

static void wait_for_broker(void) {
    while (pending > 0) REQUIRE(mosquitto_loop(broker, 1000, 1) == 0);
}

static void open_sink(void) {
    mosquitto_lib_init();
    broker = mosquitto_new(NULL, true, NULL);
    mosquitto_int_option(broker, MOSQ_OPT_PROTOCOL_VERSION, MQTT_PROTOCOL_V5);
    mosquitto_int_option(broker, MOSQ_OPT_SEND_MAXIMUM, BATCH);
    mosquitto_username_pw_set(broker, user, password);
    mosquitto_connect_callback_set(broker, on_connect);
    mosquitto_publish_v5_callback_set(broker, on_publish);
    REQUIRE(mosquitto_connect(broker, HOST, atoi(address), 60) == 0);
    wait_for_broker();
}

static void send_batch(void) {
    for (pending = 0; pending < BATCH; pending++) {
        mosquitto_property *properties = NULL;
        mosquitto_property_add_string_pair(&properties, MQTT_PROP_USER_PROPERTY, "_mocra_id", ids[pending]);
        REQUIRE(mosquitto_publish_v5(broker, NULL, target, ITEM_BYTES, item, 1, false, properties) == 0);
        mosquitto_property_free_all(&properties);
    }
    wait_for_broker();
}

static void close_sink(void) {
    mosquitto_disconnect(broker);
    mosquitto_destroy(broker);
}
