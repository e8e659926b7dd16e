// Inserts items into a MariaDB or MySQL table with multi-row prepared statements.
#include "client_tls.h"

#include <mariadb/mysql.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

// clang-format off
#define FUNCTIONS(X) \
    X(mysql_server_init) X(mysql_init) X(mysql_options) X(mysql_real_connect) X(mysql_close) \
    X(mysql_get_socket) X(mysql_get_ssl_cipher) X(mysql_query) X(mysql_store_result) X(mysql_fetch_row) \
    X(mysql_free_result) X(mysql_errno) X(mysql_sqlstate) X(mysql_error) X(mysql_stmt_init) \
    X(mysql_stmt_prepare) X(mysql_stmt_bind_param) X(mysql_stmt_execute) X(mysql_stmt_close) \
    X(mysql_stmt_errno) X(mysql_stmt_sqlstate) X(mysql_stmt_error) X(mysql_real_escape_string)
// clang-format on

// The protocol allows 65,535 parameters in a statement.
#define ROWS_MAX 10000
// Upper bounds of what the protocol adds to a row's values, and to a statement.
#define ROW_OVERHEAD_BYTES 32
#define PACKET_OVERHEAD_BYTES 64

#define ERROR_NULL_COLUMN 1048
#define ERROR_NO_SUCH_TABLE 1146

static struct { FUNCTIONS(CLIENT_FUNCTION) } library;

typedef struct connection {
    MYSQL *server;
    // Quoted.
    char *table;
    size_t packet_bytes_max;
    // A statement for exactly `rows` rows, and its parameters.
    MYSQL_STMT *insert;
    size_t rows;
    MYSQL_BIND *parameters;
} connection;

static void initialize(void *handle) {
    (void)handle;
    // The first mysql_init would do this, but not safely beside other threads.
    library.mysql_server_init(0, NULL, NULL);
}

static mocra_client_status classify(unsigned code, const char *state) {
    switch (code) {
    case 1203:  // The user has too many connections.
    case 1226:  // The user has exceeded a quota.
        return CLIENT_UNAVAILABLE;
    case 1130:  // The client's host may not connect.
    case 1364:  // Another column has no default.
    case 1820:  // The password has expired.
    case 1862:
    case 2026:  // TLS failed.
    case 2059:  // An authentication plugin is missing or has failed.
    case 2061:
    case 3118:  // The account is locked.
    case 4151:
    case 3159:  // The server requires TLS.
        return CLIENT_REFUSED;
    case 1118:  // The row is too large.
    case 1153:
    case 1366:  // The column's character set lacks a character.
    case 3157:  // MySQL: the JSON is nested too deeply.
    case 3819:  // MySQL: a check constraint failed.
        return CLIENT_REJECTED;
    }
    // SQLSTATE classes: data exception, constraint violation, and an exception raised by a trigger.
    if (!strncmp(state, "22", 2) || !strncmp(state, "23", 2) || !strncmp(state, "45", 2))
        return CLIENT_REJECTED;
    // Invalid authorization, invalid database, and a syntax error or missing privilege.
    if (!strncmp(state, "28", 2) || !strncmp(state, "3D", 2) || !strncmp(state, "42", 2))
        return CLIENT_REFUSED;
    return CLIENT_UNAVAILABLE;
}

static mocra_client_status fail(mocra_client *client) {
    MYSQL *server = ((connection *)client->state)->server;
    unsigned code = library.mysql_errno(server);
    const char *text = library.mysql_error(server);
    // A server that stops during the handshake causes a TLS error too.
    bool is_lost = code == 2026 && (strstr(text, "reset by peer") || strstr(text, "Broken pipe") ||
                                    strstr(text, "unexpected eof"));
    mocra_client_status status = classify(code, library.mysql_sqlstate(server));
    return mocra_driver_fail(client, is_lost ? CLIENT_UNAVAILABLE : status, "%s (error %u)", text, code);
}

static mocra_client_status fail_statement(mocra_client *client) {
    MYSQL_STMT *insert = ((connection *)client->state)->insert;
    unsigned code = library.mysql_stmt_errno(insert);
    const char *text = library.mysql_stmt_error(insert);
    if (code == ERROR_NULL_COLUMN && strstr(text, "'id'"))
        return mocra_driver_fail(client, CLIENT_REJECTED, "the item violates a unique key of the table");
    mocra_client_status status = classify(code, library.mysql_stmt_sqlstate(insert));
    // A TLS error is now a lost connection.
    return mocra_driver_fail(client, code == 2026 ? CLIENT_UNAVAILABLE : status, "%s (error %u)", text, code);
}

// Runs BEFORE `table` AFTER, and returns whether it succeeded.
static bool run_on_table(const connection *self, const char *before, const char *after) {
    char *statement;
    if (asprintf(&statement, "%s %s %s", before, self->table, after) < 0) abort();
    bool succeeded = library.mysql_query(self->server, statement) == 0;
    free(statement);
    return succeeded;
}

// Reads the result of a query. Stores its first value as a number, or -1 if it has no rows.
static mocra_client_status read_number(mocra_client *client, long long *number) {
    MYSQL_RES *result = library.mysql_store_result(((connection *)client->state)->server);
    if (!result) return fail(client);
    MYSQL_ROW row = library.mysql_fetch_row(result);
    *number = row && row[0] ? atoll(row[0]) : -1;
    library.mysql_free_result(result);
    return CLIENT_OK;
}

static void set_options(const mocra_client *client, MYSQL *server) {
    const unsigned tcp = MYSQL_PROTOCOL_TCP, off = 0, seconds = (unsigned)client->timeout_ms / 1000 + 1;
    library.mysql_options(server, MYSQL_OPT_PROTOCOL, &tcp);
    library.mysql_options(server, MYSQL_OPT_LOCAL_INFILE, &off);
    library.mysql_options(server, MYSQL_OPT_CONNECT_TIMEOUT, &seconds);
    library.mysql_options(server, MYSQL_OPT_READ_TIMEOUT, &seconds);
    library.mysql_options(server, MYSQL_SET_CHARSET_NAME, "utf8mb4");
    // Without verification, the library falls back to plain text even when TLS is enforced.
    const my_bool uses_tls = client->uses_tls;
    library.mysql_options(server, MYSQL_OPT_SSL_ENFORCE, &uses_tls);
    library.mysql_options(server, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &uses_tls);
    if (!uses_tls) return;
    library.mysql_options(server, MARIADB_OPT_TLS_VERSION, "TLSv1.2,TLSv1.3");
    // Connector/C 3.4 accepts some self-signed certificates unless it is given authorities.
    const char *file = CLIENT_OPTION(client, authorities), *directory = getenv("SSL_CERT_DIR");
    if (!*file) {
        file = getenv("SSL_CERT_FILE");
        library.mysql_options(server, MYSQL_OPT_SSL_CAPATH,
                              directory ? directory : X509_get_default_cert_dir());
    }
    if (file) library.mysql_options(server, MYSQL_OPT_SSL_CA, file);
}

// Finds out whether a unique index has the column id and no other. SHOW COLUMNS cannot tell, since it marks
// every part of a primary key. SHOW INDEX lists the parts of each index in order.
static mocra_client_status find_id_index(mocra_client *client, bool *found) {
    enum { SEQ_IN_INDEX = 3, COLUMN_NAME = 4 };
    const connection *self = client->state;
    if (!run_on_table(self, "SHOW INDEX FROM", "WHERE Non_unique = 0")) return fail(client);
    MYSQL_RES *result = library.mysql_store_result(self->server);
    if (!result) return fail(client);
    *found = false;
    for (MYSQL_ROW row; (row = library.mysql_fetch_row(result));) {
        bool is_first_part = row[SEQ_IN_INDEX] && !strcmp(row[SEQ_IN_INDEX], "1");
        if (*found && is_first_part) break;
        *found = is_first_part && row[COLUMN_NAME] && !strcasecmp(row[COLUMN_NAME], "id");
    }
    library.mysql_free_result(result);
    return CLIENT_OK;
}

// Checks for the table before creating it, because the user may have INSERT but not CREATE privileges.
static mocra_client_status prepare_table(mocra_client *client) {
    const connection *self = client->state;
    // The insert reports a conflict on another key by assigning NULL, which only NOT NULL makes an error.
    if (run_on_table(self, "SHOW COLUMNS FROM", "WHERE Field = 'id' AND `Null` = 'NO'")) {
        long long column = -1;
        bool is_unique = false;
        if (read_number(client, &column) != CLIENT_OK) return client->status;
        if (column >= 0 && (find_id_index(client, &is_unique) != CLIENT_OK || is_unique))
            return client->status;
        return mocra_driver_fail(client, CLIENT_REFUSED,
                                 "the table needs a column id with a unique key of its own and NOT NULL");
    }
    if (library.mysql_errno(self->server) != ERROR_NO_SUCH_TABLE) return fail(client);
    // A JSON column would reject deep nesting and unpaired surrogates. JSON functions also accept text.
    const char *columns = "(id VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin PRIMARY KEY,"
                          " item LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,"
                          " inserted_at DATETIME NOT NULL DEFAULT CURRENT_TIMESTAMP) ENGINE = InnoDB";
    return run_on_table(self, "CREATE TABLE IF NOT EXISTS", columns) ? CLIENT_OK : fail(client);
}

static mocra_client_status prepare_insert(mocra_client *client, size_t rows) {
    connection *self = client->state;
    if (self->rows == rows) return CLIENT_OK;
    if (self->insert) library.mysql_stmt_close(self->insert);
    self->insert = library.mysql_stmt_init(self->server);
    if (!self->insert) return fail(client);
    self->rows = rows;
    self->parameters = mocra_driver_resize(self->parameters, 2 * rows * sizeof *self->parameters);

    // INSERT IGNORE would also hide bad values. A conflict on any other key fails by assigning NULL.
    const char *ending =
        *CLIENT_OPTION(client, upsert)
            ? " ON DUPLICATE KEY UPDATE id = IF(id = VALUES(id), id, NULL), item = VALUES(item)"
            : " ON DUPLICATE KEY UPDATE id = IF(id = VALUES(id), id, NULL)";
    char *text = mocra_driver_resize(NULL, 64 + strlen(self->table) + 6 * rows + strlen(ending));
    char *end = text + sprintf(text, "INSERT INTO %s (id, item) VALUES (?,?)", self->table);
    for (size_t row = 1; row < rows; row++) end = stpcpy(end, ",(?,?)");
    end = stpcpy(end, ending);
    int failed = library.mysql_stmt_prepare(self->insert, text, (unsigned long)(end - text));
    free(text);
    return failed ? fail_statement(client) : CLIENT_OK;
}

static mocra_client_status open_connection(mocra_client *client) {
    connection *self = client->state;
    self->table = mocra_driver_quote(CLIENT_OPTION(client, target), '`');
    self->server = library.mysql_init(NULL);
    if (!self->server) abort();
    set_options(client, self->server);
    if (!library.mysql_real_connect(self->server, CLIENT_OPTION(client, host), CLIENT_OPTION(client, user),
                                    CLIENT_OPTION(client, password), CLIENT_OPTION(client, database),
                                    (unsigned)client->port, NULL, 0)) {
        return fail(client);
    }
    if (client->uses_tls && !library.mysql_get_ssl_cipher(self->server))
        return mocra_driver_fail(client, CLIENT_REFUSED, "the server does not support TLS");
    if (mocra_driver_watch(client, library.mysql_get_socket(self->server)) != CLIENT_OK)
        return client->status;

    // Outside strict mode, the server truncates values and replaces characters with only a warning.
    const char *session = "SET NAMES utf8mb4, autocommit = 1, sql_mode = 'STRICT_ALL_TABLES'";
    if (library.mysql_query(self->server, session) ||
        library.mysql_query(self->server, "SELECT @@max_allowed_packet")) {
        return fail(client);
    }
    long long packet_bytes_max = 0;
    if (read_number(client, &packet_bytes_max) != CLIENT_OK) return client->status;
    self->packet_bytes_max = (size_t)packet_bytes_max;
    return prepare_table(client);
}

// Preparing the statement checks the columns and the privileges.
static mocra_client_status check_connection(mocra_client *client) {
    return prepare_insert(client, 1);
}

static MYSQL_BIND text_parameter(const char *text, size_t size) {
    return (MYSQL_BIND){.buffer_type = MYSQL_TYPE_STRING, .buffer = (char *)text, .buffer_length = size};
}

static mocra_client_status insert_rows(mocra_client *client, client_batch batch) {
    const connection *self = client->state;
    if (prepare_insert(client, batch.count) != CLIENT_OK) return client->status;
    for (size_t row = 0; row < batch.count; row++) {
        const mocra_client_item *item = &batch.items[row];
        self->parameters[2 * row] = text_parameter(client_item_id(batch, row), item->id_size);
        self->parameters[2 * row + 1] = text_parameter(client_item_json(batch, row), item->json_size);
    }
    if (library.mysql_stmt_bind_param(self->insert, self->parameters) ||
        library.mysql_stmt_execute(self->insert)) {
        return fail_statement(client);
    }
    for (size_t row = 0; row < batch.count; row++) batch.items[row].is_stored = true;
    return CLIENT_OK;
}

// Splits the batch, because the server closes the connection when a packet exceeds its limit.
static mocra_client_status send_batch(mocra_client *client, client_batch batch) {
    const connection *self = client->state;
    for (; batch.count > 0 && batch.items[0].json_size == 0; batch.items++, batch.count--) {
        // The key of a removal has 32 hexadecimal digits.
        char condition[64];
        const char *key = client_item_id(batch, 0);
        snprintf(condition, sizeof condition, "WHERE id = '%.*s'", (int)strspn(key, "0123456789abcdef"), key);
        if (!run_on_table(self, "DELETE FROM", condition)) return fail(client);
    }
    while (batch.count > 0) {
        size_t rows = 0, bytes = PACKET_OVERHEAD_BYTES;
        for (; rows < batch.count && rows < ROWS_MAX; rows++) {
            bytes += batch.items[rows].id_size + batch.items[rows].json_size + ROW_OVERHEAD_BYTES;
            if (bytes > self->packet_bytes_max) break;
        }
        if (rows == 0) {
            return mocra_driver_fail(client, CLIENT_REJECTED,
                                     "an item of %zu bytes exceeds the server's max_allowed_packet of %zu",
                                     batch.items[0].json_size, self->packet_bytes_max);
        }
        if (insert_rows(client, (client_batch){batch.bytes, batch.items, rows}) != CLIENT_OK)
            return client->status;
        batch.items += rows;
        batch.count -= rows;
    }
    return CLIENT_OK;
}

// The caller frees the result.
static char *escape(const connection *self, const char *text) {
    char *escaped = mocra_driver_resize(NULL, 2 * strlen(text) + 1);
    library.mysql_real_escape_string(self->server, escaped, text, strlen(text));
    return escaped;
}

static mocra_client_status select_rows(mocra_client *client, const char *text, const char *after, int count) {
    const connection *self = client->state;
    char *id = escape(self, after), *part = escape(self, text), *clauses;
    if (asprintf(&clauses, "WHERE id > '%s' AND INSTR(item, '%s') ORDER BY id LIMIT %d", id, part, count) < 0)
        abort();
    bool succeeded = run_on_table(self, "SELECT id, item FROM", clauses);
    free(id);
    free(part);
    free(clauses);
    MYSQL_RES *result = succeeded ? library.mysql_store_result(self->server) : NULL;
    if (!result) return fail(client);
    for (MYSQL_ROW row; (row = library.mysql_fetch_row(result));)
        mocra_driver_add_row(client, row[0], row[1]);
    library.mysql_free_result(result);
    return CLIENT_OK;
}

static void close_connection(mocra_client *client) {
    const connection *self = client->state;
    if (self->insert) library.mysql_stmt_close(self->insert);
    library.mysql_close(self->server);
    free(self->parameters);
    free(self->table);
}

const client_driver mocra_driver_mariadb = {
    .package = "the package libmariadb3",
    .sonames = (const char *const[]){"libmariadb.so.3", NULL},
    .symbols = (const client_symbol[]){FUNCTIONS(CLIENT_SYMBOL){NULL, NULL}},
    .initialize = initialize,
    .state_size = sizeof(connection),
    .open = open_connection,
    .check = check_connection,
    .send = send_batch,
    .select = select_rows,
    .close = close_connection,
};
