import MocraFastPath

/// One timer on a lane's thread, for the earliest of the times that it was set to.
struct LaneAlarm {
    /// Runs when the time has come. It must call `fired`.
    var action: @Sendable () -> Void = {}

    private let lane: any DownloadLane
    /// Both are nil unless it is set.
    private var due: LoopInstant?
    private var handle: (any Sendable)?

    init(_ lane: any DownloadLane) { self.lane = lane }

    var isSet: Bool { due != nil }

    mutating func set(at instant: LoopInstant) {
        if let due, due <= instant { return }
        cancel()
        due = instant
        handle = lane.setAlarm(at: instant, action)
    }

    mutating func fired() {
        due = nil
        handle = nil
    }

    mutating func cancel() {
        due = nil
        if let handle = handle.take() { lane.cancel(erased: handle) }
    }
}

extension DownloadLane {
    fileprivate func cancel(erased alarm: any Sendable) {
        guard let alarm = alarm as? Alarm else { preconditionFailure("the alarm is another lane's") }
        cancelAlarm(alarm)
    }
}
