/// What ended a run.
public enum RunOutcome: Sendable, Hashable {
    /// A limit on a run.
    public enum Limit: String, Sendable, Hashable {
        case maxPages = "max_pages"
        case maxBytes = "max_bytes"
        case maxTime = "max_time"
        /// Too many consecutive failures that no site caused.
        case taskMaxErrors = "task_max_errors"
        /// Too many consecutive errors in one module's code.
        case moduleMaxErrors = "module_max_errors"
    }

    /// Every discovered URL was processed.
    case completed
    /// Nothing more can be done until a person approves step inputs, imports a dropped shard, or repairs
    /// the resolver, network or proxy. A persistent run can then resume.
    case suspended
    /// A limit was reached, so some URLs remain queued or were skipped.
    case limited(Limit)
    /// `Engine.stop` or a module stopped the run. Fetches in flight were finished, and the rest stays queued.
    case stopped
    /// `Engine.cancel` was called, or the engine's task was cancelled. Work in flight was aborted.
    case cancelled
}

extension RunOutcome: CustomStringConvertible {
    /// One word or two, for the summary.
    public var description: String {
        switch self {
        case .completed: "completed"
        case .suspended: "suspended"
        case .limited(let limit): "limited by \(limit.rawValue)"
        case .stopped: "stopped"
        case .cancelled: "cancelled"
        }
    }
}
