// A C interface to cctz, which reads the system's time zone files.
#ifndef MOCRA_TIME_ZONE_H
#define MOCRA_TIME_ZONE_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

// A period with a constant offset from UTC.
typedef struct mocra_time_zone_period {
    int64_t start;   // seconds since 1970; INT64_MIN for the first period
    int64_t offset;  // seconds east of UTC
} mocra_time_zone_period;

// Writes the zone's first periods, at most `capacity`, and returns their number. Returns 0 if the file at the
// absolute `path` is not a zone. A process reads each path once.
size_t mocra_time_zone_periods(const char *path, mocra_time_zone_period *periods, size_t capacity);

#ifdef __cplusplus
}
#endif

#endif
