// A file of its own, because glibc's tcp_info lacks the newer fields and clashes with the kernel's.
#include "tcp_facts.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

// The kernel's headers do not export its states.
enum { STATE_ESTABLISHED = 1, STATE_SYN_SENT = 2, STATE_CLOSE_WAIT = 8 };

tcp_facts tcp_facts_read(int fd) {
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return (tcp_facts){0};
    return (tcp_facts){
        .is_connecting = info.tcpi_state == STATE_SYN_SENT,
        .is_established = info.tcpi_state == STATE_ESTABLISHED || info.tcpi_state == STATE_CLOSE_WAIT,
        .retransmissions = info.tcpi_total_retrans,
        .timeouts = info.tcpi_retransmits,
        .out_of_order = info.tcpi_rcv_ooopack,
        .round_trip_ns = info.tcpi_rtt * 1000ull,
    };
}
