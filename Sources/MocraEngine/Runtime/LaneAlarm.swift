import MocraFastPath

/// One timer on a lane's thread, for the earliest of the times that it was set to.
struct LaneAlarm<Lane: DownloadLane> {
    /// Runs when the time has come. It must call `fired`.
    var action: @Sendable () -> Void = {}

    private let lane: Lane
    private var pending: (at: LoopInstant, handle: Lane.Alarm)?

    init(_ lane: Lane) { self.lane = lane }

    var isSet: Bool { pending != nil }

    mutating func set(at instant: LoopInstant) {
        if let pending, pending.at <= instant { return }
        cancel()
        pending = (instant, lane.setAlarm(at: instant, action))
    }

    mutating func fired() { pending = nil }

    mutating func cancel() {
        if let pending = pending.take() { lane.cancelAlarm(pending.handle) }
    }
}
