// What the kernel knows about a TCP connection (tcp(7), TCP_INFO).
#ifndef MOCRA_TCP_FACTS_H
#define MOCRA_TCP_FACTS_H

#include <stdbool.h>
#include <stdint.h>

typedef struct tcp_facts {
    bool is_connecting;
    bool is_established;
    uint32_t retransmissions;  // in all, including those of the SYN
    uint32_t timeouts;         // retransmission timeouts in a row, without an acknowledgement since
    uint32_t out_of_order;     // packets that arrived behind a gap
    uint64_t round_trip_ns;
} tcp_facts;

// All zero if TCP_INFO cannot be read.
tcp_facts tcp_facts_read(int fd);

#endif
