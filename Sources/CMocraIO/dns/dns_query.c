// DNS queries; see dns_query.h. This is the only file that calls c-ares, which sends queries, matches
// responses by ID, question and address, and falls back to TCP on truncation. Each server has its own channel
// with one try, so that this file picks the next server and a dead one delays only a few queries.
// dns_message.c parses the responses. c-ares may run callbacks inside any call, so they only record results,
// and dns_client_process acts on them.
#include "dns_query.h"

#include <ares.h>
#include <net/if.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../support/mocra_assert.h"
#include "mocra_io.h"
#include "mocra_timers.h"

// c-ares 1.28 added queries that return parsed records, and deprecated the older calls.
#define HAS_RECORD_API (ARES_VERSION >= 0x011c00)
// From 1.32, a channel that has had three answers replaces its timeout with five times their mean latency,
// down to 250 ms, and no option prevents that. An attempt that it ends early is therefore repeated on a spare
// channel that has had fewer. The spare channels follow those of the servers, and exist only while in use.
#define ADAPTING_VERSION 0x012000
#define ADAPTING_ANSWERS 3u
// From 1.24, a link-local server names its interface. Before, its socket must be bound to that.
#define SCOPING_VERSION 0x011800
#define CHANNELS_MAX (MOCRA_DNS_SERVERS_MAX + 24u)
#define SOCKETS_MAX (2 * CHANNELS_MAX)
// How often the sockets are read without an event, while queries are in flight.
#define CATCH_UP_NS 50000000u

typedef struct query {
    dns_client *client;
    uint32_t next;  // in the free, returned or finished list
    uint32_t tag;
    uint64_t sent_ns;     // of the first attempt
    uint64_t attempt_ns;  // when the last attempt began
    uint32_t channel;
    uint16_t type;
    uint8_t server;  // MOCRA_DNS_SERVERS_MAX: it has been replaced
    uint8_t attempts;
    uint8_t timeouts;
    uint8_t length;
    bool abandoned;
    bool spoke;      // the server responded to the last attempt
    uint32_t tried;  // mask of servers in this round
    int error;
    char name[MOCRA_DNS_NAME_MAX + 1];
    mocra_dns_answer answer;
} query;

typedef struct channel {
    dns_client *client;
    ares_channel handle;
    uint32_t waiting;  // queries in flight
    uint32_t answers;
    uint8_t server;  // of a spare channel
} channel;

typedef struct polled {
    int fd;  // -1 while free
    short events;
    bool armed;
    uint32_t generation;
    channel *owner;
} polled;

typedef struct list {
    uint32_t first;
    uint32_t last;
} list;

struct dns_client {
    mocra_driver *driver;
    mocra_dns_servers servers;
    dns_shared *shared;
    uint32_t timeout_ms;
    uint32_t tries;
    uint32_t attempts_max;
    uint32_t free_first;
    uint32_t free_count;
    uint64_t caught_up_ns;
    list returned;  // an attempt is over
    list finished;  // for dns_client_take
    channel channels[CHANNELS_MAX];
    polled sockets[SOCKETS_MAX];
    query queries[DNS_QUERIES_MAX];
};

static pthread_once_t library_once = PTHREAD_ONCE_INIT;

// Runs once per process, because c-ares's reference count is not thread-safe.
static void library_init(void) {
    (void)ares_library_init(ARES_LIB_INIT_ALL);
}

const char *mocra_dns_library_version(void) {
    return ares_version(NULL);
}

static int library_version(void) {
    int version = 0;
    (void)ares_version(&version);
    return version;
}

static void push(dns_client *client, list *to, uint32_t index) {
    client->queries[index].next = MOCRA_NONE;
    if (to->last != MOCRA_NONE)
        client->queries[to->last].next = index;
    else
        to->first = index;
    to->last = index;
}

static uint32_t pop(dns_client *client, list *from) {
    uint32_t index = from->first;
    if (index == MOCRA_NONE) return MOCRA_NONE;
    from->first = client->queries[index].next;
    if (from->first == MOCRA_NONE) from->last = MOCRA_NONE;
    return index;
}

static void socket_changed(void *context, ares_socket_t fd, int readable, int writable) {
    channel *owner = context;
    dns_client *client = owner->client;
    short events = (short)((readable ? POLLIN : 0) | (writable ? POLLOUT : 0));
    uint32_t slot = MOCRA_NONE;
    for (uint32_t i = 0; i < SOCKETS_MAX; i++) {
        if (client->sockets[i].fd == fd) {
            slot = i;
            break;
        }
        if (client->sockets[i].fd < 0 && slot == MOCRA_NONE) slot = i;
    }
    if (slot == MOCRA_NONE) return;  // more sockets than c-ares should open; the query will time out
    polled *socket = &client->sockets[slot];
    mocra_driver_owner token = {.slot = slot, .generation = socket->generation};
    if (socket->armed && socket->events != events) {
        mocra_driver_cancel(client->driver, token, MOCRA_OPERATION_POLL);
        socket->armed = false;
        token.generation = ++socket->generation;
    }
    socket->fd = events == 0 ? -1 : fd;
    socket->owner = owner;
    socket->events = events;
    if (events != 0 && !socket->armed) {
        mocra_driver_poll(client->driver, token, fd, events);
        socket->armed = true;
    }
}

// Opens one server's channel.
static int open_channel(channel *item, const mocra_dns_server *server, uint32_t timeout_ms) {
    char lookups[] = "b";
    struct ares_options options = {.flags = ARES_FLAG_NOSEARCH | ARES_FLAG_NOALIASES | ARES_FLAG_NOCHECKRESP,
                                   .timeout = (int)timeout_ms,
                                   .tries = 1,
                                   .lookups = lookups,
                                   .sock_state_cb = socket_changed,
                                   .sock_state_cb_data = item};
    if (item->client->servers.uses_tcp) options.flags |= ARES_FLAG_USEVC;
    int mask =
        ARES_OPT_FLAGS | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_LOOKUPS | ARES_OPT_SOCK_STATE_CB;
#ifdef ARES_OPT_QUERY_CACHE
    // The resolver has its own bounded cache. A qcache_max_ttl of 0 turns off the one in c-ares.
    mask |= ARES_OPT_QUERY_CACHE;
#endif
#ifdef ARES_OPT_MAXTIMEOUTMS
    // Otherwise the timeout is at most 5 s.
    options.maxtimeout = options.timeout;
    mask |= ARES_OPT_MAXTIMEOUTMS;
#endif
    if (ares_init_options(&item->handle, &options, mask) != ARES_SUCCESS) return MOCRA_ERR_MEMORY;
    bool is_v4 = server->address.any.sa_family == AF_INET;
    char address[INET6_ADDRSTRLEN];
    mocra_address_print(&server->address, address, sizeof(address));
    char text[sizeof(address) + sizeof("[]:65535%") + IF_NAMESIZE];
    snprintf(text, sizeof(text), is_v4 ? "%s:%d" : "[%s]:%d", address,
             ntohs(is_v4 ? server->address.v4.sin_port : server->address.v6.sin6_port));
    char device[IF_NAMESIZE];
    if (!is_v4 && server->address.v6.sin6_scope_id != 0 &&
        if_indextoname(server->address.v6.sin6_scope_id, device) != NULL) {
        if (library_version() >= SCOPING_VERSION)
            snprintf(text + strlen(text), sizeof(text) - strlen(text), "%%%s", device);
        else
            ares_set_local_dev(item->handle, device);
    }
    return ares_set_servers_ports_csv(item->handle, text) == ARES_SUCCESS ? MOCRA_OK : MOCRA_ERR_MEMORY;
}

static int open_channels(dns_client *client) {
    client->attempts_max = client->tries * client->servers.count;
    if (client->attempts_max > DNS_ATTEMPTS_MAX) client->attempts_max = DNS_ATTEMPTS_MAX;
    for (uint32_t i = 0; i < client->servers.count; i++) {
        client->channels[i] = (channel){.client = client};
        int result = open_channel(&client->channels[i], &client->servers.list[i], client->timeout_ms);
        if (result == MOCRA_OK) continue;
        client->servers.count = i;
        return result;
    }
    return MOCRA_OK;
}

// The queries in flight return as failed.
static void close_channel(channel *item) {
    if (item->handle != NULL) ares_destroy(item->handle);
    item->handle = NULL;
}

static void close_channels(dns_client *client) {
    for (uint32_t i = 0; i < CHANNELS_MAX; i++) close_channel(&client->channels[i]);
}

void dns_client_set_servers(dns_client *client, const mocra_dns_servers *servers) {
    if (mocra_dns_servers_equal(servers, &client->servers)) return;
    close_channels(client);
    client->servers = *servers;
    // If allocation fails, only the servers whose channels opened are used.
    (void)open_channels(client);
    for (uint32_t index = client->returned.first; index != MOCRA_NONE; index = client->queries[index].next) {
        query *item = &client->queries[index];
        item->server = MOCRA_DNS_SERVERS_MAX;
        item->attempts = 0;
        item->tried = 0;
    }
}

int dns_client_create(mocra_driver *driver, const mocra_dns_servers *servers, uint32_t timeout_ms,
                      uint32_t tries, dns_client **out) {
    pthread_once(&library_once, library_init);
    dns_client *client = calloc(1, sizeof(*client));
    if (client == NULL) return MOCRA_ERR_MEMORY;
    client->driver = driver;
    client->returned = client->finished = (list){.first = MOCRA_NONE, .last = MOCRA_NONE};
    for (size_t i = 0; i < SOCKETS_MAX; i++) client->sockets[i].fd = -1;
    client->free_first = MOCRA_NONE;
    for (uint32_t i = DNS_QUERIES_MAX; i-- > 0;) {
        client->queries[i].client = client;
        client->queries[i].next = client->free_first;
        client->free_first = i;
    }
    client->free_count = DNS_QUERIES_MAX;
    client->timeout_ms = timeout_ms;
    client->tries = tries;
    client->servers = *servers;
    client->shared = dns_shared_acquire(servers, timeout_ms);
    int result = client->shared != NULL ? open_channels(client) : MOCRA_ERR_MEMORY;
    if (result != MOCRA_OK) {
        dns_client_destroy(client);
        return result;
    }
    *out = client;
    return MOCRA_OK;
}

void dns_client_destroy(dns_client *client) {
    if (client == NULL) return;
    close_channels(client);
    dns_shared_release(client->shared, DNS_QUERIES_MAX - client->free_count);
    free(client);
}

bool dns_client_may_send(const dns_client *client, uint32_t count) {
    uint32_t in_flight = DNS_QUERIES_MAX - client->free_count;
    return in_flight == 0 || in_flight + count <= dns_shared_portion(client->shared);
}

const dns_shared *dns_client_shared(const dns_client *client) {
    return client->shared;
}

static int translate(int status) {
    switch (status) {
    case ARES_ETIMEOUT:
        return MOCRA_ERR_DNS_TIMEOUT;
    case ARES_ENOMEM:
        return MOCRA_ERR_MEMORY;
    default:
        return MOCRA_ERR_DNS_FAILED;
    }
}

static void on_answer(void *context, int status, int timeouts, unsigned char *data, int size) {
    (void)timeouts;
    query *item = context;
    dns_client *client = item->client;
    client->channels[item->channel].waiting--;
    client->channels[item->channel].answers += data != NULL;
    // Use c-ares's status only if there is no response to parse.
    item->error = data != NULL && size > 0 ? mocra_dns_answer_parse(data, (size_t)size, item->name,
                                                                    item->length, item->type, &item->answer)
                                           : translate(status);
    if (item->error == MOCRA_ERR_DNS_TIMEOUT) item->timeouts++;
    // A server that reports a failure is still up, although another may give a better result.
    item->spoke = data != NULL && status != ARES_EREFUSED;
    push(client, &client->returned, (uint32_t)(item - client->queries));
}

#if HAS_RECORD_API
// Serialises the record, so that the same parser and limits apply with every version of c-ares.
static void on_record(void *context, ares_status_t status, size_t timeouts, const ares_dns_record_t *record) {
    unsigned char *data = NULL;
    size_t size = 0;
    ares_status_t written = record != NULL ? ares_dns_write(record, &data, &size) : ARES_SUCCESS;
    on_answer(context, (int)(written == ARES_SUCCESS ? status : written), (int)timeouts, data, (int)size);
    ares_free_string(data);
}
#endif

static void send_query(dns_client *client, query *item, uint32_t index) {
    item->channel = index;
    client->channels[index].waiting++;
#if HAS_RECORD_API
    // Failures are reported to the callback too.
    (void)ares_query_dnsrec(client->channels[index].handle, item->name, ARES_CLASS_IN,
                            (ares_dns_rec_type_t)item->type, on_record, item, NULL);
#else
    ares_query(client->channels[index].handle, item->name, 1, item->type, on_answer, item);
#endif
}

static void attempt(dns_client *client, query *item, uint64_t now) {
    uint32_t server = mocra_dns_servers_pick(&client->servers, item->tried, now);
    if (server == MOCRA_DNS_SERVERS_MAX) {
        // All servers were tried, so start another round.
        item->tried = 0;
        server = mocra_dns_servers_pick(&client->servers, 0, now);
    }
    item->attempts++;
    item->error = MOCRA_ERR_DNS_FAILED;
    if (server == MOCRA_DNS_SERVERS_MAX) {
        push(client, &client->finished, (uint32_t)(item - client->queries));  // there are no servers at all
        return;
    }
    item->tried |= 1u << server;
    item->server = (uint8_t)server;
    item->spoke = false;
    item->attempt_ns = now;
    send_query(client, item, server);
}

static bool timed_out_early(const dns_client *client, const query *item, uint64_t now) {
    if (item->error != MOCRA_ERR_DNS_TIMEOUT || item->channel != item->server ||
        item->server >= client->servers.count)
        return false;
    return library_version() >= ADAPTING_VERSION &&
           now - item->attempt_ns < client->timeout_ms * 1000000ull * 9 / 10;
}

// Finds or opens a channel to `server` that still has the configured timeout. MOCRA_NONE if all are in use.
static uint32_t spare_channel(dns_client *client, uint8_t server) {
    uint32_t unused = MOCRA_NONE;
    for (uint32_t i = MOCRA_DNS_SERVERS_MAX; i < CHANNELS_MAX; i++) {
        const channel *each = &client->channels[i];
        if (each->handle == NULL)
            unused = i;
        else if (each->server == server && each->answers < ADAPTING_ANSWERS)
            return i;
    }
    if (unused == MOCRA_NONE) return MOCRA_NONE;
    channel *spare = &client->channels[unused];
    *spare = (channel){.client = client, .server = server};
    if (open_channel(spare, &client->servers.list[server], client->timeout_ms) == MOCRA_OK) return unused;
    close_channel(spare);
    return MOCRA_NONE;
}

static bool repeat_attempt(dns_client *client, query *item) {
    uint32_t spare = spare_channel(client, item->server);
    if (spare == MOCRA_NONE) return false;
    item->timeouts--;
    send_query(client, item, spare);
    return true;
}

uint32_t dns_client_ask(dns_client *client, uint32_t tag, const char *name, size_t length, uint16_t type,
                        uint64_t now) {
    MOCRA_ASSERT(client->free_first != MOCRA_NONE && length <= MOCRA_DNS_NAME_MAX);
    uint32_t index = client->free_first;
    query *item = &client->queries[index];
    client->free_first = item->next;
    dns_shared_sent(client->shared, client->free_count == DNS_QUERIES_MAX, now);
    client->free_count--;
    item->tag = tag;
    item->sent_ns = now;
    item->timeouts = 0;
    item->type = type;
    item->attempts = 0;
    item->tried = 0;
    item->abandoned = false;
    item->length = (uint8_t)length;
    memcpy(item->name, name, length);
    item->name[length] = '\0';
    attempt(client, item, now);
    return index;
}

void dns_client_abandon(dns_client *client, uint32_t index, bool abandoned) {
    client->queries[index].abandoned = abandoned;
}

void dns_client_event(dns_client *client, const mocra_driver_event *event) {
    if (event->owner.slot >= SOCKETS_MAX) return;
    polled *socket = &client->sockets[event->owner.slot];
    if (!socket->armed || (socket->generation & 0xffffff) != event->owner.generation) return;
    socket->armed = false;
    int fd = socket->fd;
    short ready = event->result > 0 ? (short)event->result : 0;
    bool failed = (ready & (POLLERR | POLLHUP | POLLNVAL)) != 0 || event->result < 0;
    bool readable = (ready & POLLIN) != 0 || failed;
    bool writable = (ready & POLLOUT) != 0 || (failed && (socket->events & POLLOUT));
    ares_process_fd(socket->owner->handle, readable ? fd : ARES_SOCKET_BAD, writable ? fd : ARES_SOCKET_BAD);
    if (socket->fd == fd && !socket->armed && socket->events != 0) {
        mocra_driver_owner token = {.slot = event->owner.slot, .generation = socket->generation};
        mocra_driver_poll(client->driver, token, fd, socket->events);
        socket->armed = true;
    }
}

// A saturated loop gets its events seconds late. A query must not time out while its response is waiting.
static void catch_up(dns_client *client, uint64_t now) {
    if (now - client->caught_up_ns < CATCH_UP_NS) return;
    client->caught_up_ns = now;
    for (uint32_t i = 0; i < SOCKETS_MAX; i++) {
        const polled *socket = &client->sockets[i];
        struct pollfd entry = {.fd = socket->fd, .events = POLLIN};
        if (socket->fd >= 0 && poll(&entry, 1, 0) > 0)
            ares_process_fd(socket->owner->handle, entry.fd, ARES_SOCKET_BAD);
    }
}

void dns_client_process(dns_client *client, uint64_t now) {
    catch_up(client, now);
    for (uint32_t i = 0; i < CHANNELS_MAX; i++) {
        channel *each = &client->channels[i];
        if (each->waiting > 0) ares_process_fd(each->handle, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
        if (each->waiting == 0 && i >= MOCRA_DNS_SERVERS_MAX) close_channel(each);
    }
    uint32_t index;
    // An attempt that fails immediately returns to this list, but attempts_max bounds the loop.
    while ((index = pop(client, &client->returned)) != MOCRA_NONE) {
        query *item = &client->queries[index];
        if (timed_out_early(client, item, now) && repeat_attempt(client, item)) continue;
        if (item->server < client->servers.count)
            mocra_dns_servers_note(&client->servers, item->server, item->spoke, now);
        bool settled = item->error == MOCRA_OK || item->error == MOCRA_ERR_DNS_NAME;
        if (settled || item->abandoned || item->attempts >= client->attempts_max)
            push(client, &client->finished, index);
        else
            attempt(client, item, now);
    }
}

bool dns_client_take(dns_client *client, uint64_t now, dns_result *out) {
    uint32_t index = pop(client, &client->finished);
    if (index == MOCRA_NONE) return false;
    query *item = &client->queries[index];
    out->tag = item->tag;
    out->error = item->error;
    out->answer = item->answer;
    item->next = client->free_first;
    client->free_first = index;
    client->free_count++;
    bool answered = item->error == MOCRA_OK || item->error == MOCRA_ERR_DNS_NAME;
    dns_shared_ended(client->shared, client->free_count == DNS_QUERIES_MAX, item->sent_ns, item->timeouts,
                     answered, now);
    return true;
}

uint64_t dns_client_next(const dns_client *client, uint64_t now) {
    if (client->returned.first != MOCRA_NONE || client->finished.first != MOCRA_NONE) return now;
    uint64_t next = MOCRA_NEVER;
    for (uint32_t i = 0; i < CHANNELS_MAX; i++) {
        if (client->channels[i].waiting == 0) continue;
        struct timeval interval;
        struct timeval *due = ares_timeout(client->channels[i].handle, NULL, &interval);
        if (due == NULL) continue;
        uint64_t at = now + (uint64_t)due->tv_sec * 1000000000u + (uint64_t)due->tv_usec * 1000u;
        if (at < next) next = at;
    }
    return next;
}
