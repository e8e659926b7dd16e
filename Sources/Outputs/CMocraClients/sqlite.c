// Inserts items into a SQLite table, one transaction per batch.
#include "driver.h"

#include <sqlite3.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

// clang-format off
#define FUNCTIONS(X) \
    X(sqlite3_open_v2) X(sqlite3_close_v2) X(sqlite3_busy_handler) X(sqlite3_exec) X(sqlite3_errmsg) \
    X(sqlite3_mprintf) X(sqlite3_free) X(sqlite3_prepare_v2) X(sqlite3_bind_text64) X(sqlite3_step) \
    X(sqlite3_reset) X(sqlite3_finalize)
// clang-format on

#define BUSY_PAUSE_US 5000
#define POSITIONS_TABLE                                                                     \
    "CREATE TABLE IF NOT EXISTS _mocra_positions (run TEXT NOT NULL, target TEXT NOT NULL," \
    " items INTEGER NOT NULL, PRIMARY KEY (run, target)) WITHOUT ROWID;"

static struct { FUNCTIONS(CLIENT_FUNCTION) } library;

typedef struct connection {
    sqlite3 *database;
    sqlite3_stmt *insert;
    // Only with upserts.
    sqlite3_stmt *removal;
    struct stat file;
    struct connection *next_writer;
} connection;

// The connections that are writing, at most one for each file. Before 3.51.3, SQLite can corrupt a database
// when one connection commits while another runs a checkpoint: https://sqlite.org/wal.html#the_wal_reset_bug
static connection *writers;
static pthread_mutex_t writers_mutex = PTHREAD_MUTEX_INITIALIZER;

static mocra_client_status fail(mocra_client *client, int code) {
    mocra_client_status status = CLIENT_REFUSED;
    switch (code & 0xff) {
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
    case SQLITE_PROTOCOL:
    case SQLITE_NOMEM:
    case SQLITE_FULL:
    case SQLITE_IOERR:
        status = CLIENT_UNAVAILABLE;
        break;
    case SQLITE_CONSTRAINT:
    case SQLITE_TOOBIG:
        status = CLIENT_REJECTED;
        break;
    }
    const connection *self = client->state;
    return mocra_driver_fail(client, status, "%s", library.sqlite3_errmsg(self->database));
}

static int wait_for_lock(void *context, int attempts) {
    (void)attempts;
    usleep(BUSY_PAUSE_US);
    return !((mocra_client *)context)->is_interrupted;
}

// Waits until no other connection of this process writes the file.
static mocra_client_status begin_writing(mocra_client *client) {
    connection *self = client->state;
    do {
        pthread_mutex_lock(&writers_mutex);
        const connection *other = writers;
        while (other && (other->file.st_dev != self->file.st_dev || other->file.st_ino != self->file.st_ino))
            other = other->next_writer;
        if (!other) {
            self->next_writer = writers;
            writers = self;
        }
        pthread_mutex_unlock(&writers_mutex);
        if (!other) return CLIENT_OK;
    } while (wait_for_lock(client, 0));
    return mocra_driver_fail(client, CLIENT_UNAVAILABLE, "database is locked");
}

static void end_writing(const connection *self) {
    pthread_mutex_lock(&writers_mutex);
    connection **link = &writers;
    while (*link && *link != self) link = &(*link)->next_writer;
    if (*link) *link = self->next_writer;
    pthread_mutex_unlock(&writers_mutex);
}

static mocra_client_status execute(mocra_client *client, const char *statements) {
    const connection *self = client->state;
    int code = library.sqlite3_exec(self->database, statements, NULL, NULL, NULL);
    return code == SQLITE_OK ? CLIENT_OK : fail(client, code);
}

static mocra_client_status open_database(mocra_client *client) {
    connection *self = client->state;
    int code =
        library.sqlite3_open_v2(CLIENT_OPTION(client, database), &self->database,
                                SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, NULL);
    if (code != SQLITE_OK) return fail(client, code);
    library.sqlite3_busy_handler(self->database, wait_for_lock, client);
    // A database in memory has no file, and leaves the zeros in place.
    stat(CLIENT_OPTION(client, database), &self->file);
    if (begin_writing(client) != CLIENT_OK) return client->status;

    // Without WAL, a reader would block the crawl. Ids are random, so each batch touches many index pages:
    // the larger cache holds them, and rarer checkpoints write each of them less often.
    char *setup = library.sqlite3_mprintf(
        "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -16384;"
        " PRAGMA wal_autocheckpoint = 8192;"
        " CREATE TABLE IF NOT EXISTS \"%w\" (id TEXT PRIMARY KEY NOT NULL, item TEXT NOT NULL,"
        " inserted_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP)",
        CLIENT_OPTION(client, target));
    bool upserts = *CLIENT_OPTION(client, upsert);
    char *insert = library.sqlite3_mprintf(
        "INSERT OR ABORT INTO \"%w\" (id, item) VALUES (?, ?) ON CONFLICT (id) DO %s",
        CLIENT_OPTION(client, target), upserts ? "UPDATE SET item = excluded.item" : "NOTHING");
    char *removal = library.sqlite3_mprintf("DELETE FROM \"%w\" WHERE id = ?", CLIENT_OPTION(client, target));
    if (!setup || !insert || !removal) abort();
    if (execute(client, setup) == CLIENT_OK) {
        code = library.sqlite3_prepare_v2(self->database, insert, -1, &self->insert, NULL);
        if (code == SQLITE_OK && upserts)
            code = library.sqlite3_prepare_v2(self->database, removal, -1, &self->removal, NULL);
        if (code != SQLITE_OK) fail(client, code);
    }
    library.sqlite3_free(setup);
    library.sqlite3_free(insert);
    library.sqlite3_free(removal);
    end_writing(self);
    return client->status;
}

// Consumers may delete the items that they have read, so only a table of its own can say how many arrived.
static mocra_client_status advance_position(mocra_client *client, size_t count) {
    if (!*CLIENT_OPTION(client, run)) return CLIENT_OK;
    char *statements = library.sqlite3_mprintf(
        POSITIONS_TABLE " INSERT INTO _mocra_positions VALUES (%Q, %Q, %lld)"
                        " ON CONFLICT (run, target) DO UPDATE SET items = items + excluded.items",
        CLIENT_OPTION(client, run), CLIENT_OPTION(client, target), (long long)count);
    if (!statements) abort();
    mocra_client_status status = execute(client, statements);
    library.sqlite3_free(statements);
    return status;
}

// After a failure, closing the connection rolls the transaction back, and ends the writing.
static mocra_client_status send_batch(mocra_client *client, client_batch batch) {
    const connection *self = client->state;
    if (begin_writing(client) != CLIENT_OK) return client->status;
    if (execute(client, "BEGIN IMMEDIATE") != CLIENT_OK) return client->status;
    for (size_t index = 0; index < batch.count; index++) {
        const mocra_client_item *item = &batch.items[index];
        sqlite3_stmt *statement = self->removal && !item->json_size ? self->removal : self->insert;
        int code = library.sqlite3_bind_text64(statement, 1, client_item_id(batch, index), item->id_size,
                                               SQLITE_STATIC, SQLITE_UTF8);
        if (code == SQLITE_OK && statement == self->insert) {
            code = library.sqlite3_bind_text64(self->insert, 2, client_item_json(batch, index),
                                               item->json_size, SQLITE_STATIC, SQLITE_UTF8);
        }
        if (code == SQLITE_OK) code = library.sqlite3_step(statement);
        if (code != SQLITE_DONE) return fail(client, code);
        library.sqlite3_reset(statement);
    }
    if (advance_position(client, batch.count) != CLIENT_OK) return client->status;
    if (execute(client, "COMMIT") != CLIENT_OK) return client->status;
    end_writing(self);
    for (size_t index = 0; index < batch.count; index++) batch.items[index].is_stored = true;
    return CLIENT_OK;
}

static int add_row(void *client, int count, char **values, char **names) {
    (void)count;
    (void)names;
    mocra_driver_add_row(client, values[0], values[1]);
    return 0;
}

static mocra_client_status select_rows(mocra_client *client, const char *text, const char *after, int count) {
    const connection *self = client->state;
    char *query = library.sqlite3_mprintf(
        "SELECT id, item FROM \"%w\" WHERE id > %Q AND instr(item, %Q) ORDER BY id LIMIT %d",
        CLIENT_OPTION(client, target), after, text, count);
    if (!query) abort();
    int code = library.sqlite3_exec(self->database, query, add_row, client, NULL);
    library.sqlite3_free(query);
    return code == SQLITE_OK ? CLIENT_OK : fail(client, code);
}

static mocra_client_status read_position(mocra_client *client) {
    const connection *self = client->state;
    if (begin_writing(client) != CLIENT_OK) return client->status;
    char *query = library.sqlite3_mprintf(
        POSITIONS_TABLE " SELECT run, items FROM _mocra_positions WHERE run = %Q AND target = %Q",
        CLIENT_OPTION(client, run), CLIENT_OPTION(client, target));
    if (!query) abort();
    int code = library.sqlite3_exec(self->database, query, add_row, client, NULL);
    library.sqlite3_free(query);
    end_writing(self);
    return code == SQLITE_OK ? CLIENT_OK : fail(client, code);
}

static void close_database(mocra_client *client) {
    const connection *self = client->state;
    library.sqlite3_finalize(self->insert);
    library.sqlite3_finalize(self->removal);
    library.sqlite3_close_v2(self->database);
    end_writing(self);
}

const client_driver mocra_driver_sqlite = {
    .package = "the package libsqlite3-0",
    .sonames = (const char *const[]){"libsqlite3.so.0", NULL},
    .symbols = (const client_symbol[]){FUNCTIONS(CLIENT_SYMBOL){NULL, NULL}},
    .state_size = sizeof(connection),
    .open = open_database,
    .send = send_batch,
    .select = select_rows,
    .position = read_position,
    .close = close_database,
};
