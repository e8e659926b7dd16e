// One prepared multi-row INSERT per batch. See sink_peer.h.
#include "sink_peer.h"

#include <mariadb/mysql.h>

static MYSQL *server;
static MYSQL_STMT *insert;
static MYSQL_BIND parameters[2 * BATCH];

static void open_sink(void) {
    server = mysql_init(NULL);
    mysql_options(server, MYSQL_SET_CHARSET_NAME, "utf8mb4");
    REQUIRE(mysql_real_connect(server, HOST, user, password, "crawl", atoi(address), NULL, 0));
    char sql[BATCH * 6 + 512];
    snprintf(sql, sizeof sql,
             "CREATE TABLE %s (id VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin PRIMARY KEY,"
             " item LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,"
             " inserted_at DATETIME NOT NULL DEFAULT CURRENT_TIMESTAMP)",
             target);
    REQUIRE(mysql_query(server, sql) == 0);
    char *end = sql + sprintf(sql, "INSERT INTO %.64s (id, item) VALUES", target);
    for (int row = 0; row < BATCH; row++) {
        end = stpcpy(end, row ? ",(?,?)" : "(?,?)");
        parameters[2 * row] =
            (MYSQL_BIND){.buffer_type = MYSQL_TYPE_STRING, .buffer = ids[row], .buffer_length = ID_BYTES};
        parameters[2 * row + 1] =
            (MYSQL_BIND){.buffer_type = MYSQL_TYPE_STRING, .buffer = item, .buffer_length = ITEM_BYTES};
    }
    strcpy(end, " ON DUPLICATE KEY UPDATE id = id");
    insert = mysql_stmt_init(server);
    REQUIRE(mysql_stmt_prepare(insert, sql, strlen(sql)) == 0 &&
            mysql_stmt_bind_param(insert, parameters) == 0);
}

static void send_batch(void) {
    REQUIRE(mysql_stmt_execute(insert) == 0 && mysql_stmt_affected_rows(insert) == BATCH);
}

static void close_sink(void) {
    mysql_stmt_close(insert);
    mysql_close(server);
}
