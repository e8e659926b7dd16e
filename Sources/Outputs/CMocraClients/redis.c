// Appends items to a Redis stream with pipelined XADD commands.
//
// hiredis encodes the commands and parses the replies. It does no I/O here, because version 0.14 has no TLS.
#include "client_stream.h"

#include <dlfcn.h>
#include <hiredis/hiredis.h>
#include <stdlib.h>
#include <string.h>

// clang-format off
#define FUNCTIONS(X) \
    X(redisFormatCommandArgv) X(redisFreeCommand) X(redisReaderCreate) X(redisReaderFree) \
    X(redisReaderFeed) X(redisReaderGetReply) X(freeReplyObject)
// clang-format on

#define ARGUMENTS_MAX 7
// Commands are written in pieces of about this size, so that the server works while more are encoded.
#define OUTPUT_BYTES (32 << 10)
// Commands written before their replies are read, which bounds what the server or a proxy must buffer.
#define PIPELINE_MAX 1000
// The default of proto-max-bulk-len.
#define ITEM_BYTES_MAX (512 << 20)

static struct {
    FUNCTIONS(CLIENT_FUNCTION)
    bool has_version_1;
} library;

// The library at run time need not match the header, and version 1.0 inserted a member into redisReply.
typedef struct reply_version_0 {
    int type;
    long long integer;
    size_t length;
    char *text;
} reply_version_0;

typedef struct reply_version_1 {
    int type;
    long long integer;
    double number;
    size_t length;
    char *text;
} reply_version_1;

typedef struct connection {
    client_stream stream;
    redisReader *reader;
    char output[OUTPUT_BYTES];
    size_t output_size;
    bool is_broken;
    // The last reply, and its text if it is a string, a status or an error.
    void *reply;
    const char *text;
} connection;

static void initialize(void *handle) {
    library.has_version_1 = dlsym(handle, "redisSetPushCallback") != NULL;
}

static bool starts_with(const char *text, const char *prefix) {
    return !strncmp(text, prefix, strlen(prefix));
}

static mocra_client_status fail_reply(mocra_client *client) {
    const char *text = ((connection *)client->state)->text;
    mocra_client_status status = CLIENT_UNAVAILABLE;
    static const char *const refusals[] = {"ERR",       "NOAUTH", "WRONGPASS", "NOPERM",
                                           "WRONGTYPE", "DENIED", "MOVED"};
    for (size_t index = 0; index < sizeof refusals / sizeof *refusals; index++) {
        if (starts_with(text, refusals[index])) status = CLIENT_REFUSED;
    }
    if (starts_with(text, "ERR max number of clients")) status = CLIENT_UNAVAILABLE;
    if (starts_with(text, "ERR Protocol error: invalid bulk length"))
        return mocra_driver_fail(client, CLIENT_REJECTED, "an item exceeds the server's proto-max-bulk-len");
    // An unauthenticated client may send only short arguments.
    if (starts_with(text, "ERR Protocol error: unauthenticated")) text = "NOAUTH Authentication required.";
    // The reply to an unknown command quotes its arguments, which may be the password.
    const char *arguments = strstr(text, ", with args");
    int length = (int)(arguments ? (size_t)(arguments - text) : strlen(text));
    const char *hint = starts_with(text, "MOVED") ? "; use the cluster node that holds the stream" : "";
    return mocra_driver_fail(client, status, "%.*s%s", length, text, hint);
}

static void write_bytes(connection *self, const char *bytes, size_t size) {
    if (size > 0 && !self->is_broken) self->is_broken = !mocra_stream_write(&self->stream, bytes, size);
}

static void flush(connection *self) {
    write_bytes(self, self->output, self->output_size);
    self->output_size = 0;
}

// Without `sizes`, the arguments are C strings.
static void append(connection *self, int count, const char **arguments, const size_t *sizes) {
    char *command;
    // Version 0.14 returns an int, and later ones a long long.
    int size = (int)library.redisFormatCommandArgv(&command, count, arguments, sizes);
    if (size < 0) abort();
    if (self->output_size + (size_t)size > OUTPUT_BYTES) flush(self);
    if (size > OUTPUT_BYTES) {
        write_bytes(self, command, (size_t)size);
    } else {
        memcpy(self->output + self->output_size, command, (size_t)size);
        self->output_size += (size_t)size;
    }
    library.redisFreeCommand(command);
}

// Returns the type of the next reply, or records a failure and returns 0.
static int read_reply(mocra_client *client) {
    connection *self = client->state;
    flush(self);
    library.freeReplyObject(self->reply);
    self->reply = NULL;
    while (library.redisReaderGetReply(self->reader, &self->reply) == REDIS_OK) {
        if (self->reply) {
            self->text = library.has_version_1 ? ((reply_version_1 *)self->reply)->text
                                               : ((reply_version_0 *)self->reply)->text;
            if (!self->text) self->text = "";
            return *(int *)self->reply;
        }
        char input[16 << 10];
        size_t size = mocra_stream_read(client, &self->stream, input, sizeof input);
        if (size == 0 || library.redisReaderFeed(self->reader, input, size) != REDIS_OK) break;
    }
    mocra_driver_fail(client, CLIENT_UNAVAILABLE, "the response is not in the Redis protocol");
    return 0;
}

static int call(mocra_client *client, int count, const char **arguments) {
    append(client->state, count, arguments, NULL);
    return read_reply(client);
}

static mocra_client_status open_connection(mocra_client *client) {
    connection *self = client->state;
    self->reader = library.redisReaderCreate();
    if (!self->reader) abort();
    if (mocra_stream_open(client, &self->stream) != CLIENT_OK) return client->status;
    const char *user = CLIENT_OPTION(client, user), *password = CLIENT_OPTION(client, password);
    if (*user || *password) {
        int type = *user ? call(client, 3, (const char *[]){"AUTH", user, password})
                         : call(client, 2, (const char *[]){"AUTH", password});
        if (type == REDIS_REPLY_ERROR) fail_reply(client);
    }
    const char *database = CLIENT_OPTION(client, database);
    if (client->status == CLIENT_OK && *database &&
        call(client, 2, (const char *[]){"SELECT", database}) == REDIS_REPLY_ERROR) {
        fail_reply(client);
    }
    return client->status;
}

static mocra_client_status check_connection(mocra_client *client) {
    const connection *self = client->state;
    const char *stream = CLIENT_OPTION(client, target);
    // No entry can have the id 0-0, but the server first checks the privileges, its memory and its role.
    if (call(client, 5, (const char *[]){"XADD", stream, "0-0", "item", ""}) == REDIS_REPLY_ERROR &&
        !starts_with(self->text, "ERR The ID specified")) {
        return fail_reply(client);
    }
    // The user may be allowed XADD and nothing else.
    if (client->status == CLIENT_OK &&
        call(client, 2, (const char *[]){"TYPE", stream}) == REDIS_REPLY_STATUS &&
        strcmp(self->text, "stream") && strcmp(self->text, "none")) {
        return mocra_driver_fail(client, CLIENT_REFUSED, "the key holds a %s, not a stream", self->text);
    }
    return client->status;
}

static void send_pipeline(mocra_client *client, client_batch batch) {
    connection *self = client->state;
    const char *arguments[ARGUMENTS_MAX] = {
        "XADD", CLIENT_OPTION(client, target), "*", "_mocra_id", "", "item", ""};
    size_t sizes[ARGUMENTS_MAX], sent = 0;
    for (size_t index = 0; index < ARGUMENTS_MAX; index++) sizes[index] = strlen(arguments[index]);
    for (; sent < batch.count && batch.items[sent].json_size <= ITEM_BYTES_MAX; sent++) {
        arguments[4] = client_item_id(batch, sent);
        sizes[4] = batch.items[sent].id_size;
        arguments[6] = client_item_json(batch, sent);
        sizes[6] = batch.items[sent].json_size;
        append(self, ARGUMENTS_MAX, arguments, sizes);
    }
    for (size_t index = 0; index < sent; index++) {
        int type = read_reply(client);
        if (type == 0) return;
        batch.items[index].is_stored = type == REDIS_REPLY_STRING;
        if (!batch.items[index].is_stored) fail_reply(client);
    }
    if (sent < batch.count) mocra_driver_fail(client, CLIENT_REJECTED, "an item exceeds 512 MiB");
}

static mocra_client_status send_batch(mocra_client *client, client_batch batch) {
    for (size_t start = 0; start < batch.count && client->status == CLIENT_OK; start += PIPELINE_MAX) {
        size_t count = batch.count - start < PIPELINE_MAX ? batch.count - start : PIPELINE_MAX;
        send_pipeline(client, (client_batch){batch.bytes, batch.items + start, count});
    }
    return client->status;
}

static void close_connection(mocra_client *client) {
    connection *self = client->state;
    mocra_stream_close(&self->stream);
    library.freeReplyObject(self->reply);
    library.redisReaderFree(self->reader);
}

const client_driver mocra_driver_redis = {
    .package = "the package libhiredis0.14 (Debian 12) or libhiredis1.1.0 (Debian 13)",
    .sonames = (const char *const[]){"libhiredis.so.0.14", "libhiredis.so.1.1.0", "libhiredis.so.1", NULL},
    .symbols = (const client_symbol[]){FUNCTIONS(CLIENT_SYMBOL){NULL, NULL}},
    .initialize = initialize,
    .state_size = sizeof(connection),
    .open = open_connection,
    .check = check_connection,
    .send = send_batch,
    .close = close_connection,
};
