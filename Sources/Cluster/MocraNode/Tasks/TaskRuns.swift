import MocraEngine
import MocraFastPath

/// Turns a task into a run, and says what became of it.
struct TaskRuns: Sendable {
    enum Result: Sendable {
        /// The task can be acknowledged.
        case done
        case failed(ErrorKind, String)
        /// The node or the cluster cannot take the task now.
        case overloaded(String)
        case postponed(ms: Int)
    }

    let manager: RunManager
    let gate: AccountGate

    var dispatcher: any RunDispatcher { gate.dispatcher }

    /// Dispatches the run and, unless it is replicated, waits for its end. `observe` hears of the run at
    /// both moments.
    func attempt(_ order: RunOrder, observe: (RunRecord) -> Void) async -> Result {
        let record: RunRecord
        do {
            record = try await dispatch(order)
        } catch {
            return Self.result(of: error)
        }
        if dispatcher.isReplicated { return .done }
        observe(record)
        guard let ended = await dispatcher.waitForEnd(record.id) else {
            return .overloaded("the node is stopping")
        }
        observe(ended)
        if ended.wasShed { return .overloaded(ended.reason ?? "") }
        return ended.state == .failed ? .failed(.internal, "the run failed: \(ended.reason ?? "")") : .done
    }

    private func dispatch(_ order: RunOrder) async throws -> RunRecord {
        var order = order
        var record = try await gate.dispatch(order)
        if dispatcher.isReplicated { return record }
        // A shed run cannot resume, so the task gets a new run id. That is safe because the shed run never
        // started, and no item has its id.
        while record.wasShed {
            order.id = UUIDv7(hashing: "after \(record.id)", milliseconds: order.id?.milliseconds ?? 0)
            order.idempotencyKey = nil
            record = try await gate.dispatch(order)
        }
        guard record.state == .failed else { return record }
        // The same run resumes, so that its items keep their ids.
        do {
            try await manager.withDirectory(of: record.id, goesOn: true) { _ in ((), hasMore: true) }
        } catch NodeError.state {
            // Another delivery or an operator is resuming it right now.
            throw NodeError.full
        }
        return record
    }

    private static func result(of error: any Error) -> Result {
        // An account's limit must not hold up the tasks of other accounts.
        if let seconds = (error as? APIError)?.retryAfterS { return .postponed(ms: seconds * 1_000) }
        if let fault = error as? APIError, fault.status == 403 { return .failed(.config, fault.message) }
        return switch error as? NodeError {
        case .noModule?, .state?, .configuration?: .failed(.config, "\(error)")
        case .tooOften(_, let seconds)?: .postponed(ms: seconds * 1_000)
        case .full?, .stopping?, .store?, .clusterUnavailable?, .damaged?, .stuck?, .noRun?, .address?,
            .keys?, nil:
            .overloaded("\(error)")
        }
    }
}

extension RunRecord {
    /// Whether `limits.overflow_policy` dropped the run before it started. An operator's cancellation of such
    /// a run has no reason.
    fileprivate var wasShed: Bool { state == .cancelled && starts == 0 && reason != nil }
}

extension RunManager {
    /// Returns the runs that a pause, a gate, a circuit breaker or an account limit keeps from starting.
    func blockedRuns(among ids: [String]) -> Set<String> {
        Set(
            ids.filter { id in
                guard let record = table.runs[id], record.state == .queued else { return false }
                return table.pause(of: record) != nil || holdUp(of: record, table) != nil
            })
    }

    /// Returns the runs whose tasks can be acknowledged.
    func finishedRuns(among ids: [String]) -> Set<String> {
        Set(
            ids.filter { id in
                (try? record(id)).map { $0.state.isOver && $0.state != .failed && !$0.wasShed } ?? false
            })
    }

    var isNodePaused: Bool { table.paused.contains(.node) }
}
