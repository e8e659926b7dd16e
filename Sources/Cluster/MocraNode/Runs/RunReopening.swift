// How an operator stops a run, changes it, or gives it more work.

import Logging
import MocraEngine
import MocraFastPath

/// Changes the record of a run that is about to resume. An error refuses the resume.
typealias RunChange = @Sendable (inout RunRecord) throws -> Void

extension RunRecord {
    /// The record with which a run that has ended is queued again.
    func resumed(_ change: RunChange) throws -> RunRecord {
        guard state != .cancelled else {
            throw NodeError.state("run \(id) was cancelled and cannot be resumed")
        }
        guard state.isOver else { throw NodeError.state("run \(id) is \(state): only an ended run resumes") }
        try checkResumable()
        try checkNotSuperseded()
        var record = self
        try change(&record)
        record.state = .queued
        record.reason = nil
        record.isStopped = nil
        return record
    }

    /// The record with another job, in the same state.
    func changed(_ change: RunChange) throws -> RunRecord {
        guard state != .cancelled, isCancelled != true else {
            throw NodeError.state("run \(id) was cancelled")
        }
        guard state.isOver || isStopped != true else {
            throw NodeError.state("run \(id) is stopping: try again once it has stopped")
        }
        try checkNotSuperseded()
        var record = self
        try change(&record)
        return record
    }

    /// Whether an operator's stop holds, and retention must leave the run alone. The run may have reached a
    /// limit or its end while it was stopping.
    var isKept: Bool { state.isOver && isStopped == true && pass?.isSuperseded != true }

    /// The record of a queued run that an operator has stopped.
    func stopped(at now: WallClockInstant) -> RunRecord {
        var record = self
        record.state = .stopped
        record.isStopped = true
        record.reason = nil
        record.markEnded(at: now)
        return record
    }

    /// Call it once `state` is final.
    mutating func markEnded(at now: WallClockInstant) {
        endedAt = now.description
        isCancelling = nil
        usedMs = nil
        figures.activity = nil
        if state == .cancelled || state == .suspended { isStopped = nil }
    }

    func checkStoppable() throws(NodeError) {
        guard !state.isOver || awaitsNextPass, isCancelled != true else {
            throw .state("run \(id) is already \(state.isOver ? state : .cancelled)")
        }
        try checkResumable()
    }

    private func checkResumable() throws(NodeError) {
        guard scrapeJob == nil, isStream != true else {
            throw .state("run \(id) belongs to a stream or the scrape API, and cannot be resumed")
        }
    }
}

extension RunManager {
    /// Queues a run that has ended. It continues from its rows, within the limits that apply then.
    func resume(_ id: String, changing change: RunChange) async throws {
        try RunRetention.recall([id], on: self)
        guard let record = try table.runs[id]?.resumed(change) else { throw NodeError.noRun(id) }
        try hold(id)
        defer {
            table.release(id, hasMore: false)
            save(id)
            beginNext()
        }
        try await records.write(record)
        // A suspended run may have been cancelled during the write.
        if table.runs[id]?.state != .cancelled { table.put(record) }
        log.about(record).info("run \(id) queued again")
    }

    /// Gives a run another job. A running engine takes additions, and starts again after any other change.
    func change(_ id: String, _ change: RunChange) async throws {
        try RunRetention.recall([id], on: self)
        guard let record = try table.runs[id]?.changed(change) else { throw NodeError.noRun(id) }
        if !NodeJob.isAddition(record.job, to: table.runs[id]?.job) { followers[id] = nil }
        table.change(id, job: record.job)
        if followers[id] == nil { engines[id]?.stop() }
        retention.recordChanged(id)
        grants?.recordChanged(id)
        try await records.write(record)
        log.about(record).info("run \(id) changed")
        guard let follower = followers[id], let engine = engines[id], let job = record.job else { return }
        let taken = follower.follow(job, number: follower.latestAddition + 1, in: engine)
        Task {
            // Until the engine has taken the change, any end of it queues the run again.
            guard await taken.value else { return engine.stop() }
            if followers[id] === follower, table.runs[id]?.job == job { table.changeWasTaken(id) }
        }
    }

    /// Passes the directory of a run that is not running to `body`. The run does not start meanwhile.
    /// `body` returns whether it has added work. Set `goesOn` if it may add any. A cancelled run then throws,
    /// and one that an operator has stopped only stores the work.
    func withDirectory<Value: Sendable>(
        of id: String, goesOn: Bool, _ body: @Sendable (String) async throws -> (Value, hasMore: Bool)
    ) async throws -> Value {
        try RunRetention.recall([id], on: self)
        guard var record = table.runs[id] else { throw NodeError.noRun(id) }
        guard !goesOn || record.state != .cancelled else {
            throw NodeError.state("run \(id) was cancelled and cannot be resumed")
        }
        if goesOn { try record.checkNotSuperseded() }
        try hold(id)
        // The work may be stored even if `body` fails or the process ends. A run that resumes needlessly ends
        // at once, whereas work in a run that never resumes would be lost.
        let mayResume = record.isStopped != true
        var hasMore = goesOn
        let result: Result<Value, any Error>
        do {
            record.state = .queued
            if goesOn, mayResume { try await records.write(record) }
            let (value, more) = try await body(files.directory(of: id))
            (result, hasMore) = (.success(value), more)
            table.note(id, deadLetters: await factory.deadLetterCount(of: id))
        } catch {
            result = .failure(error)
        }
        table.release(id, hasMore: hasMore && mayResume)
        save(id)
        beginNext()
        await records.flush()
        return try result.get()
    }

    private func hold(_ id: String) throws(NodeError) {
        guard table.hold(id) else { throw .state("run \(id) is starting or stopping: try again") }
    }
}

extension NodeContext {
    /// Whether an operator has stopped the run, so that new work waits for a resume.
    func isStopped(_ id: String) async -> Bool {
        if let known = try? cluster?.control.known(id), !known.run.isOnOneNode {
            return known.record.isStopped == true
        }
        return (try? await manager.record(id))?.isStopped == true
    }
}
