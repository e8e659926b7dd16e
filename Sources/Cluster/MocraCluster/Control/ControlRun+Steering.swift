// What operators' commands make of a run. Each result is nil if the run cannot take the command.

extension ControlRun {
    /// The run, queued for a new owner.
    var reopened: ControlRun? {
        guard cancellation == nil, isCancelling != true, isSuperseded != true else { return nil }
        var run = self
        run.phase = .queued
        run.owner = nil
        run.epoch = nil
        run.endedAtMs = nil
        run.isStopping = nil
        run.isKept = nil
        run.isReopened = true
        return run
    }

    /// - Parameter record: Nil for a sharded run that has started.
    func stopped(record: String?, atMs nowMs: Int64) -> ControlRun? {
        guard isUnfinished || isLatestPass, cancellation == nil else { return nil }
        var run = self
        // Between the passes of a sharded job, no coordinator would report the stop.
        guard owner == nil || !isUnfinished && isSharded == true, let record else {
            run.isStopping = true
            return run
        }
        run.record = record
        run.summary = nil
        run.phase = .ended
        run.endedAtMs = nowMs
        run.isStopping = nil
        run.isReopened = nil
        run.isKept = true
        return run
    }

    /// The run that starts again, because it was about to complete without its job's latest addition.
    func restarted(version: UInt8) -> ControlRun? {
        var run = changed(record, .keepsPhase, version: version)
        run?.amendedJob = amendedJob
        return run
    }

    func changed(_ record: String, _ effect: Effect, version: UInt8) -> ControlRun? {
        guard cancellation == nil, isStopping != true, isSuperseded != true else { return nil }
        var run = self
        if effect == .amends {
            run.amendedJob = record
            run.amendments = (amendments ?? 0) + 1
            return run
        }
        run.record = record
        run.amendedJob = nil
        if phase == .active, version >= CommandVersion.amendments { run.keepsSlot = true }
        run.removedLetters = nil
        run.resumes = (resumes ?? 0) + 1
        if effect == .movesToShards {
            run.isSharded = true
            run.affinity = []
            run.commandVersion = version
        }
        return effect == .keepsPhase && !isUnfinished ? run : run.reopened
    }
}
