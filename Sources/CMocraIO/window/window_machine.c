// The rules of the fetch window; see mocra_window_machine.h.
#include "mocra_window_machine.h"

#include <math.h>

#define SECOND_NS 1000000000ull

// A body that gets fewer bytes per second than this has a congestion window of a few packets, where TCP
// recovers from loss only by timeouts. A few transfers are always allowed, or the link would often be idle.
#define TRANSFER_RATE 48000.0
#define TRANSFERS_MIN 8.0
// Transfers beyond this multiple of their target are too many.
#define TRANSFERS_SLACK 1.5
// A queueing delay or a share of lossy transfers this high means that the link is full.
#define QUEUE_NS 25000000u
#define LOSSY_SHARE 0.15

// The threshold of each signal, and the most by which it can be raised.
static const double thresholds[MOCRA_SIGNAL_COUNT] = {1, 0.25, 0.4, 0.1};
static const double tolerances_max[MOCRA_SIGNAL_COUNT] = {12, 2, 4, 8};
// A NAT keeps a closed connection for several seconds, and a retry comes late, so these signals lag.
static const uint64_t lags_ns[MOCRA_SIGNAL_COUNT] = {2 * SECOND_NS, 12 * SECOND_NS, 2 * SECOND_NS,
                                                     12 * SECOND_NS};
// The window stops growing at this share of a threshold.
#define LEVEL_HOLD 0.67
#define TOLERANCE_FADES_S 400.0

#define DEBT_NS 400000000u
#define CUT 0.7
#define GROWTH_MAX 0.25  // per step
// A crawl begins with lookups and robots.txt, which say little about the link. So the window grows slowly if
// the rate so far could not bring that many ordinary pages in a few seconds.
#define GROWTH_UNPROVEN 0.08
#define PAGE_BYTES 32000.0
#define BACKLOG_S 4.0
#define SCARCE_NS (600 * SECOND_NS)
#define TRIAL_NS (6 * SECOND_NS)
#define TRIAL_PAUSE_NS_MAX (200 * SECOND_NS)
#define EPOCH_NS (300 * SECOND_NS)
#define RETEST_NS (3 * SECOND_NS)

typedef struct reading {
    double target;  // transfers
    bool is_link_full;
    bool is_crowded;                       // the transfers are far too many, whatever has been tolerated
    double strengths[MOCRA_SIGNAL_COUNT];  // in the units of `thresholds`
    double levels[MOCRA_SIGNAL_COUNT];     // above 1: too high
} reading;

static double seconds(uint64_t ns) {
    return (double)ns / 1e9;
}

void mocra_window_init(mocra_window *window, uint64_t now) {
    *window = (mocra_window){.size = MOCRA_WINDOW_START, .stepped_ns = now, .epoch_began_ns = now};
    window->trial_pause_ns = 2 * TRIAL_NS;
    window->group_ns = window->base_ns[0] = window->base_ns[1] = UINT64_MAX;
    for (int signal = 0; signal < MOCRA_SIGNAL_COUNT; signal++) window->tolerance[signal] = 1;
}

// Measurement

static void add(mocra_window_ratio *ratio, uint32_t part, uint32_t whole, double kept) {
    ratio->part = ratio->part * kept + part;
    ratio->whole = ratio->whole * kept + whole;
}

static double share_of(const mocra_window_ratio *ratio) {
    return ratio->whole > 0 ? ratio->part / ratio->whole : 0;
}

// The part relative to what `threshold` allows, less two standard deviations to discount random noise.
static double level_of(const mocra_window_ratio *ratio, double threshold) {
    double allowed = threshold * ratio->whole;
    return ratio->part < 2.5 ? 0 : (ratio->part - 2 * sqrt(allowed * (1 - threshold))) / allowed;
}

// A standing queue delays even the fastest of several handshakes.
static void measure_excess(mocra_window *window, const mocra_window_sample *sample, uint64_t now) {
    if (now >= window->queue_measured_ns + 3 * SECOND_NS) window->excess_ns = 0;
    uint32_t count = sample->connects - sample->connects_late;
    if (count == 0) return;
    if (now >= window->epoch_began_ns + EPOCH_NS) {
        window->base_ns[1] = window->base_ns[0];
        window->base_ns[0] = UINT64_MAX;
        window->epoch_began_ns = now;
    }
    if (sample->handshake_ns < window->base_ns[0]) window->base_ns[0] = sample->handshake_ns;
    if (window->group_count == 0) window->group_began_ns = window->stepped_ns;
    if (sample->handshake_ns < window->group_ns) window->group_ns = sample->handshake_ns;
    window->group_count += count;
    if (window->group_count < 4 || now < window->group_began_ns + SECOND_NS / 2) return;
    uint64_t base = window->base_ns[0] < window->base_ns[1] ? window->base_ns[0] : window->base_ns[1];
    window->excess_ns = window->group_ns > base ? window->group_ns - base : 0;
    window->queue_measured_ns = now;
    window->group_count = 0;
    window->group_ns = UINT64_MAX;
}

static uint64_t larger(uint64_t left, uint64_t right) {
    return left > right ? left : right;
}

// A queue varies with the load, or else is full and drops packets. A delay that does neither is a longer
// route, and becomes part of the base. A faster handshake undoes that.
static uint64_t without_route(mocra_window *window, uint64_t retest_ns, uint64_t now) {
    if (retest_ns < window->route_ns) window->route_ns = retest_ns;
    uint64_t delay = retest_ns - window->route_ns;
    uint64_t last = window->retests_ns[0];
    bool is_steady = delay >= QUEUE_NS && (delay > last ? delay - last : last - delay) <= delay / 32 &&
                     now >= window->retested_ns + RETEST_NS / 2 && window->losses.part < 0.5 &&
                     window->connects.part < 0.5 && window->stalls < 0.5;
    window->steady_retests = is_steady ? window->steady_retests + 1 : 0;
    if (window->steady_retests < 2) return delay;
    window->route_ns = retest_ns;
    uint64_t base = window->base_ns[0] < window->base_ns[1] ? window->base_ns[0] : window->base_ns[1];
    if (base != UINT64_MAX) window->base_ns[0] = window->base_ns[1] = base + delay;
    window->excess_ns = window->retests_ns[0] = window->near_ns = 0;
    window->steady_retests = 0;
    return 0;
}

// The queue is at most what the retests have met, plus whatever the excess has grown by since.
static void measure_queue(mocra_window *window, const mocra_window_sample *sample, uint64_t now) {
    measure_excess(window, sample, now);
    uint64_t retest_ns = sample->has_retest ? without_route(window, sample->retest_ns, now) : 0;
    uint64_t excess = window->queue_ns = window->excess_ns;
    window->peaks_ns[0] = larger(window->peaks_ns[0], excess);
    if (sample->has_retest) {
        // The queue that has slowed the start was only distance.
        if (window->retested_ns == 0 && retest_ns < QUEUE_NS / 4 && window->losses.part < 1.5)
            window->near_ns = 0;
        window->retests_ns[1] = window->retests_ns[0];
        window->retests_ns[0] = retest_ns;
        window->peaks_ns[1] = window->peaks_ns[0];
        window->peaks_ns[0] = 0;
        window->retested_ns = now;
    }
    if (now < window->retested_ns + 3 * RETEST_NS) {
        uint64_t growth = excess > window->peaks_ns[1] ? excess - window->peaks_ns[1] : 0;
        uint64_t bound = larger(window->retests_ns[0], window->retests_ns[1]) + growth;
        if (bound < excess) window->queue_ns = bound;
    }
    bool matters = excess >= QUEUE_NS && (sample->is_full || sample->transfers >= TRANSFERS_MIN / 2);
    bool is_confirmed = window->retests_ns[0] >= QUEUE_NS && window->retests_ns[1] >= QUEUE_NS;
    uint64_t pause_ns = is_confirmed && window->steady_retests == 0 ? 10 * RETEST_NS : RETEST_NS;
    if (matters && (window->retest_asked_ns == 0 || now >= window->retest_asked_ns + pause_ns))
        window->retest_asked_ns = now;
}

// Whether transfers time out more often than a few bad sites explain.
static bool is_failing(const mocra_window *window) {
    return window->stalls >= 2.5 && window->stalls >= 0.05 * window->failures.whole;
}

static void measure(mocra_window *window, const mocra_window_sample *sample, uint64_t now) {
    double elapsed = seconds(now - window->stepped_ns);
    double kept = exp(-elapsed / 0.75);
    window->rate = window->rate * kept + (double)sample->bytes / elapsed * (1 - kept);
    add(&window->connects, sample->connects_late, sample->connects, exp(-elapsed / 2));
    add(&window->losses, sample->lossy, sample->inspected, exp(-elapsed / 2));
    add(&window->failures, sample->recoveries, sample->responses, exp(-elapsed / 5));
    window->stalls = window->stalls * exp(-elapsed / 5) + sample->stalls;
    measure_queue(window, sample, now);
    for (int signal = 0; signal < MOCRA_SIGNAL_COUNT; signal++)
        window->tolerance[signal] = fmax(1, window->tolerance[signal] * exp(-elapsed / TOLERANCE_FADES_S));
    double *transfers = &window->tolerance[MOCRA_SIGNAL_TRANSFERS];
    if (is_failing(window)) *transfers = fmax(1, *transfers * exp(-elapsed / 2));
    window->stepped_ns = now;
}

static reading read_signals(const mocra_window *window, const mocra_window_sample *sample) {
    reading read = {0};
    double fitting = window->rate / TRANSFER_RATE;
    read.target = fmax(TRANSFERS_MIN, fitting) * window->tolerance[MOCRA_SIGNAL_TRANSFERS];
    bool is_lossy = window->losses.part >= 1.5 && share_of(&window->losses) >= LOSSY_SHARE;
    // Behind a local proxy, timeouts are the only sign of a full link.
    bool is_stalling = window->stalls >= 2.5 && window->stalls >= 0.05 * sample->transfers;
    read.is_link_full = window->queue_ns >= QUEUE_NS || is_lossy || is_stalling || sample->debt_ns > 0;
    read.is_crowded = (window->queue_ns >= QUEUE_NS || is_failing(window)) &&
                      sample->transfers > 1.5 * TRANSFERS_SLACK * fmax(TRANSFERS_MIN, fitting);
    read.strengths[MOCRA_SIGNAL_TRANSFERS] = sample->transfers / fmax(fitting, 0.01) / TRANSFERS_SLACK;
    read.strengths[MOCRA_SIGNAL_CONNECTS] = sample->is_blocked ? 1 : share_of(&window->connects);
    read.strengths[MOCRA_SIGNAL_DELAY] = seconds(window->queue_ns);
    read.strengths[MOCRA_SIGNAL_FAILURES] = share_of(&window->failures);
    double limits[MOCRA_SIGNAL_COUNT];
    for (int signal = 0; signal < MOCRA_SIGNAL_COUNT; signal++)
        limits[signal] = thresholds[signal] * window->tolerance[signal];
    if (read.is_link_full)
        read.levels[MOCRA_SIGNAL_TRANSFERS] = sample->transfers / read.target / TRANSFERS_SLACK;
    read.levels[MOCRA_SIGNAL_CONNECTS] =
        sample->is_blocked ? 10 : level_of(&window->connects, limits[MOCRA_SIGNAL_CONNECTS]);
    read.levels[MOCRA_SIGNAL_DELAY] = seconds(window->queue_ns) / limits[MOCRA_SIGNAL_DELAY];
    read.levels[MOCRA_SIGNAL_FAILURES] = level_of(&window->failures, limits[MOCRA_SIGNAL_FAILURES]);
    return read;
}

// Reductions

static void note_limit(mocra_window *window, mocra_window_limit limit, uint64_t now) {
    window->limit = limit;
    window->limited_ns = now;
}

// Reduces the window and resets the ratios, so that they measure only the effect of this reduction.
static void cut_to(mocra_window *window, double size, uint64_t now) {
    window->size = fmin(window->size, size);
    window->cut_ns = now;
    window->connects = window->failures = (mocra_window_ratio){0};
}

// Whether half the load has given the same signal, and only less throughput.
static bool was_useless(const mocra_window *window, int signal, double load, double strength, uint64_t now) {
    const mocra_window_episode *episode = &window->episodes[signal];
    bool is_halved =
        load <= 0.55 * episode->load || (signal != MOCRA_SIGNAL_TRANSFERS && load <= MOCRA_WINDOW_MIN);
    // Behind a standing queue, the rate has fallen for another reason: the link is still full.
    if (signal == MOCRA_SIGNAL_TRANSFERS && window->queue_ns >= QUEUE_NS) return false;
    bool is_tolerable = strength < thresholds[signal] * tolerances_max[signal];
    return now >= episode->began_ns + lags_ns[signal] && is_halved && is_tolerable &&
           strength >= 0.7 * episode->strength && window->rate <= 0.7 * episode->rate;
}

static bool undo_if_useless(mocra_window *window, int signal, double load, double strength, uint64_t now) {
    mocra_window_episode *episode = &window->episodes[signal];
    if (episode->began_ns == 0 || !was_useless(window, signal, load, strength, now)) return false;
    window->tolerance[signal] = fmin(tolerances_max[signal], 2.5 * strength / thresholds[signal]);
    window->size = fmax(window->size, fmin(episode->size, 4 * window->size));
    window->near_ns = window->scarce_ns = episode->began_ns = 0;
    return true;
}

// Lost SYNs or failures on a link without a queue show a limit on the number of connections.
static void note_scarcity(mocra_window *window, double load, bool is_onset, uint64_t now) {
    if (is_onset || now >= window->scarce_ns) window->ceiling = fmax(MOCRA_WINDOW_MIN, 0.6 * load);
    window->scarce_ns = now + SCARCE_NS;
    note_limit(window, MOCRA_LIMIT_CONNECTIONS, now);
}

static void relieve(mocra_window *window, int signal, const reading *read, const mocra_window_sample *sample,
                    uint64_t now) {
    mocra_window_episode *episode = &window->episodes[signal];
    bool counts_transfers = signal == MOCRA_SIGNAL_TRANSFERS;
    double used = fmin(window->size, sample->in_flight);
    double load = counts_transfers ? sample->transfers : used;
    double strength = read->strengths[signal];
    bool is_new = episode->began_ns == 0 || now >= episode->high_ns + lags_ns[signal] + SECOND_NS;
    bool has_returned = now >= episode->high_ns + 2 * SECOND_NS;
    // If the signal has become much worse, the conditions have changed.
    if (is_new || strength > 2 * episode->strength || load > episode->load)
        *episode = (mocra_window_episode){
            .began_ns = now, .size = window->size, .load = load, .strength = strength, .rate = window->rate};
    episode->high_ns = now;
    if (undo_if_useless(window, signal, load, strength, now)) return;
    if (counts_transfers) {
        // The other fetches wait for a server, and take nothing from the link yet.
        window->size = fmin(window->size, (double)sample->in_flight - sample->transfers + read->target);
        return;
    }
    bool is_congestion =
        signal == MOCRA_SIGNAL_DELAY || (!sample->is_blocked && window->queue_ns >= QUEUE_NS);
    if (is_congestion)
        note_limit(window, MOCRA_LIMIT_LINK, now);
    else
        note_scarcity(window, used, has_returned, now);
    if (now < window->cut_ns + SECOND_NS) return;
    // The queue shows a reduction only once the fetches beyond it have ended, and then takes time to drain.
    bool is_draining =
        sample->in_flight > window->size + 1 || window->queue_ns < window->queue_at_cut_ns / 10 * 9;
    if (signal == MOCRA_SIGNAL_DELAY && !is_new && is_draining) return;
    window->queue_at_cut_ns = window->queue_ns;
    cut_to(window, CUT * (has_returned ? used : window->size), now);
}

static void keep_to_cap(mocra_window *window, const mocra_window_sample *sample, uint64_t now) {
    if (sample->debt_ns == 0) return;
    note_limit(window, MOCRA_LIMIT_BANDWIDTH, now);
    if (sample->debt_ns > DEBT_NS && now >= window->cut_ns + SECOND_NS)
        cut_to(window, fmax(0.7 * window->size, 0.85 * fmin(window->size, sample->in_flight)), now);
}

// Growth

// A few slow sites on a lossy path look like a very slow link, and their number cannot be halved. So twice as
// many are tried now and then, and are kept if they bring more bytes.
static void try_more_transfers(mocra_window *window, uint64_t now) {
    double *tolerance = &window->tolerance[MOCRA_SIGNAL_TRANSFERS];
    if (window->trial_rate > 0) {
        if (now < window->trial_ns) return;
        bool has_helped = window->rate > 1.4 * window->trial_rate;
        if (!has_helped) *tolerance = fmax(1, *tolerance / 2);
        window->trial_pause_ns = has_helped ? TRIAL_NS / 2 : 4 * window->trial_pause_ns;
        if (window->trial_pause_ns > TRIAL_PAUSE_NS_MAX) window->trial_pause_ns = TRIAL_PAUSE_NS_MAX;
        window->trial_rate = 0;
        window->trial_ns = now;
        return;
    }
    bool is_held = now < window->near_ns + 3 * SECOND_NS &&
                   window->rate < 2 * TRANSFERS_MIN * TRANSFER_RATE && window->limit == MOCRA_LIMIT_LINK;
    if (!is_held) window->trial_ns = now;
    if (now < window->trial_ns + window->trial_pause_ns ||
        2 * *tolerance > tolerances_max[MOCRA_SIGNAL_TRANSFERS])
        return;
    *tolerance *= 2;
    window->trial_rate = window->rate;
    window->trial_ns = now + TRIAL_NS;
}

// Grows the window slowly just after the load was near a limit, and faster as that time recedes.
static void grow(mocra_window *window, const reading *read, const mocra_window_sample *sample, uint64_t now) {
    double quiet = seconds(now - window->near_ns);
    if (now < window->scarce_ns && window->size >= window->ceiling) {
        window->size *= 1 + fmin(GROWTH_MAX, 0.003 * (1 + quiet * quiet / 400));
        return;
    }
    double growth = window->near_ns == 0 ? GROWTH_MAX : fmin(GROWTH_MAX, 0.01 * (1 + quiet * quiet / 2));
    double missing = read->is_link_full && sample->debt_ns == 0 ? read->target - sample->transfers : 0;
    bool is_unproven = window->size * PAGE_BYTES > BACKLOG_S * window->rate;
    if (is_unproven) growth = fmin(growth, read->is_link_full ? GROWTH_UNPROVEN / 4 : GROWTH_UNPROVEN);
    window->size += fmax(fmax(growth * window->size, 0.25), fmin(0.1 * missing, GROWTH_MAX * window->size));
}

void mocra_window_step(mocra_window *window, const mocra_window_sample *sample, uint64_t now) {
    if (now <= window->stepped_ns) return;
    measure(window, sample, now);
    reading read = read_signals(window, sample);
    if (read.is_link_full) window->busy_ns = now;
    if (read.levels[MOCRA_SIGNAL_TRANSFERS] >= LEVEL_HOLD / 2) note_limit(window, MOCRA_LIMIT_LINK, now);
    double level = 0;
    for (int signal = 0; signal < MOCRA_SIGNAL_COUNT; signal++) level = fmax(level, read.levels[signal]);
    if (level >= LEVEL_HOLD || read.levels[MOCRA_SIGNAL_TRANSFERS] >= LEVEL_HOLD / 2 || sample->debt_ns > 0)
        window->near_ns = now;
    for (int signal = 0; signal < MOCRA_SIGNAL_COUNT; signal++)
        if (read.levels[signal] > 1) relieve(window, signal, &read, sample, now);
    // A small window has too few failures for a signal, although their share may be as high as before.
    if (read.levels[MOCRA_SIGNAL_FAILURES] >= LEVEL_HOLD)
        undo_if_useless(window, MOCRA_SIGNAL_FAILURES, fmin(window->size, sample->in_flight),
                        read.strengths[MOCRA_SIGNAL_FAILURES], now);
    // Connection attempts from before a reduction go on competing until they time out.
    uint64_t lost_ns = window->episodes[MOCRA_SIGNAL_CONNECTS].high_ns;
    if (read.is_crowded || read.levels[MOCRA_SIGNAL_TRANSFERS] > 1.5 || read.levels[MOCRA_SIGNAL_DELAY] > 2 ||
        (lost_ns != 0 && now < lost_ns + 3 * SECOND_NS))
        window->troubled_ns = now;
    keep_to_cap(window, sample, now);
    try_more_transfers(window, now);
    if (sample->is_full && level < LEVEL_HOLD && sample->debt_ns < DEBT_NS / 2)
        grow(window, &read, sample, now);
    if (sample->is_full && now < window->scarce_ns && now >= window->limited_ns + SECOND_NS)
        note_limit(window, MOCRA_LIMIT_CONNECTIONS, now);
    window->size = fmin(fmax(window->size, MOCRA_WINDOW_MIN), MOCRA_WINDOW_MAX);
}

mocra_window_limit mocra_window_current_limit(const mocra_window *window, uint64_t now) {
    return now < window->limited_ns + 3 * SECOND_NS ? window->limit : MOCRA_LIMIT_NONE;
}
