// One pipeline of XADD commands per batch. See sink_peer.h.
#include "sink_peer.h"

#include <hiredis/hiredis.h>

static redisContext *server;

static void expect_reply(int type) {
    redisReply *reply;
    REQUIRE(redisGetReply(server, (void **)&reply) == REDIS_OK && reply->type == type);
    freeReplyObject(reply);
}

static void open_sink(void) {
    server = redisConnect(HOST, atoi(address));
    REQUIRE(server && !server->err);
    redisAppendCommand(server, "AUTH %s %s", user, password);
    expect_reply(REDIS_REPLY_STATUS);
}

static void send_batch(void) {
    for (int index = 0; index < BATCH; index++) {
        const char *arguments[] = {"XADD", target, "*", "_mocra_id", ids[index], "item", item};
        redisAppendCommandArgv(server, 7, arguments, NULL);
    }
    for (int index = 0; index < BATCH; index++) expect_reply(REDIS_REPLY_STRING);
}

static void close_sink(void) {
    redisFree(server);
}
