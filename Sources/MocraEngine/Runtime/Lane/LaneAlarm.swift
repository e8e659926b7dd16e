import MocraFastPath

/// One timer on a lane's thread, for the earliest of the times that it was set to.
struct LaneAlarm {
    /// Runs when the time has come. It must call `fired`.
    var action: @Sendable () -> Void = {}

    private let lane: any DownloadLane
    private var pending: (at: LoopInstant, handle: any Sendable)?

    init(_ lane: any DownloadLane) { self.lane = lane }

    var isSet: Bool { pending != nil }

    mutating func set(at instant: LoopInstant) {
        if let pending, pending.at <= instant { return }
        cancel()
        pending = (instant, lane.setAlarm(at: instant, action))
    }

    mutating func fired() { pending = nil }

    mutating func cancel() {
        if let pending = pending.take() { lane.cancel(erased: pending.handle) }
    }
}

extension DownloadLane {
    fileprivate func cancel(erased alarm: any Sendable) {
        guard let alarm = alarm as? Alarm else { preconditionFailure("the alarm is another lane's") }
        cancelAlarm(alarm)
    }
}
