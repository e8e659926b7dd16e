// The load generator of mocra-bench raft. It drives etcd through its gRPC API, and mocra through the frames
// described in RaftMemberServer.swift, over one TCP connection.
//   cc -std=gnu17 -O2 raft_client.c -lnghttp2 -o raft_client
//   raft_client etcd|mocra write|read IN_FLIGHT SECONDS HOST PORT PORT PORT
//   raft_client etcd|mocra failover HOST PORT PORT PORT PID PID PID
// write and read load the leader. failover kills the leader's process and times the first successful write
// through a follower. The output is one JSON object. A failed request outside a failover is an error.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define MEMBERS 3
#define KEYS 256
#define KEY_BYTES 8
#define VALUE_BYTES 128
#define SLOTS 8192
#define PATIENCE_S 60.0
#define FAILOVER_INTERVAL_S 0.01
#define LATENCIES_MAX (1 << 22)

typedef enum operation { PUT = 'p', GET = 'g', STATUS = 's' } operation;

typedef struct request {
    operation kind;
    int key;
    double sent_s;
    bool is_ok;
    // The gRPC request message until it is sent, and then the response.
    uint8_t body[512];
    size_t body_bytes;
    size_t sent_bytes;
} request;

typedef struct client {
    bool is_etcd;
    int socket;
    nghttp2_session *session;
    uint8_t output[SLOTS * 256];
    size_t output_bytes;
    uint8_t input[1 << 16];
    size_t input_bytes;
    request requests[SLOTS];
    int finished[SLOTS];
    int finished_count;
} client;

typedef struct bytes {
    const uint8_t *at;
    size_t count;
} bytes;

static double now_s(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static _Noreturn void fail(const char *why) {
    fprintf(stderr, "raft_client: %s\n", why);
    exit(1);
}

static void queue_output(client *c, const void *data, size_t count) {
    if (count > sizeof c->output - c->output_bytes) fail("the output buffer is full");
    memcpy(c->output + c->output_bytes, data, count);
    c->output_bytes += count;
}

// Every byte of a key's value is the key's number.
static bool is_value_of(int key, bytes value) {
    return value.count == VALUE_BYTES && value.at[0] == key && value.at[VALUE_BYTES - 1] == key;
}

// etcd: protocol buffers in gRPC in HTTP/2.

static bytes take(bytes *from, size_t count) {
    if (count > from->count) fail("a response is truncated");
    bytes taken = {from->at, count};
    *from = (bytes){from->at + count, from->count - count};
    return taken;
}

static uint64_t take_varint(bytes *from) {
    uint64_t value = 0;
    for (int shift = 0; shift < 64; shift += 7) {
        uint8_t byte = *take(from, 1).at;
        value |= (uint64_t)(byte & 127) << shift;
        if (byte < 128) break;
    }
    return value;
}

// The bytes of a varint or length-delimited field, which are the only types here. Empty if it is absent.
static bytes field(bytes message, uint64_t number) {
    while (message.count > 0) {
        uint64_t tag = take_varint(&message);
        const uint8_t *start = message.at;
        uint64_t value = take_varint(&message);
        bytes content = (tag & 7) == 2 ? take(&message, value) : (bytes){start, (size_t)(message.at - start)};
        if (tag >> 3 == number) return content;
    }
    return (bytes){NULL, 0};
}

static bool is_expected_grpc_response(const request *r) {
    bytes message = {r->body, r->body_bytes};
    take(&message, 5);
    // RangeResponse.kvs.value.
    if (r->kind == GET) return is_value_of(r->key, field(field(message, 2), 5));
    if (r->kind == PUT) return true;
    // StatusResponse.leader is header.member_id.
    bytes leader = field(message, 4), member = field(field(message, 1), 2);
    return leader.count > 0 && leader.count == member.count && !memcmp(leader.at, member.at, leader.count);
}

static ssize_t read_body(nghttp2_session *session, int32_t stream, uint8_t *to, size_t room, uint32_t *flags,
                         nghttp2_data_source *source, void *user) {
    (void)session, (void)stream, (void)user;
    request *r = source->ptr;
    size_t count = r->body_bytes - r->sent_bytes < room ? r->body_bytes - r->sent_bytes : room;
    memcpy(to, r->body + r->sent_bytes, count);
    r->sent_bytes += count;
    if (r->sent_bytes == r->body_bytes) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
        r->body_bytes = 0;
    }
    return (ssize_t)count;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream, const uint8_t *data, size_t count,
                   void *user) {
    (void)flags, (void)user;
    request *r = nghttp2_session_get_stream_user_data(session, stream);
    if (count > sizeof r->body - r->body_bytes) fail("a response is too large");
    memcpy(r->body + r->body_bytes, data, count);
    r->body_bytes += count;
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_bytes, const uint8_t *value, size_t value_bytes, uint8_t flags, void *user) {
    (void)flags, (void)user;
    request *r = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (name_bytes == 11 && !memcmp(name, "grpc-status", 11)) r->is_ok = value_bytes == 1 && value[0] == '0';
    return 0;
}

static int on_close(nghttp2_session *session, int32_t stream, uint32_t error, void *user) {
    client *c = user;
    request *r = nghttp2_session_get_stream_user_data(session, stream);
    r->is_ok = r->is_ok && error == NGHTTP2_NO_ERROR && is_expected_grpc_response(r);
    c->finished[c->finished_count++] = (int)(r - c->requests);
    return 0;
}

static void start_http2(client *c) {
    nghttp2_session_callbacks *callbacks;
    if (nghttp2_session_callbacks_new(&callbacks) != 0) fail("out of memory");
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    if (nghttp2_session_client_new(&c->session, callbacks, c) != 0) fail("out of memory");
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_submit_settings(c->session, NGHTTP2_FLAG_NONE, NULL, 0);
    nghttp2_session_set_local_window_size(c->session, NGHTTP2_FLAG_NONE, 0, 1 << 30);
}

static nghttp2_nv header(const char *name, const char *value) {
    return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value), NGHTTP2_NV_FLAG_NONE};
}

// A Range request is linearizable unless it sets `serializable`.
static void submit_grpc(client *c, request *r, const char *key, const uint8_t *value) {
    _Static_assert(VALUE_BYTES == 128, "its varint is written out below");
    uint8_t *at = r->body + 5;
    if (r->kind != STATUS) {
        memcpy(at, (uint8_t[]){1 << 3 | 2, KEY_BYTES}, 2);
        memcpy(at + 2, key, KEY_BYTES);
        at += 2 + KEY_BYTES;
    }
    if (r->kind == PUT) {
        memcpy(at, (uint8_t[]){2 << 3 | 2, 0x80, 1}, 3);
        memcpy(at + 3, value, VALUE_BYTES);
        at += 3 + VALUE_BYTES;
    }
    r->body_bytes = (size_t)(at - r->body);
    r->sent_bytes = 0;
    memcpy(r->body, (uint8_t[]){0, 0, 0, 0, (uint8_t)(r->body_bytes - 5)}, 5);
    const char *path = r->kind == PUT ? "/etcdserverpb.KV/Put" : "/etcdserverpb.KV/Range";
    nghttp2_nv headers[] = {
        header(":method", "POST"),
        header(":scheme", "http"),
        header(":path", r->kind == STATUS ? "/etcdserverpb.Maintenance/Status" : path),
        header(":authority", "localhost"),
        header("content-type", "application/grpc"),
        header("te", "trailers"),
    };
    nghttp2_data_provider body = {.source.ptr = r, .read_callback = read_body};
    if (nghttp2_submit_request(c->session, NULL, headers, sizeof headers / sizeof *headers, &body, r) < 0)
        fail("nghttp2 refused a request");
}

// mocra.

static void parse_frames(client *c) {
    bytes rest = {c->input, c->input_bytes};
    while (rest.count >= 4 && rest.count >= 4u + rest.at[1]) {
        const uint8_t *head = take(&rest, 4).at;
        bytes value = take(&rest, head[1]);
        int slot = head[2] << 8 | head[3];
        if (slot >= SLOTS || c->finished_count == SLOTS) fail("a response matches no request");
        request *r = &c->requests[slot];
        r->is_ok = head[0] == 1 && (r->kind != GET || is_value_of(r->key, value));
        c->finished[c->finished_count++] = slot;
    }
    memmove(c->input, rest.at, rest.count);
    c->input_bytes = rest.count;
}

// Both systems.

static bool reconnect(client *c, const char *host, const char *port) {
    if (c->socket >= 0) close(c->socket);
    nghttp2_session_del(c->session);
    c->session = NULL;
    c->input_bytes = c->output_bytes = 0;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(port))};
    if (inet_pton(AF_INET, host, &address.sin_addr) != 1) fail("HOST must be an IPv4 address");
    c->socket = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(c->socket, (struct sockaddr *)&address, sizeof address) != 0) return false;
    setsockopt(c->socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if (c->is_etcd) start_http2(c);
    return true;
}

static void submit(client *c, int slot, operation kind, int number) {
    request *r = &c->requests[slot];
    r->kind = kind;
    r->key = number;
    r->sent_s = now_s();
    r->is_ok = false;
    char key[16];
    snprintf(key, sizeof key, "key%05d", number);
    uint8_t value[VALUE_BYTES];
    memset(value, number, sizeof value);
    if (c->is_etcd) {
        submit_grpc(c, r, key, value);
        return;
    }
    uint8_t value_bytes = kind == PUT ? VALUE_BYTES : 0;
    queue_output(c, (uint8_t[]){kind, KEY_BYTES + value_bytes, (uint8_t)(slot >> 8), (uint8_t)slot}, 4);
    queue_output(c, key, KEY_BYTES);
    queue_output(c, value, value_bytes);
}

// Sends what is queued and reads until a request finishes or the deadline passes. Fills `finished`.
static void exchange(client *c, double deadline_s) {
    for (c->finished_count = 0; c->finished_count == 0;) {
        const uint8_t *data;
        for (ssize_t count; c->is_etcd && (count = nghttp2_session_mem_send(c->session, &data)) > 0;)
            queue_output(c, data, (size_t)count);
        if (c->output_bytes > 0 &&
            send(c->socket, c->output, c->output_bytes, MSG_NOSIGNAL) != (ssize_t)c->output_bytes)
            fail("the server closed the connection");
        c->output_bytes = 0;
        double left_s = deadline_s - now_s();
        struct pollfd readable = {.fd = c->socket, .events = POLLIN};
        if (left_s <= 0 || poll(&readable, 1, (int)(left_s * 1e3) + 1) <= 0) return;
        ssize_t count = read(c->socket, c->input + c->input_bytes, sizeof c->input - c->input_bytes);
        if (count <= 0) fail("the server closed the connection");
        if (!c->is_etcd) {
            c->input_bytes += (size_t)count;
            parse_frames(c);
        } else if (nghttp2_session_mem_recv(c->session, c->input, (size_t)count) != count) {
            fail("the server sent invalid HTTP/2");
        }
    }
}

// Returns the leader's position in `ports`, and stays connected to it.
static int find_leader(client *c, const char *host, char **ports) {
    for (double deadline_s = now_s() + PATIENCE_S; now_s() < deadline_s; usleep(20000)) {
        for (int member = 0; member < MEMBERS; member++) {
            if (!reconnect(c, host, ports[member])) continue;
            submit(c, 0, STATUS, 0);
            exchange(c, deadline_s);
            if (c->requests[0].is_ok) return member;
        }
    }
    fail("the cluster elected no leader");
}

// Keeps `in_flight` requests open for `seconds`, and until at least `count_min` were sent. Returns the count.
static long run_load(client *c, operation kind, int in_flight, double seconds, long count_min,
                     float *latencies_s) {
    double end_s = now_s() + seconds;
    long sent = 0, done = 0;
    for (int slot = 0; slot < in_flight; slot++) submit(c, slot, kind, (int)(sent++ % KEYS));
    while (done < sent) {
        exchange(c, now_s() + PATIENCE_S);
        if (c->finished_count == 0) fail("a request got no response");
        double at_s = now_s();
        for (int i = 0; i < c->finished_count; i++) {
            const request *r = &c->requests[c->finished[i]];
            if (!r->is_ok) fail("a request failed or returned the wrong value");
            latencies_s[done++ % LATENCIES_MAX] = (float)(at_s - r->sent_s);
            if (at_s < end_s || sent < count_min) submit(c, c->finished[i], kind, (int)(sent++ % KEYS));
        }
    }
    return done;
}

static int compare_floats(const void *left, const void *right) {
    return (*(const float *)left > *(const float *)right) - (*(const float *)left < *(const float *)right);
}

static void measure_load(client *c, operation kind, int in_flight, double seconds) {
    static float latencies_s[LATENCIES_MAX];
    run_load(c, PUT, 64, 0, KEYS, latencies_s);
    run_load(c, kind, in_flight, seconds / 5, 0, latencies_s);
    double start_s = now_s();
    long count = run_load(c, kind, in_flight, seconds, 0, latencies_s);
    double elapsed_s = now_s() - start_s;
    size_t kept = count < LATENCIES_MAX ? (size_t)count : LATENCIES_MAX;
    qsort(latencies_s, kept, sizeof *latencies_s, compare_floats);
    printf("{\"per_second\":%.3f,\"p50_ms\":%.4f,\"p99_ms\":%.4f}\n", (double)count / elapsed_s,
           latencies_s[kept / 2] * 1e3, latencies_s[kept * 99 / 100] * 1e3);
}

// New writes start at a fixed interval, because one that went to the dead leader may hang for seconds.
static void measure_failover(client *c, pid_t leader) {
    submit(c, 0, PUT, 0);
    exchange(c, now_s() + PATIENCE_S);
    if (!c->requests[0].is_ok) fail("a write through a follower failed");
    if (leader <= 1 || kill(leader, SIGKILL) != 0) fail("the leader could not be killed");
    double killed_s = now_s();
    for (int slot = 0; slot < SLOTS;) {
        double next_s = killed_s + (slot + 1) * FAILOVER_INTERVAL_S;
        exchange(c, next_s);
        for (int i = 0; i < c->finished_count; i++) {
            if (!c->requests[c->finished[i]].is_ok) continue;
            printf("{\"failover_ms\":%.1f}\n", (now_s() - killed_s) * 1e3);
            return;
        }
        if (now_s() >= next_s) submit(c, slot++, PUT, 0);
    }
    fail("writes did not resume after the leader was killed");
}

int main(int count, char **words) {
    static client c;
    bool is_failover = count == 10 && !strcmp(words[2], "failover");
    if (!is_failover && (count != 9 || atoi(words[3]) < 1 || atoi(words[3]) > SLOTS))
        fail("wrong arguments: see the top of raft_client.c");
    c.is_etcd = !strcmp(words[1], "etcd");
    c.socket = -1;
    if (is_failover) {
        int leader = find_leader(&c, words[3], words + 4);
        if (!reconnect(&c, words[3], words[4 + (leader + 1) % MEMBERS])) fail("a follower is down");
        measure_failover(&c, atoi(words[7 + leader]));
    } else {
        find_leader(&c, words[5], words + 6);
        measure_load(&c, strcmp(words[2], "read") ? PUT : GET, atoi(words[3]), atof(words[4]));
    }
    return 0;
}
