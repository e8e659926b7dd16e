// Happy Eyeballs (RFC 8305 §5) as a pure state machine: it decides which address to try when. Times are in
// ns.
//
// Addresses are tried in the order given. The next attempt starts after a delay, or immediately after a
// failure. At most MOCRA_RACE_PLACES run at once. When all are in use, the oldest is replaced by an untried
// address once it has run for MOCRA_RACE_PATIENCE_NS.
#ifndef MOCRA_RACE_MACHINE_H
#define MOCRA_RACE_MACHINE_H

#include <stdbool.h>
#include <stdint.h>

#define MOCRA_RACE_PLACES 2u
#define MOCRA_RACE_DELAY_NS 250000000u      // Connection Attempt Delay, as RFC 8305 §8 recommends
#define MOCRA_RACE_PATIENCE_NS 1000000000u  // an attempt's minimum time before it is replaced

typedef struct mocra_race {
    uint64_t began[MOCRA_RACE_PLACES];  // MOCRA_NEVER while the place is free
    uint64_t last_began;                // 0 when the next attempt need not wait
    uint32_t count;                     // addresses
    uint32_t next;                      // the first that was not tried
} mocra_race;

typedef enum mocra_race_action {
    MOCRA_RACE_WAIT = 0,     // attempts are in flight; ask again at `when`, or after a failure
    MOCRA_RACE_ATTEMPT = 1,  // try `address` in `place`, then ask again
    MOCRA_RACE_OVER = 2,     // all attempts have failed
} mocra_race_action;

typedef struct mocra_race_decision {
    uint8_t action;
    uint8_t place;
    bool replaces;  // ATTEMPT: first abandon the attempt in `place`
    uint32_t address;
    uint64_t when;  // WAIT: MOCRA_NEVER when no address is left
} mocra_race_decision;

void mocra_race_begin(mocra_race *race, uint32_t count);
// What is to be done at `now`.
mocra_race_decision mocra_race_next(mocra_race *race, uint64_t now);
// The attempt in `place` failed, or never began.
void mocra_race_failed(mocra_race *race, uint32_t place);
// The number of attempts in flight.
uint32_t mocra_race_under_way(const mocra_race *race);

#endif
