public import MocraFastPath

/// Why an engine could not be created, or a run could not finish.
public enum EngineError: Error, Sendable, Equatable {
    /// All errors in the configuration.
    case configuration([ConfigurationError])
    /// A module is invalid, or its name is taken.
    case module(ModuleError)
    /// No module is registered.
    case noModules
    /// A part of a module other than its pages failed, such as `preProcess`, `login` or task validation.
    case moduleStep(module: String, step: String, reason: String)
    /// The fetch client could not start, for example because the CA file is unreadable.
    case fetcher(FetchError)
    /// Items could not be written.
    case sink(SinkError)
    /// The run's state could not be read or written.
    case store(StoreError)
    /// The ledger does not balance: a bug.
    case ledger(LedgerCounts)
    /// Module code has blocked a thread for this long, and cannot be interrupted. Units: milliseconds.
    case stuck(afterMs: Int)
    /// The limit of open files is too low for any connection.
    case descriptors(limit: Int, open: Int)
    /// The engine was used after its run began.
    case alreadyRun
}

extension EngineError: CustomStringConvertible {
    /// One line per error.
    public var description: String {
        switch self {
        case .configuration(let errors):
            errors.map(\.description).joined(separator: "\n")
        case .module(let error): error.description
        case .noModules: "no module is registered: register one before the run"
        case .moduleStep(let module, let step, let reason): "module \"\(module)\": \(step) failed: \(reason)"
        case .fetcher(let error): error.message
        case .sink(let error): error.description
        case .store(let error): error.description
        case .ledger(let ledger):
            "the ledger does not balance (\(ledger)): this is a bug in mocra, please report it"
        case .stuck(let ms):
            "module code has run for more than \(HumanText.duration(ms: ms)) without yielding"
                + " (crawler.module_locker_ttl) and blocks a crawl thread: stop this process and fix"
                + " the module"
        case .descriptors(let limit, let open):
            "the open file limit is \(limit) and \(open) files are open, which leaves none for"
                + " connections: raise the limit (ulimit -n \(max(1_024, 2 * min(limit, 1 << 29))))"
        case .alreadyRun: "the engine has already run: create a new one for each run"
        }
    }
}
