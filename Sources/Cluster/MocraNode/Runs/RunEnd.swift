import MocraEngine
import MocraFastPath

extension RunTableMachine.End {
    /// The end of a run that could not start or continue.
    init(_ error: any Error) {
        switch error as? EngineError {
        case .store(.corrupt), .store(.foreign), .store(.format): self = .failed("\(error)")
        // No retry brings a deleted or shortened output file back.
        case .sink(.changed): self = .failed("\(error)")
        case .store, .descriptors, .fetcher, .sink, .stuck: self = .waits("\(error)")
        case .configuration, .module, .noModules, .moduleStep, .ledger, .alreadyRun:
            self = .failed("\(error)")
        case nil:
            // A password file or a sink may soon be available again.
            var isTransient = error is SinkError || error is FetchError
            if case .store? = error as? NodeError { isTransient = true }
            if case .clusterUnavailable? = error as? NodeError { isTransient = true }
            self = isTransient ? .waits("\(error)") : .failed("\(error)")
        }
    }
}

extension RunProgress {
    /// Whether the run has had errors or dead URLs. If not, it has added no dead letter.
    var hasFailures: Bool { ledger.dead > 0 || !counters.errors.isEmpty }
}

extension RunTableMachine.End {
    /// Why the engine ended early by itself. Nil for any other end, and for a temporary error of this
    /// machine.
    func failure(wasStopped: Bool) -> String? {
        switch self {
        case .failed(let reason): reason
        case .outcome(.limited(let limit)): limit.rawValue
        case .outcome(.stopped) where !wasStopped: "its module stopped it"
        case .outcome, .waits: nil
        }
    }
}
