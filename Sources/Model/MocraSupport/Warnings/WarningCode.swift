/// A row of the table that declares every warning code of mocra. docs/warnings.md is generated from it.
package struct WarningCode: Sendable {
    package enum Class: Sendable {
        /// No page, file or row that the user asked for is missing.
        case note
        /// Something may be missing, so `--strict` exits with 3.
        case possibleLoss
        /// Something is missing, so the command exits with 3.
        case certainLoss
    }

    package let name: String
    package let lossClass: Class
    let severity: CrawlWarning.Severity
    /// Whether items may exist that the run has not seen, so that a recrawl must not remove any. A note can
    /// say so too: a removal needs more evidence than an exit code of 0.
    let hidesPages: Bool
    /// Whether most crawls have it, so that the scrape API does not report it.
    let isRoutine: Bool
    /// A warning may replace these two with texts that have names and numbers.
    let cause: String
    let remedy: String
    /// The exit code in the reference, where it depends on the situation.
    let exit: String?
    /// The section of the manual, relative to `docs/`.
    let see: String?

    init(
        _ name: String, _ lossClass: Class, severity: CrawlWarning.Severity = .warning,
        hidesPages: Bool = false, isRoutine: Bool = false, cause: String, remedy: String, exit: String? = nil,
        see: String? = nil
    ) {
        self.name = name
        self.lossClass = lossClass
        self.severity = severity
        self.hidesPages = hidesPages
        self.isRoutine = isRoutine
        self.cause = cause
        self.remedy = remedy
        self.exit = exit
        self.see = see
    }

    static let table: [String: WarningCode] = Dictionary(
        uniqueKeysWithValues: [scope, sites, content, rendering, outputs, recrawls, runs, spiders].joined()
            .map { ($0.name, $0) })
}

extension CrawlWarning {
    /// One of mocra's own warnings. What is not given comes from the code's row.
    package init(
        _ code: String, subject: String = "", severity: Severity? = nil, count: Int = 1, example: String = "",
        cause: String? = nil, remedy: String? = nil
    ) {
        let row: WarningCode? = WarningCode.table[code]
        assert(row != nil, "the warning code \(code) has no row")
        self.init(
            code: code, subject: subject, severity: severity ?? row?.severity ?? .warning, count: count,
            example: example, cause: cause ?? row?.cause ?? "", remedy: remedy ?? row?.remedy ?? "")
    }

    /// A module's own code is a possible loss.
    package var lossClass: WarningCode.Class {
        let declared: WarningCode.Class = WarningCode.table[code]?.lossClass ?? .possibleLoss
        return declared == .note && severity != .warning ? .possibleLoss : declared
    }

    /// Whether wanted pages, files or rows may be missing.
    package var mayMeanLoss: Bool { lossClass != .note }

    /// Whether items may exist that the run has not seen.
    package var meansMissedPages: Bool {
        severity == .limit || (WarningCode.table[code]?.hidesPages ?? code.hasSuffix("_limit"))
    }

    package var isRoutine: Bool { severity == .warning && WarningCode.table[code]?.isRoutine == true }

    /// Its line in a summary.
    package var summaryLine: String { (mayMeanLoss ? "warning  " : "note     ") + description }
}
