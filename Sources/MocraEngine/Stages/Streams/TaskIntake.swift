import MocraFastPath
import Synchronization

/// Whether a stream accepted one task.
package enum TaskVerdict: Sendable, Equatable {
    case accepted
    /// A task with its id is unfinished, or has a result.
    case duplicate
    case refused(String)
}

/// A stream's response to a batch of tasks.
package enum TaskReceipt: Sendable, Equatable {
    /// One verdict for each task. The accepted ones are on the disk.
    case verdicts([TaskVerdict])
    /// No task was taken, for this reason. The same batch can succeed later.
    case full(String)
}

/// Adds batches of tasks to a standing run. One commit stores a batch's ids with their frontier rows.
struct TaskIntake: Sendable {
    let stream: TaskStream
    let context: FeatureContext

    /// Validates a batch and stores its new tasks. Returns nil if the run has ended.
    ///
    /// - Parameter reportsRefusals: For a producer that sees no verdicts. A refused task then gets a result
    ///   in the sink, and a warning in the summary.
    func add(_ tasks: [StreamTask], reportsRefusals: Bool) async throws(StoreError) -> TaskReceipt? {
        guard let hold = context.holdFromOutside() else { return nil }
        defer { hold.release() }
        stream.hold()
        if let pause = stream.store.pause { return .full(pause.description) }
        // Checked early too, so that a flood costs the store thread nothing.
        if let receipt = refusalWhenFull(hosts: nil) { return receipt }
        let builder = context.makeCandidateBuilder()
        var verdicts = [TaskVerdict](repeating: .duplicate, count: tasks.count)
        var valid: [(index: Int, tag: TaskTag, candidate: QueueCandidate)] = []
        var refused: [(tag: TaskTag, reason: String)] = []
        for (index, task) in tasks.enumerated() {
            let tag = TaskTag(id: task.id, metaJSON: task.metaJSON)
            do throws(TaskError) {
                valid.append((index, tag, try candidate(for: task, tag, builder)))
            } catch {
                verdicts[index] = .refused(error.description)
                if reportsRefusals { refused.append((tag, error.description)) }
            }
        }
        let hosts = valid.map(\.candidate.url.host.stableHash)
        if let receipt = refusalWhenFull(hosts: hosts) { return receipt }
        return try await stream.store.commit(timing: .acceptance) {
            [verdicts, valid, refused] batch, effects throws(StoreError) -> TaskReceipt in
            if let receipt = refusalWhenFull(hosts: hosts) { return receipt }
            guard stream.withdrawals.reclaim(valid.lazy.map(\.tag.key)) else {
                return .full("some of these tasks are just being given back to their broker")
            }
            let now = WallClockInstant.now()
            var verdicts = verdicts
            for (task, isNew) in zip(
                valid, try stream.ledger.open(valid.map(\.tag), hosts: hosts, at: now, &batch))
            where isNew {
                verdicts[task.index] = .accepted
                effects.found.append((task.candidate, nil))
                let (key, host) = (task.tag.key, task.candidate.url.host.stableHash)
                stream.backlog.withLock { $0.opened(key, host: host) }
            }
            for (tag, reason) in refused { effects.warnings.append(.taskRefused(tag.id, reason: reason)) }
            // An id gets one result, so an invalid copy of a known task gets none.
            let areNew = refused.isEmpty ? [] : try stream.ledger.areUnknown(refused.map(\.tag.key), at: now)
            effects.records = stream.ledger.items(
                zip(refused, areNew).filter(\.1).map {
                    TaskResult(refused: $0.0.tag, reason: $0.0.reason, at: now)
                })
            return .verdicts(verdicts)
        }
    }

    private func refusalWhenFull(hosts: [UInt64]?) -> TaskReceipt? {
        let count = stream.ledger.openCount
        guard !stream.backlog.withLock({ $0.takes(hosts, openCount: count) }) else { return nil }
        return .full("the stream has \(HumanText.count(count)) unfinished tasks (stream.max_backlog)")
    }

    private func candidate(
        for task: StreamTask, _ tag: TaskTag, _ builder: CandidateBuilder
    ) throws(TaskError) -> QueueCandidate {
        if let problem = task.problem { throw TaskError(problem) }
        guard StreamTask.priorities ~= task.priority else {
            throw TaskError("priority is \(task.priority), accepted: -1000 to 1000")
        }
        if let start = task.notBefore,
            start.milliseconds > WallClockInstant.now().milliseconds + StreamTask.waitMsMax
        {
            throw TaskError("not_before is more than a year ahead")
        }
        guard (1...StreamTask.idBytesMax).contains(task.id.utf8.count) else {
            throw TaskError("id has \(task.id.utf8.count) bytes, accepted: 1 to \(StreamTask.idBytesMax)")
        }
        guard task.metaJSON.utf8.count <= StreamTask.metaBytesMax else {
            throw TaskError("meta is larger than \(HumanText.bytes(StreamTask.metaBytesMax))")
        }
        var (request, seen) = (try request(for: task.url), ListedURLs())
        request.dontFilter = true
        if let start = task.notBefore { request.notBefore = start }
        var candidate = builder.candidates(
            [request], from: RequestSource(module: 0, node: 0), nil, seen: &seen
        ).found[0]
        tag.attach(to: &candidate.payload)
        TaskTag.setPriority(task.priority, of: &candidate)
        // A list's step reaches any host, but a task must still start within the module's own.
        guard context.isInScope(candidate.url, module: 0, isSeed: true) else {
            throw TaskError(
                "the host \(candidate.url.host) is outside the module's scope: add it to the module's hosts")
        }
        guard candidate.refusal == nil else {
            throw TaskError("url is longer than frontier.max_url_length")
        }
        return candidate
    }

    private func request(for text: String) throws(TaskError) -> Request {
        let module = context.modules[0]
        let input = ListInput(text, line: 0)
        guard input.isValid else { throw TaskError("url: \(input.problem)") }
        do {
            return try module.has(.answersInputs)
                ? module.requests(for: [input])[0]
                : module.requests(for: [input.seed])[0]
        } catch {
            throw TaskError("step \"\(module.nodes[0].key)\" cannot take the URL: \(error)")
        }
    }
}

extension CrawlWarning {
    fileprivate static func taskRefused(_ id: String, reason: String) -> CrawlWarning {
        CrawlWarning("tasks_refused", example: "task \(id.prefix(100)): \(reason)")
    }
}
