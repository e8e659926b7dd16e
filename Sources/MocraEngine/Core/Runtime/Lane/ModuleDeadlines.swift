import MocraFastPath

/// What a worker has handed to module code. `mark` is its slot from `CrashMarks.set`.
enum ModuleCall: Sendable {
    /// A page, which may have to wait for a parser thread.
    case page(Attempt, mark: Int?, turn: ParserTurn?)
    indirect case input(StepInput, mark: Int?)
    /// Module code that a stage runs for a page, with the verdict for a missed deadline.
    indirect case stage(Attempt, mark: Int?, @Sendable (String) -> Verdict)

    var mark: Int? {
        switch self {
        case .page(_, let mark, _), .stage(_, let mark, _), .input(_, let mark): mark
        }
    }

    /// Whether it is a call of an `ExternalNode`, which has its own deadline.
    fileprivate func isExternal(in modules: [CompiledModule]) -> Bool {
        switch self {
        case .page(let attempt, _, _): modules[attempt.module].external != nil
        case .input(let input, _): modules[input.moduleIndex].external != nil
        case .stage: false
        }
    }
}

/// Times the module calls of a lane's workers with one alarm, so that a hung module is noticed.
struct ModuleDeadlines {
    /// How long a module has to react to its cancellation when the run ends.
    private static var closingTimeoutMs: Int { 5_000 }

    private let timeoutMs: Int
    /// Lets `LaneWatch` notice a module that keeps the alarm from firing.
    private let pulse: LanePulse
    private var calls = ModuleTurns<ModuleCall>()
    private var alarm: LaneAlarm
    private var isClosing = false

    init(_ lane: any DownloadLane, timeoutMs: Int, pulse: LanePulse) {
        self.timeoutMs = timeoutMs
        self.pulse = pulse
        alarm = LaneAlarm(lane)
    }

    /// `action` runs on the lane's thread when a call may have expired. It must call `takeExpired`.
    mutating func onExpiry(_ action: @escaping @Sendable () -> Void) { alarm.action = action }

    /// The calling worker enters module code.
    mutating func begin(_ call: ModuleCall) {
        let timeoutMs = isClosing ? min(Self.closingTimeoutMs, timeoutMs) : timeoutMs
        calls.began(call, worker: LaneWorker.number, lostAt: LoopInstant.now().advanced(byMs: timeoutMs))
        watch()
    }

    /// The calling worker has left module code. Returns nil if its call has expired, or if it had none.
    mutating func end() -> ModuleCall? { calls.ended(worker: LaneWorker.number) }

    /// Removes the calls that have missed their deadline.
    mutating func takeExpired(_ modules: [CompiledModule]) -> [(worker: Int, call: ModuleCall)] {
        alarm.fired()
        pulse.expect(at: nil)
        let now = LoopInstant.now()
        var expired: [(worker: Int, call: ModuleCall)] = []
        for (worker, call) in calls.writeOff(at: now) {
            if !isClosing, call.isExternal(in: modules) {
                calls.began(call, worker: worker, lostAt: now.advanced(byMs: timeoutMs))
                continue
            }
            // The time that a page waited for a parser thread does not count.
            if case .page(_, _, let turn?) = call, !isClosing {
                let deadline = (turn.begunAt ?? now).advanced(byMs: timeoutMs)
                if deadline > now {
                    calls.began(call, worker: worker, lostAt: deadline)
                    continue
                }
            }
            expired.append((worker, call))
        }
        watch()
        return expired
    }

    /// Shortens all deadlines, so that a module that ignores its cancellation cannot hold up the run's end.
    mutating func beginClosing() {
        isClosing = true
        calls.hurry(until: LoopInstant.now().advanced(byMs: Self.closingTimeoutMs))
        cancelAlarm()
        watch()
    }

    mutating func cancelAlarm() {
        alarm.cancel()
        pulse.expect(at: nil)
    }

    /// Sets the alarm for the earliest deadline. An alarm that is set can stay, since later calls expire
    /// later.
    private mutating func watch() {
        guard !alarm.isSet, let deadline = calls.firstLostAt else { return }
        pulse.expect(at: deadline)
        alarm.set(at: deadline)
    }
}
