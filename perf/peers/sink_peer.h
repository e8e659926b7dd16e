// What the peers of compare_sinks.py share. Each sends ITEMS items with only its client library, and waits
// for the server's acknowledgement after every batch, as mocra does:
//   NAME_sink PORT_OR_PATH USER PASSWORD TARGET ITEMS
// It prints the seconds that this took, including the connection.
#ifndef MOCRA_SINK_PEER_H
#define MOCRA_SINK_PEER_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define HOST "127.0.0.1"
#define BATCH 1000
#define ITEM_BYTES 500
// A run's id, a hyphen and a random hash, as in `_mocra_id`.
#define PREFIX "01a2c2de-3d87-77ee-ac1e-03416273176a-"
#define ID_BYTES (sizeof PREFIX - 1 + 32)

#define REQUIRE(condition) ((condition) ? (void)0 : (fprintf(stderr, "failed: %s\n", #condition), exit(1)))

static const char *address, *user, *password, *target;
static char ids[BATCH][ID_BYTES + 1], item[ITEM_BYTES + 1];

static void open_sink(void);
static void send_batch(void);
static void close_sink(void);

static double now_s(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

int main(int count, char **arguments) {
    REQUIRE(count == 6);
    address = arguments[1], user = arguments[2], password = arguments[3], target = arguments[4];
    snprintf(item, sizeof item, "{\"text\":\"%0*d\"}", ITEM_BYTES - 11, 0);
    for (int index = 0; index < BATCH; index++) strcpy(ids[index], PREFIX);
    unsigned long long random = 1;
    double start = now_s();
    open_sink();
    for (long sent = 0; sent < atol(arguments[5]); sent += BATCH) {
        for (int index = 0; index < BATCH; index++) {
            for (size_t digit = sizeof PREFIX - 1; digit < ID_BYTES; digit++) {
                random = random * 6364136223846793005u + 1;
                ids[index][digit] = "0123456789abcdef"[random >> 60];
            }
        }
        send_batch();
    }
    close_sink();
    printf("%f\n", now_s() - start);
    return 0;
}

#endif
