// The bare librdkafka side of `mocra-bench queue --backend kafka`.
// It publishes 500-byte records in acknowledged batches, and then consumes and commits them in a group.
#include <librdkafka/rdkafka.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static void fail(const char *reason) {
    fprintf(stderr, "%s\n", reason);
    exit(1);
}

static long delivered;

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *message, void *context) {
    (void)client;
    (void)context;
    if (message->err) fail(rd_kafka_err2str(message->err));
    delivered++;
}

// `properties` alternates names and values, and ends with NULL.
static rd_kafka_t *open_client(rd_kafka_type_t type, const char *brokers, const char **properties) {
    char text[512];
    rd_kafka_conf_t *settings = rd_kafka_conf_new();
    rd_kafka_conf_set(settings, "bootstrap.servers", brokers, NULL, 0);
    rd_kafka_conf_set(settings, "socket.nagle.disable", "true", NULL, 0);
    for (; *properties; properties += 2) {
        if (rd_kafka_conf_set(settings, properties[0], properties[1], text, sizeof text)) fail(text);
    }
    if (type == RD_KAFKA_PRODUCER) rd_kafka_conf_set_dr_msg_cb(settings, on_delivery);
    rd_kafka_t *client = rd_kafka_new(type, settings, text, sizeof text);
    if (!client) fail(text);
    return client;
}

static double publish(const char *brokers, const char *name, long messages, long batch) {
    const char *properties[] = {"acks", "all", "linger.ms", "2", "sticky.partitioning.linger.ms", "0", NULL};
    rd_kafka_t *client = open_client(RD_KAFKA_PRODUCER, brokers, properties);
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, name, NULL);
    // Connect before the clock starts.
    const struct rd_kafka_metadata *metadata;
    int64_t low, high;
    if (rd_kafka_metadata(client, 0, topic, &metadata, 30000)) fail("no metadata");
    rd_kafka_metadata_destroy(metadata);
    if (rd_kafka_query_watermark_offsets(client, name, 0, &low, &high, 30000)) fail("no leader");
    char value[500];
    for (size_t index = 0; index < sizeof value; index++) value[index] = (char)(index * 31);
    double start = now();
    for (long sent = 1; sent <= messages; sent++) {
        if (rd_kafka_produce(topic, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, value, sizeof value, NULL, 0,
                             NULL)) {
            fail(rd_kafka_err2str(rd_kafka_last_error()));
        }
        if (sent % batch != 0 && sent != messages) continue;
        while (delivered < sent) rd_kafka_poll(client, 100);
    }
    double seconds = now() - start;
    rd_kafka_topic_destroy(topic);
    rd_kafka_destroy(client);
    return seconds;
}

static double consume(const char *brokers, const char *name, const char *group, long messages) {
    const char *properties[] = {
        "group.id", group, "auto.offset.reset", "earliest", "fetch.wait.max.ms", "100", "session.timeout.ms",
        "6000",     NULL};
    rd_kafka_t *client = open_client(RD_KAFKA_CONSUMER, brokers, properties);
    rd_kafka_poll_set_consumer(client);
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(topics, name, RD_KAFKA_PARTITION_UA);
    rd_kafka_subscribe(client, topics);
    rd_kafka_topic_partition_list_destroy(topics);
    double start = 0;
    for (long count = 0; count < messages; count++) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(client, 60000);
        if (!message) fail("no message within 60 s");
        if (message->err) fail(rd_kafka_message_errstr(message));
        if (count == 0) start = now();
        rd_kafka_message_destroy(message);
    }
    double seconds = now() - start;
    rd_kafka_consumer_close(client);
    rd_kafka_destroy(client);
    return seconds;
}

int main(int count, char **arguments) {
    if (count != 6) fail("usage: kafka_queue BROKERS TOPIC GROUP MESSAGES BATCH");
    long messages = atol(arguments[4]);
    double published = publish(arguments[1], arguments[2], messages, atol(arguments[5]));
    double consumed = consume(arguments[1], arguments[2], arguments[3], messages);
    printf("{\"publish_seconds\": %.9f, \"consume_seconds\": %.9f}\n", published, consumed);
    return 0;
}
