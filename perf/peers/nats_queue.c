// The bare libnats side of `mocra-bench queue --backend nats`.
// It publishes 500-byte messages in acknowledged batches, and then pulls and acknowledges each of them.
#include <nats/nats.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static void check(natsStatus status) {
    if (status == NATS_OK) return;
    fprintf(stderr, "%s: %s\n", natsStatus_GetText(status), nats_GetLastError(NULL));
    exit(1);
}

static void on_error(jsCtx *stream, jsPubAckErr *error, void *context) {
    (void)stream;
    (void)context;
    fprintf(stderr, "%s\n", error->ErrText);
    _Exit(1);
}

static double publish(jsCtx *stream, const char *subject, long messages, long batch) {
    char value[500];
    for (size_t index = 0; index < sizeof value; index++) value[index] = (char)(index * 31);
    jsPubOptions wait = {.MaxWait = 60000};
    double start = now();
    for (long sent = 1; sent <= messages; sent++) {
        check(js_PublishAsync(stream, subject, value, sizeof value, NULL));
        if (sent % batch == 0 || sent == messages) check(js_PublishAsyncComplete(stream, &wait));
    }
    return now() - start;
}

static double consume(jsCtx *stream, const char *subject, const char *durable, long messages, long batch) {
    natsSubscription *subscription = NULL;
    check(js_PullSubscribe(&subscription, stream, subject, durable, NULL, NULL, NULL));
    double start = 0;
    for (long count = 0; count < messages;) {
        natsMsgList list;
        long wanted = messages - count < batch ? messages - count : batch;
        check(natsSubscription_Fetch(&list, subscription, (int)wanted, 60000, NULL));
        if (count == 0) start = now();
        for (int index = 0; index < list.Count; index++) check(natsMsg_Ack(list.Msgs[index], NULL));
        count += list.Count;
        natsMsgList_Destroy(&list);
    }
    double seconds = now() - start;
    natsSubscription_Destroy(subscription);
    return seconds;
}

int main(int count, char **arguments) {
    if (count != 6) {
        fprintf(stderr, "usage: nats_queue URL SUBJECT DURABLE MESSAGES BATCH\n");
        return 1;
    }
    long messages = atol(arguments[4]);
    long batch = atol(arguments[5]);
    natsConnection *connection = NULL;
    jsCtx *stream = NULL;
    jsOptions options = {.PublishAsync.ErrHandler = on_error};
    check(natsConnection_ConnectTo(&connection, arguments[1]));
    check(natsConnection_JetStream(&stream, connection, &options));
    double published = publish(stream, arguments[2], messages, batch);
    double consumed = consume(stream, arguments[2], arguments[3], messages, batch);
    check(natsConnection_Flush(connection));
    jsCtx_Destroy(stream);
    natsConnection_Destroy(connection);
    printf("{\"publish_seconds\": %.9f, \"consume_seconds\": %.9f}\n", published, consumed);
    return 0;
}
