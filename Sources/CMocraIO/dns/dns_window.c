// The adaptive limit on DNS queries in flight; see mocra_dns_window.h.
#include "mocra_dns_window.h"

#include "../support/mocra_assert.h"

#define SECOND_NS 1000000000u
// A sample is open for at least this long, and has at least this many queries.
#define SAMPLE_NS SECOND_NS
#define SAMPLE_QUERIES_MIN 48u
#define SAMPLE_ANSWERS_MIN 8u
// The window grows below the first level of loss, and shrinks above the second.
#define LOSS_LOW 0.04
#define LOSS_HIGH 0.12
// Random loss cannot yield more answers on second attempts than on first ones. More indicate an outage.
#define LOSS_OF_INTERRUPTION 1.5
// Loss this high hardly falls with one reduction, so only the smallest window can show that it is steady.
#define LOSS_SATURATED 0.45
// A verdict of steady loss is tested again after this long, doubled each time that it stands.
#define STEADY_NS_MIN (20ull * SECOND_NS)
#define STEADY_NS_MAX (320ull * SECOND_NS)

void mocra_dns_window_init(mocra_dns_window *window, uint64_t timeout_ns) {
    *window = (mocra_dns_window){
        .size = MOCRA_DNS_WINDOW_START, .settle_ns = timeout_ns + timeout_ns / 4, .steady_ns = STEADY_NS_MIN};
}

static void resize(mocra_dns_window *window, double size) {
    if (size < MOCRA_DNS_WINDOW_MIN) size = MOCRA_DNS_WINDOW_MIN;
    window->size = size > MOCRA_DNS_WINDOW_MAX ? MOCRA_DNS_WINDOW_MAX : (uint32_t)size;
}

// Ends an experiment. Returns true if the smaller window did not help, and the earlier one is back.
static bool undo_useless_reduction(mocra_dns_window *window, double loss, double rate, uint64_t now) {
    uint32_t size_before = window->size_before;
    window->size_before = 0;
    if (size_before == 0) return false;
    if (window->loss_before > LOSS_SATURATED && window->size > MOCRA_DNS_WINDOW_MIN) return false;
    if (loss < 0.6 * window->loss_before || rate > 0.7 * window->rate_before) return false;
    window->size = size_before;
    window->steady_loss = loss > window->loss_before ? loss : window->loss_before;
    window->steady_until_ns = now + window->steady_ns;
    if (window->steady_ns < STEADY_NS_MAX) window->steady_ns *= 2;
    return true;
}

static void judge_sample(mocra_dns_window *window, uint64_t now) {
    if (window->answered_first < SAMPLE_ANSWERS_MIN) return;
    double loss = (double)window->answered_second / window->answered_first;
    if (loss > LOSS_OF_INTERRUPTION) return;
    double rate = (double)(window->answered_first + window->answered_second) /
                  (double)(window->closed_ns - window->opened_ns);
    if (undo_useless_reduction(window, loss, rate, now)) return;
    double steady = now < window->steady_until_ns ? window->steady_loss : 0;
    uint32_t used = window->peak < window->size ? window->peak : window->size;
    if (loss > steady + LOSS_HIGH && used > MOCRA_DNS_WINDOW_MIN) {
        window->size_before = window->size;
        window->loss_before = loss;
        window->rate_before = rate;
        resize(window, used * (loss < 0.75 ? (1 - loss) / 2 : 0.125));
    } else if (loss < steady + LOSS_LOW && used >= window->size / 4 * 3) {
        resize(window, window->size * 1.5);
    }
}

static void advance(mocra_dns_window *window, uint64_t now) {
    if (window->closed_ns == 0) {
        if (window->sent >= SAMPLE_QUERIES_MIN && now >= window->opened_ns + SAMPLE_NS)
            window->closed_ns = now;
        return;
    }
    if (now < window->closed_ns + window->settle_ns) return;
    judge_sample(window, now);
    window->closed_ns = 0;
    window->sent = window->peak = window->answered_first = window->answered_second = 0;
}

void mocra_dns_window_sent(mocra_dns_window *window, uint64_t now) {
    advance(window, now);
    window->in_flight++;
    if (window->closed_ns != 0) return;
    if (window->sent++ == 0) window->opened_ns = now;
    if (window->in_flight > window->peak) window->peak = window->in_flight;
}

void mocra_dns_window_ended(mocra_dns_window *window, uint64_t sent_ns, uint32_t timeouts, bool answered,
                            uint64_t now) {
    MOCRA_ASSERT(window->in_flight > 0);
    window->in_flight--;
    bool is_sampled = window->sent > 0 && sent_ns >= window->opened_ns &&
                      (window->closed_ns == 0 || sent_ns < window->closed_ns);
    if (is_sampled && answered && timeouts == 0) window->answered_first++;
    if (is_sampled && answered && timeouts == 1) window->answered_second++;
    advance(window, now);
}
