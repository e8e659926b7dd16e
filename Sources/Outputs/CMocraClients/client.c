// Loads client libraries, and passes each call to the library's driver.
#include "driver.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define COUNT(array) (sizeof(array) / sizeof(*(array)))

static const client_driver *const drivers[] = {
    [mocra_client_kind_mariadb] = &mocra_driver_mariadb,   [mocra_client_kind_sqlite] = &mocra_driver_sqlite,
    [mocra_client_kind_rabbitmq] = &mocra_driver_rabbitmq, [mocra_client_kind_mqtt] = &mocra_driver_mqtt,
    [mocra_client_kind_redis] = &mocra_driver_redis,
};

static pthread_mutex_t loading = PTHREAD_MUTEX_INITIALIZER;
// Guarded by `loading`. A failure is not remembered, so a running node finds a library installed later.
static bool is_loaded[COUNT(drivers)];

static mocra_client_status load(mocra_client *client, const client_driver *driver) {
    void *handle = NULL;
    char error[256] = "";
    for (const char *const *soname = driver->sonames; *soname && !handle; soname++) {
        handle = dlopen(*soname, RTLD_NOW | RTLD_LOCAL);
        if (!handle && !error[0]) snprintf(error, sizeof error, "%s", dlerror());
    }
    if (!handle) return mocra_driver_fail(client, CLIENT_REFUSED, "%s; install %s", error, driver->package);
    for (const client_symbol *symbol = driver->symbols; symbol->name; symbol++) {
        void *address = dlsym(handle, symbol->name);
        if (!address) {
            mocra_driver_fail(client, CLIENT_REFUSED, "%s; install %s", dlerror(), driver->package);
            dlclose(handle);
            return client->status;
        }
        memcpy(symbol->slot, &address, sizeof address);
    }
    if (driver->initialize) driver->initialize(handle);
    return CLIENT_OK;
}

mocra_client *mocra_client_new(mocra_client_kind kind, int port, bool uses_tls, int timeout_ms) {
    mocra_client *client = mocra_driver_resize(NULL, sizeof *client);
    *client = (mocra_client){
        .kind = kind, .port = port, .uses_tls = uses_tls, .timeout_ms = timeout_ms, .watched = -1};
    pthread_mutex_init(&client->mutex, NULL);
    for (size_t option = 0; option < COUNT(client->options); option++) mocra_client_set(client, option, "");
    return client;
}

void mocra_client_set(mocra_client *client, mocra_client_option option, const char *value) {
    size_t size = strlen(value) + 1;
    client->options[option] = memcpy(mocra_driver_resize(client->options[option], size), value, size);
}

mocra_client_status mocra_client_open(mocra_client *client) {
    // OpenSSL writes to sockets without MSG_NOSIGNAL, and an embedding program may not ignore the signal.
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &signals, NULL);

    const client_driver *driver = drivers[client->kind];
    pthread_mutex_lock(&loading);
    if (!is_loaded[client->kind]) is_loaded[client->kind] = load(client, driver) == CLIENT_OK;
    pthread_mutex_unlock(&loading);
    if (client->status != CLIENT_OK) return client->status;
    client->state = memset(mocra_driver_resize(NULL, driver->state_size), 0, driver->state_size);
    return driver->open(client);
}

mocra_client_status mocra_client_check(mocra_client *client) {
    return drivers[client->kind]->check ? drivers[client->kind]->check(client) : CLIENT_OK;
}

mocra_client_status mocra_client_send(mocra_client *client, const void *bytes, mocra_client_item *items,
                                      size_t count) {
    return drivers[client->kind]->send(client, (client_batch){bytes, items, count});
}

mocra_client_status mocra_client_select(mocra_client *client, const char *text, const char *after,
                                        int count) {
    client->rows_size = 0;
    return drivers[client->kind]->select(client, text, after, count);
}

mocra_client_status mocra_client_position(mocra_client *client) {
    client->rows_size = 0;
    return drivers[client->kind]->position(client);
}

const char *mocra_client_rows(const mocra_client *client) {
    return client->rows_size > 0 ? client->rows : "";
}

const char *mocra_client_reason(const mocra_client *client) {
    return client->reason;
}

void mocra_client_interrupt(mocra_client *client) {
    pthread_mutex_lock(&client->mutex);
    client->is_interrupted = true;
    if (client->watched >= 0) shutdown(client->watched, SHUT_RDWR);
    pthread_mutex_unlock(&client->mutex);
}

void mocra_client_close(mocra_client *client) {
    if (client->state) drivers[client->kind]->close(client);
    free(client->state);
    client->state = NULL;
    pthread_mutex_lock(&client->mutex);
    if (client->watched >= 0) close(client->watched);
    client->watched = -1;
    pthread_mutex_unlock(&client->mutex);
}

void mocra_client_free(mocra_client *client) {
    mocra_client_close(client);
    for (size_t option = 0; option < COUNT(client->options); option++) free(client->options[option]);
    pthread_mutex_destroy(&client->mutex);
    free(client->rows);
    free(client);
}

mocra_client_status mocra_driver_fail(mocra_client *client, mocra_client_status status, const char *format,
                                      ...) {
    if (client->status != CLIENT_OK) return client->status;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(client->reason, sizeof client->reason, format, arguments);
    va_end(arguments);
    return client->status = status;
}

void mocra_driver_add_row(mocra_client *client, const char *id, const char *item) {
    size_t size = strlen(id) + strlen(item) + 2;
    client->rows = mocra_driver_resize(client->rows, client->rows_size + size + 1);
    snprintf(client->rows + client->rows_size, size + 1, "%s\x1f%s\x1e", id, item);
    client->rows_size += size;
}

mocra_client_status mocra_driver_watch(mocra_client *client, int socket) {
    // Not every library sets close-on-exec on its socket.
    fcntl(socket, F_SETFD, FD_CLOEXEC);
    int copy = fcntl(socket, F_DUPFD_CLOEXEC, 0);
    if (copy < 0) return mocra_driver_fail(client, CLIENT_UNAVAILABLE, "%s", strerror(errno));
    pthread_mutex_lock(&client->mutex);
    client->watched = copy;
    if (client->is_interrupted) shutdown(copy, SHUT_RDWR);
    pthread_mutex_unlock(&client->mutex);
    return CLIENT_OK;
}

void *mocra_driver_resize(void *memory, size_t size) {
    void *resized = realloc(memory, size);
    if (!resized) abort();
    return resized;
}

char *mocra_driver_quote(const char *name, char quote) {
    char *quoted = mocra_driver_resize(NULL, 2 * strlen(name) + 3), *end = quoted;
    *end++ = quote;
    for (; *name; name++) {
        if (*name == quote) *end++ = quote;
        *end++ = *name;
    }
    *end++ = quote;
    *end = '\0';
    return quoted;
}
