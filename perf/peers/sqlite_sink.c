// One transaction per batch, in WAL mode with full synchronisation. See sink_peer.h.
#include "sink_peer.h"

#include <sqlite3.h>

static sqlite3 *database;
static sqlite3_stmt *insert;

static void execute(const char *sql) {
    REQUIRE(sqlite3_exec(database, sql, NULL, NULL, NULL) == SQLITE_OK);
}

static void open_sink(void) {
    REQUIRE(sqlite3_open(address, &database) == SQLITE_OK);
    execute("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -16384;"
            " PRAGMA wal_autocheckpoint = 8192;"
            " CREATE TABLE items (id TEXT PRIMARY KEY NOT NULL, item TEXT NOT NULL,"
            " inserted_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP)");
    const char *sql = "INSERT INTO items (id, item) VALUES (?, ?) ON CONFLICT (id) DO NOTHING";
    REQUIRE(sqlite3_prepare_v2(database, sql, -1, &insert, NULL) == SQLITE_OK);
}

static void send_batch(void) {
    execute("BEGIN IMMEDIATE");
    for (int index = 0; index < BATCH; index++) {
        sqlite3_bind_text(insert, 1, ids[index], ID_BYTES, SQLITE_STATIC);
        sqlite3_bind_text(insert, 2, item, ITEM_BYTES, SQLITE_STATIC);
        REQUIRE(sqlite3_step(insert) == SQLITE_DONE);
        sqlite3_reset(insert);
    }
    execute("COMMIT");
}

static void close_sink(void) {
    sqlite3_finalize(insert);
    sqlite3_close(database);
}
