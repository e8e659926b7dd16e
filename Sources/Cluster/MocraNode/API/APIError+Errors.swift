import Logging
import MocraCluster
import MocraEngine

extension APIError {
    /// What the caller is told about an error. Details that it must not see go to the log.
    init(_ error: any Error, _ log: Logger, request: @autoclosure () -> String) {
        switch error {
        case let fault as APIError: self = fault
        case let error as NodeError: self.init(error)
        case let error as ClusterError: self.init(NodeError(error))
        case StoreError.foreign:
            self.init(409, "state", "the run has not started, so it has no state to change")
        case let error as StoreError:
            log.error("\(request()): \(error)")
            self.init(NodeError.store(error))
        default:
            log.error("\(request()): \(error)")
            self.init(500, "internal", "internal error", hint: "see the node's log")
        }
    }

    init(_ error: NodeError) {
        let text = error.description
        switch error {
        case .noModule: self.init(404, "no_module", text, hint: "list modules with GET /modules")
        case .noRun: self.init(404, "no_run", text, hint: "list runs with GET /runs")
        case .state: self.init(409, "state", text)
        case .full: self.init(429, "full", text, retryAfterS: 10)
        case .tooOften(_, let seconds): self.init(429, "rate", text, retryAfterS: seconds)
        case .stopping: self.init(503, "stopping", text, retryAfterS: 30)
        case .clusterUnavailable(let reason):
            self.init(503, "cluster_unavailable", reason, hint: "see GET /cluster/nodes", retryAfterS: 2)
        case .store, .damaged: self.init(503, "store", text, retryAfterS: 10)
        case .configuration, .address, .keys, .stuck: self.init(500, "internal", text)
        }
    }
}
