// How a run that is not running gets more work.

import Logging
import MocraEngine

/// Changes the record of a run that is about to resume. An error refuses the resume.
typealias RunChange = @Sendable (inout RunRecord) throws -> Void

extension RunRecord {
    /// The record with which a run that has ended is queued again.
    func resumed(_ change: RunChange) throws -> RunRecord {
        guard state != .cancelled else {
            throw NodeError.state("run \(id) was cancelled and cannot be resumed")
        }
        guard state.isOver else { throw NodeError.state("run \(id) is \(state): only an ended run resumes") }
        guard scrapeJob == nil, isStream != true else {
            throw NodeError.state("run \(id) belongs to a stream or the scrape API, and cannot be resumed")
        }
        var record = self
        try change(&record)
        record.state = .queued
        record.reason = nil
        return record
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

    /// Passes the directory of a run that is not running to `body`. The run does not start meanwhile.
    /// `body` returns whether it has added work. Set `goesOn` if it may add any. A cancelled run then throws.
    func withDirectory<Value: Sendable>(
        of id: String, goesOn: Bool, _ body: @Sendable (String) async throws -> (Value, hasMore: Bool)
    ) async throws -> Value {
        try RunRetention.recall([id], on: self)
        guard var record = table.runs[id] else { throw NodeError.noRun(id) }
        guard !goesOn || record.state != .cancelled else {
            throw NodeError.state("run \(id) was cancelled and cannot be resumed")
        }
        try hold(id)
        // The work may be stored even if `body` fails or the process ends. A run that resumes needlessly ends
        // at once, whereas work in a run that never resumes would be lost.
        var hasMore = goesOn
        let result: Result<Value, any Error>
        do {
            record.state = .queued
            if goesOn { try await records.write(record) }
            let (value, more) = try await body(files.directory(of: id))
            (result, hasMore) = (.success(value), more)
            table.note(id, deadLetters: await factory.deadLetterCount(of: id))
        } catch {
            result = .failure(error)
        }
        table.release(id, hasMore: hasMore)
        save(id)
        beginNext()
        await records.flush()
        return try result.get()
    }

    private func hold(_ id: String) throws(NodeError) {
        guard table.hold(id) else { throw .state("run \(id) is starting or stopping: try again") }
    }
}
