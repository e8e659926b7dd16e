// Socket options and connect errors; see pool.h.
#include <errno.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <stdatomic.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "../window/tcp_facts.h"
#include "pool.h"

#define KEEPALIVE_PROBES 4
// Above this bandwidth cap, the kernel's own buffer size is small enough.
#define FITTED_RATE_MAX 25000000u
// Up to this cap, an unscaled window covers a round trip of 400 ms.
#define UNSCALED_RATE_MAX 160000u
#define UNSCALED_WINDOW_BYTES 65535u
#define BUFFER_BYTES_MIN 8192u
// With the default net.core.rmem_max, only a buffer that the kernel sizes can have more in flight.
#define FLIGHT_BYTES_MAX 150000u

// Ports belong to the whole process, like descriptors.
static atomic_bool ports_ran_out;

// Binds the socket to the configured local address, if there is one.
static int bind_socket(const mocra_loop *loop, int fd, const mocra_address *address) {
    const mocra_address *from = &loop->bind_address;
    if (from->length == 0 || address->any.sa_family == AF_UNIX) return MOCRA_OK;
    if (from->any.sa_family != address->any.sa_family) return MOCRA_ERR_CONNECT_UNREACHABLE;
    int on = 1;
    // Defer choosing the port until connect, so that different destinations can share it.
    (void)setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof(on));
    return bind(fd, &from->any, from->length) == 0 ? MOCRA_OK : MOCRA_ERR_CONNECT_FAILED;
}

// The kernel receives up to a socket's buffer however slowly we read, so a cap needs a small buffer: what is
// in flight, and 100 ms more.
static void limit_buffer(int fd, uint64_t bytes_per_s, uint64_t flight_bytes) {
    // The buffer must hold the window that the SYN has offered.
    uint64_t least = bytes_per_s > UNSCALED_RATE_MAX ? UNSCALED_WINDOW_BYTES : BUFFER_BYTES_MIN;
    uint64_t wanted = flight_bytes + bytes_per_s / 10;
    int bytes = (int)(wanted > least ? wanted : least);
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof(bytes));
    // The window's limit does not follow the buffer of a connected socket.
    (void)setsockopt(fd, IPPROTO_TCP, TCP_WINDOW_CLAMP, &bytes, sizeof(bytes));
}

void socket_fit_buffer(int fd, uint64_t bytes_per_s) {
    if (bytes_per_s == 0 || bytes_per_s > FITTED_RATE_MAX) return;
    uint64_t flight_bytes = bytes_per_s * (tcp_facts_read(fd).round_trip_ns / 1000000) / 1000;
    if (flight_bytes <= FLIGHT_BYTES_MAX || bytes_per_s <= UNSCALED_RATE_MAX)
        limit_buffer(fd, bytes_per_s, flight_bytes);
}

static void keep_alive(int fd, int seconds) {
    if (seconds == 0) return;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof(seconds));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof(seconds));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &(int){KEEPALIVE_PROBES}, sizeof(int));
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
}

int connection_open_socket(const mocra_loop *loop, const mocra_address *address, int *out) {
    int fd = socket(address->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS) return MOCRA_ERR_DESCRIPTORS;
        return errno == ENOMEM ? MOCRA_ERR_MEMORY : MOCRA_ERR_CONNECT_FAILED;
    }
    if (descriptors_are_few(fd)) {
        close(fd);
        return MOCRA_ERR_DESCRIPTORS;
    }
    int on = 1;
    // On failure Nagle's algorithm stays on, which is only slower.
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    // A small buffer at the handshake rules out window scaling, so higher caps wait for socket_fit_buffer.
    uint64_t cap = loop->options.window_bytes_per_s;
    if (cap > 0 && cap <= UNSCALED_RATE_MAX) limit_buffer(fd, cap, 0);
    keep_alive(fd, (int)loop->options.tcp_keepalive_s);
    int result = bind_socket(loop, fd, address);
    if (result != MOCRA_OK) {
        close(fd);
        return result;
    }
    *out = fd;
    return MOCRA_OK;
}

// EADDRNOTAVAIL also means that this machine has no source address for the peer, as when IPv6 is disabled.
// Connecting a UDP socket tests that, and sends nothing.
static bool has_source_address(const mocra_address *address) {
    int fd = socket(address->any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return false;
    bool has_source = connect(fd, &address->any, address->length) == 0;
    close(fd);
    return has_source;
}

int socket_connect_error(const mocra_address *address, int error) {
    // TCP would send its SYN again, but a Unix socket refuses at once when its backlog is full.
    if (error == -EAGAIN && address->any.sa_family == AF_UNIX) return MOCRA_ERR_SOCKET_BUSY;
    switch (-error) {
    case ECONNREFUSED:
    case ENOENT:  // of a Unix socket
        return MOCRA_ERR_CONNECT_REFUSED;
    case EHOSTUNREACH:
    case ENETUNREACH:
    case EHOSTDOWN:
    case ENETDOWN:
    case EACCES:
    case EPERM:
        return MOCRA_ERR_CONNECT_UNREACHABLE;
    case EADDRNOTAVAIL:
        if (!has_source_address(address)) return MOCRA_ERR_CONNECT_FAILED;
        ports_ran_out = true;
        return MOCRA_ERR_PORTS;
    case ETIMEDOUT:
        return MOCRA_ERR_CONNECT_TIMEOUT;
    default:
        return MOCRA_ERR_CONNECT_FAILED;
    }
}

bool socket_has_unacknowledged(int fd) {
    int bytes = 0;
    return ioctl(fd, SIOCOUTQ, &bytes) == 0 && bytes > 0;
}

// An orderly close holds the port for another minute, in TIME_WAIT. A reset does not.
void socket_spare_port(int fd) {
    if (!ports_ran_out || socket_has_unacknowledged(fd)) return;
    struct linger reset = {.l_onoff = 1};
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
}
