import MocraFastPath

/// Counts failures in a row: of a run (`crawler.task_max_errors`), and of a module's own code
/// (`crawler.module_max_errors`).
///
/// The counts are consecutive, and a success resets them. A total, like Scrapy's `CLOSESPIDER_ERRORCOUNT`,
/// grows with the crawl and would end any large one that has a few bad pages. The aim is to detect that
/// nothing works, as when a site's layout changes and every parse fails.
///
/// Only final failures that are blamed on a module or this node count. Site errors are normal in any number,
/// and a failing sink or store pauses the run instead.
package struct ErrorThresholdMachine: Sendable, Equatable {
    /// Why a run has to stop.
    package enum Stop: Sendable, Equatable {
        case task(errors: Int, last: ErrorKind)
        case module(Int, errors: Int, last: ErrorKind)
        /// The module hung on `count` pages, each of which blocks a thread.
        case threads(Int, count: Int)

        /// The responsible module, or nil if no single one is.
        package var module: Int? {
            switch self {
            case .task: nil
            case .module(let module, _, _), .threads(let module, _): module
            }
        }
    }

    /// 0 switches a threshold off.
    package let taskMaxErrors: Int
    /// The threshold for each module; 0 disables it.
    package let moduleMaxErrors: [Int]
    private var inARow = 0
    private var inARowByModule: [Int]

    package init(taskMaxErrors: Int, moduleMaxErrors: [Int]) {
        precondition(taskMaxErrors >= 0 && moduleMaxErrors.allSatisfy { $0 >= 0 })
        self.taskMaxErrors = taskMaxErrors
        self.moduleMaxErrors = moduleMaxErrors
        inARowByModule = Array(repeating: 0, count: moduleMaxErrors.count)
    }

    /// Records that a module processed a page, which resets the run's count and that module's.
    package mutating func succeeded(module: Int) {
        inARow = 0
        inARowByModule[module] = 0
    }

    /// Records a final failure. Returns a `Stop` when a threshold is reached, and on each failure after that.
    package mutating func failed(_ kind: ErrorKind, module: Int) -> Stop? {
        guard Self.counts(kind) else { return nil }
        inARow += 1
        if Self.isOfModule(kind) { inARowByModule[module] += 1 }
        // The module's threshold comes first, because it identifies the faulty module.
        if moduleMaxErrors[module] > 0, inARowByModule[module] >= moduleMaxErrors[module] {
            return .module(module, errors: inARowByModule[module], last: kind)
        }
        if taskMaxErrors > 0, inARow >= taskMaxErrors { return .task(errors: inARow, last: kind) }
        return nil
    }

    /// Whether a success would reset any count.
    package var hasFailures: Bool { inARow > 0 || inARowByModule.contains { $0 > 0 } }

    /// Whether this kind of failure counts toward the thresholds.
    package static func counts(_ kind: ErrorKind) -> Bool {
        let row = ErrorPolicyRow.standard(kind)
        return row.blame == .us && row.ending != .waits && kind != .rateLimited
    }

    /// Whether the module's own code is at fault.
    static func isOfModule(_ kind: ErrorKind) -> Bool {
        switch kind {
        case .parse, .generate, .middleware, .poison, .hang: true
        default: false
        }
    }
}

extension ErrorThresholdMachine.Stop: CustomStringConvertible {
    /// One line for the summary: what happened, and which key decides.
    package var description: String {
        switch self {
        case .task(let errors, let last):
            "\(errors) consecutive failures not caused by a site, most recently \(last.rawValue)"
                + " (crawler.task_max_errors)"
        case .module(_, let errors, let last):
            "the module failed \(HumanText.count(errors, "time")) in a row,"
                + " most recently with \(last.rawValue)"
                + " (crawler.module_max_errors, or the module's own limit)"
        case .threads(_, let count):
            "the module hung on \(HumanText.count(count, "page")), each of which still blocks a thread"
        }
    }
}
