// Everything that a node refuses, as one closed list. How the API says it is APIFault's.

public import MocraEngine

/// Why a node does not do what it was asked.
public enum NodeError: Error, Sendable, Equatable {
    /// The configuration has several modules of one name, or one with a `cron` that is none.
    case configuration(String)
    /// What it keeps could not be read or written.
    case store(StoreError)
    /// A file that it keeps does not say what it should.
    case damaged(path: String, reason: String)
    /// The API cannot listen there.
    case address(String, reason: String)
    /// A key file that cannot be used.
    case keys(path: String, reason: String)
    /// Module code has taken a thread for good, so that the process has to end.
    case stuck(String)
    case noModule(String, nearest: String?)
    case noRun(String)
    /// The run is not in a state for that.
    case state(String)
    /// Too many runs wait.
    case full
    /// The account has asked for runs too often. Units: seconds.
    case tooOften(String, retryAfterS: Int)
    case stopping
}

extension NodeError: CustomStringConvertible {
    /// One line: what, where, what to do.
    public var description: String {
        switch self {
        case .configuration(let reason), .stuck(let reason), .state(let reason): reason
        case .store(let error): error.description
        case .damaged(let path, let reason):
            "\(path) is damaged: \(reason); move it elsewhere to start the node without it"
        case .address(let address, let reason):
            "the API cannot listen at \(address): \(reason); choose another api.bind or api.port"
        case .keys(let path, let reason): "api.api_key_file \(path): \(reason)"
        case .noModule(let name, let nearest):
            "unknown module \(name.debugDescription)" + (nearest.map { "; did you mean \($0)?" } ?? "")
        case .noRun(let id): "there is no run \(id)"
        case .tooOften(let account, _):
            "account \(account.debugDescription) exceeded its limit of runs per second (limits.accounts)"
        case .full: "the run queue is full (limits.max_queue_depth, or the module's max_queue_depth)"
        case .stopping: "the node is stopping"
        }
    }
}
