// Lets a module rest whose runs fail one after the other, and finds out when that is over.
// Pure: must not know a clock or an engine.
//
// Not MocraFastPath's CircuitBreakerMachine: that one looks at the share of calls that fail, while runs are
// few, and what tells is how soon they fail after one another.

import MocraEngine

/// The circuit breaker for one account's runs of the same modules.
///
/// So many failures within a window open it. Once its time is over, single runs try; the first that succeeds
/// closes it, one that fails opens it again.
struct RunBreakerMachine: Sendable, Equatable {
    enum State: String, Sendable, CaseIterable {
        case closed, open
        case halfOpen = "half_open"
    }

    struct Settings: Sendable, Equatable {
        var failuresMax = 5
        var windowMs: Int64 = 10_000
        var openMs: Int64 = 30_000
        var probesMax = 1
    }

    /// When runs failed, of those that still count. Units: milliseconds since 1970.
    private var failures: [Int64] = []
    private(set) var openUntil: Int64?
    /// Runs that try whether it may close, with their begins. Units: milliseconds since 1970.
    private(set) var probes: [String: Int64] = [:]

    func state(at now: WallClockInstant) -> State {
        guard let openUntil else { return .closed }
        return now.milliseconds < openUntil ? .open : .halfOpen
    }

    /// Nil: it is not open.
    func opensAt(after now: WallClockInstant) -> WallClockInstant? {
        state(at: now) == .open ? openUntil.map(WallClockInstant.init(milliseconds:)) : nil
    }

    func mayBegin(at now: WallClockInstant, _ settings: Settings) -> Bool {
        switch state(at: now) {
        case .closed: true
        case .open: false
        case .halfOpen:
            // One that has lived for so long is none of those that fail at once.
            probes.values.count { now.milliseconds - $0 < settings.windowMs } < settings.probesMax
        }
    }

    /// When it may let another run begin; nil: it does now.
    func letsPassAt(after now: WallClockInstant, _ settings: Settings) -> WallClockInstant? {
        if mayBegin(at: now, settings) { return nil }
        return opensAt(after: now)
            ?? probes.values.filter { now.milliseconds - $0 < settings.windowMs }.min()
            .map { WallClockInstant(milliseconds: $0 + settings.windowMs) }
    }

    mutating func began(_ run: String, at now: WallClockInstant) {
        if state(at: now) == .halfOpen { probes[run] = now.milliseconds }
    }

    /// `hasFailed`: nil when the run's end says nothing.
    mutating func ended(_ run: String, hasFailed: Bool?, at now: WallClockInstant, _ settings: Settings) {
        let hasTried = probes.removeValue(forKey: run) != nil
        guard let hasFailed else { return }
        if openUntil != nil {
            // What began before it opened says nothing about the time after.
            guard hasTried else { return }
            if hasFailed { openUntil = now.milliseconds + settings.openMs } else { self = Self() }
            return
        }
        guard hasFailed else {
            failures = []
            return
        }
        failures = failures.filter { now.milliseconds - $0 < settings.windowMs } + [now.milliseconds]
        guard failures.count >= settings.failuresMax else { return }
        (failures, openUntil) = ([], now.milliseconds + settings.openMs)
    }
}
