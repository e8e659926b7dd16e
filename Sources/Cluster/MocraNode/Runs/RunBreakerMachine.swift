import MocraEngine

/// The circuit breaker for one account's runs of the same modules.
///
/// `failuresMax` consecutive failures within a window open it. After `openMs`, probe runs may start. The
/// first that succeeds closes it, and one that fails opens it again.
///
/// MocraFastPath's `CircuitBreakerMachine` uses a failure ratio, for which runs are too few.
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

    /// The times of recent consecutive failures. Units: milliseconds since 1970.
    private var failures: [Int64] = []
    private(set) var openUntil: Int64?
    /// The probe runs, with their start times. Units: milliseconds since 1970.
    private(set) var probes: [String: Int64] = [:]

    func state(at now: WallClockInstant) -> State {
        guard let openUntil else { return .closed }
        return now.milliseconds < openUntil ? .open : .halfOpen
    }

    /// When the open period ends; nil unless the breaker is open.
    func opensAt(after now: WallClockInstant) -> WallClockInstant? {
        state(at: now) == .open ? openUntil.map(WallClockInstant.init(milliseconds:)) : nil
    }

    func mayBegin(at now: WallClockInstant, _ settings: Settings) -> Bool {
        switch state(at: now) {
        case .closed: true
        case .open: false
        case .halfOpen:
            // A probe that outlives the window is not failing fast, and no longer blocks others.
            probes.values.count { now.milliseconds - $0 < settings.windowMs } < settings.probesMax
        }
    }

    /// When another run may start; nil if one may now.
    func letsPassAt(after now: WallClockInstant, _ settings: Settings) -> WallClockInstant? {
        if mayBegin(at: now, settings) { return nil }
        return opensAt(after: now)
            ?? probes.values.filter { now.milliseconds - $0 < settings.windowMs }.min()
            .map { WallClockInstant(milliseconds: $0 + settings.windowMs) }
    }

    mutating func began(_ run: String, at now: WallClockInstant) {
        if state(at: now) == .halfOpen { probes[run] = now.milliseconds }
    }

    /// `hasFailed` is nil for an end that is neither a success nor a failure, such as a cancellation.
    mutating func ended(_ run: String, hasFailed: Bool?, at now: WallClockInstant, _ settings: Settings) {
        let hasTried = probes.removeValue(forKey: run) != nil
        guard let hasFailed else { return }
        if openUntil != nil {
            // Runs that started before the breaker opened are ignored.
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
