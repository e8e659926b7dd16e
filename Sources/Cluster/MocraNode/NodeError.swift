package import MocraEngine

/// Why a node refused or failed an operation.
package enum NodeError: Error, Sendable, Equatable {
    /// The configuration is invalid, for example with two modules of one name or an invalid `cron`.
    case configuration(String)
    /// Its state could not be read or written.
    case store(StoreError)
    /// The cluster has no leader, or cannot do this yet.
    case clusterUnavailable(String)
    /// One of its state files is damaged.
    case damaged(path: String, reason: String)
    /// The API cannot listen at this address.
    case address(String, reason: String)
    /// The API key file is unreadable or invalid.
    case keys(path: String, reason: String)
    /// Module code has blocked a thread for good, so the process must exit.
    case stuck(String)
    case noModule(String, nearest: String?)
    case noRun(String)
    /// The run's state does not allow the operation.
    case state(String)
    /// The run queue is full.
    case full
    /// The account has exceeded its dispatch rate. Units: seconds.
    case tooOften(String, retryAfterS: Int)
    case stopping
}

extension NodeError: CustomStringConvertible {
    /// One line with the cause and the remedy.
    package var description: String {
        switch self {
        case .configuration(let reason), .stuck(let reason), .state(let reason): reason
        case .store(let error): error.description
        case .clusterUnavailable(let reason): "cluster: \(reason)"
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
