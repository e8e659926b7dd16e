// How a run ended.

/// What ended a run.
public enum RunOutcome: Sendable, Hashable {
    /// A limit on a run.
    public enum Limit: String, Sendable, Hashable {
        case maxPages = "max_pages"
        case maxBytes = "max_bytes"
        case maxTime = "max_time"
        /// Too many failures in a row that no site is to blame for.
        case taskMaxErrors = "task_max_errors"
        /// The same of one module's own code.
        case moduleMaxErrors = "module_max_errors"
    }

    /// Every discovered URL was dealt with.
    case completed
    /// Nothing more can be done until a person approves step inputs, or imports a dropped shard. A persistent
    /// run can then resume.
    case suspended
    /// A limit was reached, so URLs were left or refused.
    case limited(Limit)
    /// `Engine.stop`, or a module that asked for it: what ran was finished, the rest is left.
    case stopped
    /// `Engine.cancel`, or the cancellation of the task that ran the engine: what ran was broken off.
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
