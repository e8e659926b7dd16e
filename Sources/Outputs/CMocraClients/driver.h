// What each client library's driver implements, and what the drivers share.
#ifndef MOCRA_DRIVER_H
#define MOCRA_DRIVER_H

#include "mocra_clients.h"

#include <pthread.h>
#include <stdatomic.h>

#define CLIENT_OK mocra_client_status_ok
#define CLIENT_UNAVAILABLE mocra_client_status_unavailable
#define CLIENT_REFUSED mocra_client_status_refused
#define CLIENT_REJECTED mocra_client_status_rejected

#define CLIENT_OPTION(client, name) ((const char *)(client)->options[mocra_client_option_##name])

// A driver lists its library's functions in an X-macro, and expands that with these two into a struct named
// `library` and a table of symbols. The headers supply only types, so nothing is linked.
#define CLIENT_FUNCTION(name) __typeof__(name) *name;
#define CLIENT_SYMBOL(name) {#name, &library.name},

typedef struct client_symbol {
    const char *name;
    void *slot;
} client_symbol;

typedef struct client_batch {
    const char *bytes;
    mocra_client_item *items;
    size_t count;
} client_batch;

typedef struct client_driver {
    // The Debian packages, for the error when none of the libraries loads.
    const char *package;
    // This list and `symbols` end with NULL.
    const char *const *sonames;
    const client_symbol *symbols;
    // Optional. Runs once, after the symbols are loaded.
    void (*initialize)(void *handle);
    // The size of `mocra_client.state`, which starts as zeros.
    size_t state_size;
    mocra_client_status (*open)(mocra_client *client);
    // Optional.
    mocra_client_status (*check)(mocra_client *client);
    mocra_client_status (*send)(mocra_client *client, client_batch batch);
    // Only for tables. Calls mocra_driver_add_row for each row.
    mocra_client_status (*select)(mocra_client *client, const char *text, const char *after, int count);
    // Only for SQLite. Calls mocra_driver_add_row at most once.
    mocra_client_status (*position)(mocra_client *client);
    // Also runs after `open` has failed.
    void (*close)(mocra_client *client);
} client_driver;

struct mocra_client {
    mocra_client_kind kind;
    char *options[mocra_client_option_exchange + 1];
    int port;
    bool uses_tls;
    int timeout_ms;
    void *state;
    // The result of the last select.
    char *rows;
    size_t rows_size;
    // The first failure.
    mocra_client_status status;
    char reason[512];
    atomic_bool is_interrupted;
    // Guards `watched`.
    pthread_mutex_t mutex;
    // A duplicate of the connection's socket, or -1. The library may close its own descriptor at any time.
    int watched;
};

extern const client_driver mocra_driver_mariadb, mocra_driver_sqlite, mocra_driver_rabbitmq,
    mocra_driver_mqtt, mocra_driver_redis;

static inline const char *client_item_id(client_batch batch, size_t index) {
    return batch.bytes + batch.items[index].offset;
}

static inline const char *client_item_json(client_batch batch, size_t index) {
    return client_item_id(batch, index) + batch.items[index].id_size + 1;
}

// Records a failure unless the client already has one. Returns the recorded status.
__attribute__((format(printf, 3, 4))) mocra_client_status mocra_driver_fail(mocra_client *client,
                                                                            mocra_client_status status,
                                                                            const char *format, ...);

void mocra_driver_add_row(mocra_client *client, const char *id, const char *item);

// Lets mocra_client_interrupt shut this socket down.
mocra_client_status mocra_driver_watch(mocra_client *client, int socket);

// Aborts if memory is exhausted, as Swift does.
void *mocra_driver_resize(void *memory, size_t size);

// Returns an SQL identifier between `quote` characters. The caller frees it.
char *mocra_driver_quote(const char *name, char quote);

#endif
