// When so much fails that going on makes no sense: the thresholds that end a run with a reason.
// Must not know a clock, a run or a module; modules are numbers here.

import MocraFastPath

/// Counts failures in a row: of a run (`crawler.task_max_errors`), and of a module's own code
/// (`crawler.module_max_errors`).
///
/// In a row, not in all: a total grows with the crawl, and a limit of 100 would end every crawl of a million
/// pages in which a module stumbles over a few (Scrapy has a total, `CLOSESPIDER_ERRORCOUNT`, and ships it
/// switched off). What has to be noticed is that nothing works any more: the pages' form has changed, and
/// every parse fails. A success begins the count again.
///
/// What counts is what ended, after its retries, and is to be blamed on us: on modules and on this node.
/// Sites that are down, refuse us or have no such page are what a crawl meets, however many there are; and
/// what is waited for (a sink, the store) pauses the run by itself.
package struct ErrorThresholdMachine: Sendable, Equatable {
    /// Why a run has to stop.
    package enum Stop: Sendable, Equatable {
        case task(errors: Int, last: ErrorKind)
        case module(Int, errors: Int, last: ErrorKind)
        /// It does not return from so many pages, each of which has a thread.
        case threads(Int, count: Int)

        /// Nil when no single one is to blame.
        package var module: Int? {
            switch self {
            case .task: nil
            case .module(let module, _, _), .threads(let module, _): module
            }
        }
    }

    /// 0 switches a threshold off.
    package let taskMaxErrors: Int
    /// As above, by module.
    package let moduleMaxErrors: [Int]
    private var inARow = 0
    private var inARowByModule: [Int]

    package init(taskMaxErrors: Int, moduleMaxErrors: [Int]) {
        precondition(taskMaxErrors >= 0 && moduleMaxErrors.allSatisfy { $0 >= 0 })
        self.taskMaxErrors = taskMaxErrors
        self.moduleMaxErrors = moduleMaxErrors
        inARowByModule = Array(repeating: 0, count: moduleMaxErrors.count)
    }

    /// A page was fetched and its module dealt with it.
    package mutating func succeeded(module: Int) {
        inARow = 0
        inARowByModule[module] = 0
    }

    /// Something ended with a failure. Says so once a threshold is reached, then at each further failure.
    package mutating func failed(_ kind: ErrorKind, module: Int) -> Stop? {
        guard Self.counts(kind) else { return nil }
        inARow += 1
        if Self.isOfModule(kind) { inARowByModule[module] += 1 }
        // The module's comes first: it names who has to look.
        if moduleMaxErrors[module] > 0, inARowByModule[module] >= moduleMaxErrors[module] {
            return .module(module, errors: inARowByModule[module], last: kind)
        }
        if taskMaxErrors > 0, inARow >= taskMaxErrors { return .task(errors: inARow, last: kind) }
        return nil
    }

    /// Whether there are failures that a success takes back.
    package var hasFailures: Bool { inARow > 0 || inARowByModule.contains { $0 > 0 } }

    /// Whether it is one of the failures that thresholds are about.
    static func counts(_ kind: ErrorKind) -> Bool {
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
            "the module failed \(errors) times in a row, most recently with \(last.rawValue)"
                + " (crawler.module_max_errors, or the module's own limit)"
        case .threads(_, let count):
            "the module hung on \(count) pages, each of which still blocks a thread"
        }
    }
}
