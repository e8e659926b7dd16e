// How many queries a resolver may have in flight. Pure: time is an argument.
//
// A resolver with a rate limit drops the excess without a response. The window measures that loss as the
// queries answered on their second attempt per query answered on its first, so silent zones and outages,
// which answer neither, do not count. High loss starts an experiment with a smaller window. If the loss
// stays and only the throughput falls, the rate was not the cause, and the window is restored.
#ifndef MOCRA_DNS_WINDOW_H
#define MOCRA_DNS_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

#define MOCRA_DNS_WINDOW_MIN 16u
#define MOCRA_DNS_WINDOW_START 1024u
#define MOCRA_DNS_WINDOW_MAX 8192u

typedef struct mocra_dns_window {
    uint32_t size;
    uint32_t in_flight;
    uint64_t settle_ns;  // how long after a query its second attempt has been answered
    // The sample: the queries that were first sent from `opened_ns` to `closed_ns`.
    uint64_t opened_ns;
    uint64_t closed_ns;  // 0 while the sample takes queries
    uint32_t sent;
    uint32_t peak;  // the most in flight meanwhile
    uint32_t answered_first;
    uint32_t answered_second;
    // The sample before the last reduction. `size_before` is 0 outside an experiment.
    uint32_t size_before;
    double loss_before;
    double rate_before;
    // Loss up to this level is known not to depend on the rate, until the time has passed.
    double steady_loss;
    uint64_t steady_until_ns;
    uint64_t steady_ns;
} mocra_dns_window;

// `timeout_ns` is the timeout of one attempt.
void mocra_dns_window_init(mocra_dns_window *window, uint64_t timeout_ns);
// A query was sent for the first time.
void mocra_dns_window_sent(mocra_dns_window *window, uint64_t now);
// A query that was first sent at `sent_ns` is over. `timeouts`: the attempts that got no response.
void mocra_dns_window_ended(mocra_dns_window *window, uint64_t sent_ns, uint32_t timeouts, bool answered,
                            uint64_t now);

#endif
