/// Where a run's state lives: the part of the commit path that all lanes share.
package enum RunStorage: Sendable {
    case inMemory(WorkflowKeeper)
    /// The board is nil for a store that is not a directory.
    case persistent(DurableRun, LeaseBoard?)

    /// The step inputs that wait for approval.
    var suspensions: SuspensionMeter {
        switch self {
        case .inMemory(let workflow): workflow.suspensions
        case .persistent(let durable, _): durable.suspensions
        }
    }

    /// Whether lanes must start no new work, because the disk is nearly full.
    var isPaused: Bool {
        guard case .persistent(let durable, _) = self else { return false }
        return durable.intake?.isPaused ?? false
    }

    /// Writes a row of the `meta` table, ahead of the later commits of `host`. An in-memory run needs none.
    package func putMeta(_ key: [UInt8], _ value: [UInt8], host: Substring) {
        guard case .persistent(let durable, _) = self else { return }
        durable.write(host: host) { $0.put(.meta, key, value) }
    }
}
