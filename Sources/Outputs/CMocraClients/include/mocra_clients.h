// Connections to databases and message brokers. Each client library is loaded when it is first needed.
//
// Open, check, send, select and close block without a time limit. Call them from one thread, and enforce
// deadlines from another with mocra_client_interrupt.
#ifndef MOCRA_CLIENTS_H
#define MOCRA_CLIENTS_H

#include <stdbool.h>
#include <stddef.h>

typedef enum __attribute__((enum_extensibility(closed))) mocra_client_kind {
    mocra_client_kind_mariadb,
    mocra_client_kind_sqlite,
    mocra_client_kind_rabbitmq,
    mocra_client_kind_mqtt,
    mocra_client_kind_redis,
} mocra_client_kind;

typedef enum __attribute__((enum_extensibility(closed))) mocra_client_status {
    mocra_client_status_ok,
    // The server is down, busy or full, or nothing receives the messages.
    mocra_client_status_unavailable,
    // The configuration, the credentials or the privileges are wrong.
    mocra_client_status_refused,
    // The server rejects at least one of the items.
    mocra_client_status_rejected,
} mocra_client_status;

// Unset options are empty.
typedef enum __attribute__((enum_extensibility(closed))) mocra_client_option {
    mocra_client_option_host,
    mocra_client_option_user,
    mocra_client_option_password,
    // Replaces the system's certificate authorities.
    mocra_client_option_authorities,
    // The database's name, number or path, or the virtual host.
    mocra_client_option_database,
    // The table, routing key, topic or stream.
    mocra_client_option_target,
    // If set, an item replaces the row with its id, and one without JSON deletes it. Deletions must come
    // first in a batch.
    mocra_client_option_upsert,
    // For SQLite: the run whose position each batch advances, in the table _mocra_positions.
    mocra_client_option_run,
    mocra_client_option_exchange,
} mocra_client_option;

// An item in a batch's buffer: its id, a NUL byte, and its JSON.
typedef struct mocra_client_item {
    size_t offset;
    size_t id_size;
    size_t json_size;
    // Set once the server has acknowledged it, even if the batch fails.
    bool is_stored;
} mocra_client_item;

typedef struct mocra_client mocra_client;

// Does not block. `timeout_ms` limits the steps of connecting that cannot be interrupted.
mocra_client *_Nonnull mocra_client_new(mocra_client_kind kind, int port, bool uses_tls, int timeout_ms);
void mocra_client_set(mocra_client *_Nonnull client, mocra_client_option option, const char *_Nonnull value);

// Connects and authenticates, and creates a missing table. After any failure, close the client.
mocra_client_status mocra_client_open(mocra_client *_Nonnull client);

// Checks, as far as the protocol allows without storing anything, that an open client could send.
mocra_client_status mocra_client_check(mocra_client *_Nonnull client);

// Returns when the server has acknowledged every item, or has failed.
mocra_client_status mocra_client_send(mocra_client *_Nonnull client, const void *_Nonnull bytes,
                                      mocra_client_item *_Nonnull items, size_t count);

// For a table: reads up to `count` rows whose item contains `text`, in the order of their ids from `after`.
mocra_client_status mocra_client_select(mocra_client *_Nonnull client, const char *_Nonnull text,
                                        const char *_Nonnull after, int count);

// For SQLite: the items that the table has received from the run, which is the only row of mocra_client_rows.
// There is no row if it has received none.
mocra_client_status mocra_client_position(mocra_client *_Nonnull client);

// The rows of the last select. Each is its id, the byte 0x1F, its item and the byte 0x1E.
const char *_Nonnull mocra_client_rows(const mocra_client *_Nonnull client);

// Why the last call failed. It may quote the server.
const char *_Nonnull mocra_client_reason(const mocra_client *_Nonnull client);

// Makes the current and all later calls fail soon. Safe on any thread, and does not block.
void mocra_client_interrupt(mocra_client *_Nonnull client);

// Disconnects, unless it is already closed.
void mocra_client_close(mocra_client *_Nonnull client);

// Also closes it.
void mocra_client_free(mocra_client *_Nonnull client);

#endif
