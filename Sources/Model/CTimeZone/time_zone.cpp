// Lists a zone's transitions with cctz; see mocra_time_zone.h.
#include <cctz/time_zone.h>

#include "mocra_time_zone.h"

size_t mocra_time_zone_periods(const char *path, mocra_time_zone_period *periods, size_t capacity) {
    cctz::time_zone zone;
    if (!cctz::load_time_zone(path, &zone)) return 0;
    auto start = cctz::time_point<cctz::seconds>::min();
    cctz::time_zone::civil_transition next;
    size_t count = 0;
    while (count < capacity) {
        periods[count++] = {start.time_since_epoch().count(), zone.lookup(start).offset};
        if (!zone.next_transition(start, &next)) break;
        auto end = zone.lookup(next.to).trans;
        // A damaged file may list its transitions in any order.
        if (end <= start) return 0;
        start = end;
    }
    return count;
}
