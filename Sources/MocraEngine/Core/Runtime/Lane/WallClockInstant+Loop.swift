import MocraFastPath

extension WallClockInstant {
    /// This time on the monotonic clock, or nil if it has passed.
    var futureLoopInstant: LoopInstant? {
        let waitMs = milliseconds.subtractingReportingOverflow(WallClockInstant.now().milliseconds)
        guard !waitMs.overflow, waitMs.partialValue > 0 else { return nil }
        return LoopInstant.now().advanced(byMs: Int(waitMs.partialValue))
    }
}
