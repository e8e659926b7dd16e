// How many fetches a process may have in flight on one path to the web. Pure: time is an argument.
//
// The latency of unrelated sites says little about our own link, so the window reads four signals that do not
// depend on which sites are slow or dead:
//
//   transfers  The link queues or drops packets, and too many bodies share it for each to get a useful rate.
//   connects   SYNs are lost on the way to hosts that are alive, as behind a full NAT table.
//   delay      Even the fastest TCP handshake takes far longer than it used to. Distant sites look the
//              same, so the nearest address is retested, and compared with its own earlier round trip.
//              If that has grown, but never varies and nothing is lost, the whole route has got longer.
//   failures   Many fetches fail, and then succeed on a later attempt.
//
// The window grows while it is full and every signal is low, and shrinks when one is high. If half the load
// gives the same signal and only less throughput, the load was not the cause: the window is restored, and
// that level is tolerated for a while.
#ifndef MOCRA_WINDOW_MACHINE_H
#define MOCRA_WINDOW_MACHINE_H

#include <stdbool.h>
#include <stdint.h>

#define MOCRA_WINDOW_MIN 4u
#define MOCRA_WINDOW_START 64u
#define MOCRA_WINDOW_MAX (1u << 20)
// How often the window wants a sample while fetches are in flight.
#define MOCRA_WINDOW_STEP_NS 250000000u

typedef enum mocra_window_signal {
    MOCRA_SIGNAL_TRANSFERS = 0,
    MOCRA_SIGNAL_CONNECTS,
    MOCRA_SIGNAL_DELAY,
    MOCRA_SIGNAL_FAILURES,
    MOCRA_SIGNAL_COUNT,
} mocra_window_signal;

// What holds the fetches back.
typedef enum mocra_window_limit {
    MOCRA_LIMIT_NONE = 0,
    MOCRA_LIMIT_LINK,
    MOCRA_LIMIT_BANDWIDTH,  // the configured cap
    MOCRA_LIMIT_CONNECTIONS,
    MOCRA_LIMIT_MEMORY,  // only the driver knows this one
} mocra_window_limit;

// The counts cover the time since the previous sample, and all loops.
typedef struct mocra_window_sample {
    uint32_t in_flight;
    uint32_t transfers;  // fetches in the middle of a body
    bool is_full;        // a fetch had to wait for a place
    bool is_blocked;     // hosts that recently accepted connections accept none now
    uint64_t debt_ns;    // how far the received bytes are ahead of the bandwidth cap
    uint64_t bytes;
    uint32_t connects;       // established, of those that began after `cut_ns`
    uint32_t connects_late;  // of these, after a repeated SYN
    uint64_t handshake_ns;   // the shortest round trip among the others
    uint32_t inspected;      // transfers whose TCP state was read
    uint32_t lossy;          // of these, with new gaps in their data
    uint32_t stalls;         // transfers that timed out
    uint32_t responses;      // over new connections
    uint32_t recoveries;     // fetches that failed after `cut_ns`, and have succeeded since
    bool has_retest;
    uint64_t retest_ns;  // how much longer than before a handshake with the nearest address has taken
} mocra_window_sample;

// A ratio of two exponentially decaying counts.
typedef struct mocra_window_ratio {
    double part;
    double whole;
} mocra_window_ratio;

// A time during which one signal is high.
typedef struct mocra_window_episode {
    uint64_t began_ns;  // 0: there is none
    uint64_t high_ns;   // when the signal was last high
    // The values when the episode began.
    double size;
    double load;
    double strength;
    double rate;
} mocra_window_episode;

typedef struct mocra_window {
    double size;
    uint64_t cut_ns;       // the last reduction for lost SYNs, delay, failures or the cap
    uint64_t busy_ns;      // when the link was last full, or the cap reached
    uint64_t troubled_ns;  // when an overload could last have caused a timeout
    uint64_t scarce_ns;    // until when connections are scarce, so that idle ones are to be closed early

    uint64_t stepped_ns;
    uint64_t near_ns;  // when the load was last close to a limit; 0: never
    uint64_t limited_ns;
    mocra_window_limit limit;
    double ceiling;  // while connections are scarce, growth beyond this is slow
    double rate;     // bytes per second
    mocra_window_ratio connects;
    mocra_window_ratio losses;
    mocra_window_ratio failures;
    double stalls;
    // The shortest handshake of the current group, of this epoch and of the one before.
    uint64_t group_ns;
    uint64_t group_began_ns;
    uint32_t group_count;
    uint64_t base_ns[2];
    uint64_t epoch_began_ns;
    uint64_t excess_ns;  // the last group's shortest handshake minus the base
    uint64_t queue_ns;   // the part of it that distance does not explain
    // The last two retests. The largest excess since the latest, and the largest before it.
    uint64_t retests_ns[2];
    uint64_t peaks_ns[2];
    uint64_t retested_ns;
    uint64_t route_ns;         // the part of each retest that a longer route explains
    uint32_t steady_retests;   // in a row, that agreed with the one before
    uint64_t retest_asked_ns;  // equal to `stepped_ns`: the driver is to begin a retest
    uint64_t queue_measured_ns;
    uint64_t queue_at_cut_ns;
    // During a trial of more transfers: the rate before it, and its end time. Otherwise `trial_rate` is 0,
    // and `trial_ns` is the time from which the pause before the next trial is measured.
    double trial_rate;
    uint64_t trial_ns;
    uint64_t trial_pause_ns;
    double tolerance[MOCRA_SIGNAL_COUNT];  // multiplies the signal's threshold
    mocra_window_episode episodes[MOCRA_SIGNAL_COUNT];
} mocra_window;

void mocra_window_init(mocra_window *window, uint64_t now);
void mocra_window_step(mocra_window *window, const mocra_window_sample *sample, uint64_t now);
mocra_window_limit mocra_window_current_limit(const mocra_window *window, uint64_t now);

#endif
