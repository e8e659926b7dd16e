import Foundation
import MocraCluster
import MocraEngine

/// One shard's response to a batch of polls. It leaves out the runs that have no rows there.
///
/// ```
/// response: 1 (1 byte, which no JSON starts with) | shards
/// shard:    number | problem? | epoch? | count | per part: position of its poll | part
/// ```
/// Numbers and texts are those of `RowWriter`. An optional value follows a byte that says whether it is set.
struct ShardBatchReport: Sendable {
    let shard: Int
    /// Nil unless the owner can work in the shard now.
    var epoch: FencingToken?
    var problem: String?
    /// By the position of their poll.
    var parts: [Int: ShardReport.Part] = [:]

    /// The response to one of the polls.
    func report(at position: Int) -> ShardReport {
        guard let epoch else { return ShardReport(shard: shard, problem: problem) }
        return ShardReport(
            shard: shard, isOpen: true, part: parts[position] ?? .absent(in: epoch, isHome: false))
    }

    static func encode(_ reports: [ShardBatchReport]) throws -> [UInt8] {
        var writer = RowWriter(capacity: 4_096)
        writer.byte(1)
        for report in reports {
            writer.number(report.shard)
            writer.optional(report.problem) { $0.text($1) }
            writer.optional(report.epoch) { $0.token($1) }
            writer.number(report.parts.count)
            for (position, part) in report.parts {
                writer.number(position)
                try writer.part(part)
            }
        }
        return writer.bytes
    }

    static func decode(_ bytes: [UInt8]) throws -> [ShardBatchReport] {
        var reader = unsafe RowReader(bytes.span.bytes)
        guard try reader.byte() == 1 else { throw ClusterError.unavailable("a report has an unknown format") }
        var reports: [ShardBatchReport] = []
        while !reader.isAtEnd {
            var report = ShardBatchReport(shard: try reader.count())
            if try reader.flag() { report.problem = try reader.text() }
            if try reader.flag() { report.epoch = try reader.token() }
            for _ in 0..<(try reader.count()) {
                let position = try reader.count()
                report.parts[position] = try reader.part()
            }
            reports.append(report)
        }
        return reports
    }
}

/// The fields of a part that are seldom set, which travel as JSON.
private struct Remarks: Codable, Equatable {
    var storedLetters: Int?
    var end: PartEnd?
    var problem: String?
    var amendments: Int?
    var changedModules: [String: Int]?
    var blockDigest: UInt64?
    var notices: [String] = []
    var warnings: [CrawlWarning]?
    var changes: ChangeCounts?
    var backlog: StreamBacklog?
    var sweepResult: Bool?
    var interruptedWriters: [OutputWriter]?
    var wireBytes: Int?
    var duplicates: Int?
    var bottleneck: String?
    var activity: RunActivity?
    /// A member that does not count rules leaves it out, although its shard has pages.
    var rules: [RuleCount]?
}

extension RowWriter {
    fileprivate mutating func flag(_ value: Bool) { byte(value ? 1 : 0) }

    fileprivate mutating func int(_ value: Int) { signed(Int64(value)) }

    fileprivate mutating func optional<Value>(_ value: Value?, write: (inout RowWriter, Value) -> Void) {
        flag(value != nil)
        if let value { write(&self, value) }
    }

    fileprivate mutating func token(_ token: FencingToken) {
        number(token.generation)
        number(token.counter)
    }

    fileprivate mutating func part(_ part: ShardReport.Part) throws {
        let observation = part.observation
        token(observation.version.epoch)
        int(observation.version.starts)
        int(observation.version.arrivals)
        flag(observation.isIdle)
        flag(observation.isClosed)
        flag(part.isRunning)
        optional(part.spending) { writer, spending in
            writer.optional(spending.pages) { writer, pages in
                writer.int(pages.used)
                writer.int(pages.ceiling)
                writer.flag(pages.isBlocked)
            }
            writer.int(spending.bytes)
            writer.flag(spending.isActive)
        }
        optional(part.totals) { $0.totals($1) }
        let remarks = Remarks(
            storedLetters: part.storedLetters, end: part.end, problem: part.problem,
            amendments: part.amendments,
            changedModules: part.changedModules, blockDigest: part.blockDigest,
            notices: part.totals?.figures.notices ?? [],
            warnings: part.totals?.figures.warnings, changes: part.totals?.figures.changes,
            backlog: part.totals?.figures.backlog, sweepResult: part.sweepResult,
            interruptedWriters: part.interruptedWriters, wireBytes: part.totals?.figures.wireBytes,
            duplicates: part.totals?.figures.duplicates, bottleneck: part.totals?.figures.bottleneck,
            activity: part.totals?.figures.activity,
            rules: part.totals.flatMap { $0.figures.rules ?? ($0.figures.pages > 0 ? [] : nil) })
        blob(remarks == Remarks() ? [] : Array(try JSONEncoder().encode(remarks)))
    }

    private mutating func totals(_ totals: PartTotals) {
        let figures = totals.figures
        for counter in PartTotals.counters { int(figures[keyPath: counter]) }
        int(figures.durationMs)
        int(totals.deadLetters)
        optional(figures.ledger.inTransit) { $0.int($1) }
        for counts in [figures.statusClasses, figures.errors, figures.skipped] {
            number(counts.count)
            for (name, count) in counts {
                text(name)
                int(count)
            }
        }
    }
}

extension RowReader {
    @_lifetime(self: copy self)
    fileprivate mutating func flag() throws -> Bool { try byte() != 0 }

    @_lifetime(self: copy self)
    private mutating func int() throws -> Int { Int(try signed()) }

    @_lifetime(self: copy self)
    fileprivate mutating func token() throws -> FencingToken {
        FencingToken(generation: try number(), counter: try number())
    }

    @_lifetime(self: copy self)
    fileprivate mutating func part() throws -> ShardReport.Part {
        let version = PartObservation.Version(epoch: try token(), starts: try int(), arrivals: try int())
        var part = ShardReport.Part(
            observation: PartObservation(version: version, isIdle: try flag(), isClosed: try flag()),
            isRunning: try flag())
        if try flag() {
            var spending = RunPart.Spending.none
            spending.pages = nil
            if try flag() {
                spending.pages = PageAllowance.Usage(used: try int(), ceiling: try int())
                spending.pages?.isBlocked = try flag()
            }
            (spending.bytes, spending.isActive) = (try int(), try flag())
            part.spending = spending
        }
        if try flag() { part.totals = try totals() }
        let json = try blob()
        guard !json.isEmpty else { return part }
        let remarks = try JSONDecoder().decode(Remarks.self, from: Data(json))
        (part.storedLetters, part.end) = (remarks.storedLetters, remarks.end)
        (part.problem, part.changedModules) = (remarks.problem, remarks.changedModules)
        part.amendments = remarks.amendments
        part.blockDigest = remarks.blockDigest
        part.totals?.figures.notices = remarks.notices
        part.totals?.figures.warnings = remarks.warnings
        part.totals?.figures.changes = remarks.changes
        part.totals?.figures.backlog = remarks.backlog
        part.totals?.figures.wireBytes = remarks.wireBytes
        part.totals?.figures.duplicates = remarks.duplicates
        part.totals?.figures.bottleneck = remarks.bottleneck
        part.totals?.figures.activity = remarks.activity
        let rules: [RuleCount] = remarks.rules ?? (part.totals?.figures.pages ?? 0 > 0 ? [.uncounted] : [])
        part.totals?.figures.rules = rules.isEmpty ? nil : rules
        (part.sweepResult, part.interruptedWriters) = (remarks.sweepResult, remarks.interruptedWriters)
        return part
    }

    @_lifetime(self: copy self)
    private mutating func totals() throws -> PartTotals {
        var totals = PartTotals()
        for counter in PartTotals.counters { totals.figures[keyPath: counter] = try int() }
        totals.figures.durationMs = try int()
        totals.deadLetters = try int()
        if try flag() { totals.figures.ledger.inTransit = try int() }
        totals.figures.statusClasses = try counts()
        totals.figures.errors = try counts()
        totals.figures.skipped = try counts()
        return totals
    }

    @_lifetime(self: copy self)
    private mutating func counts() throws -> [String: Int] {
        var counts: [String: Int] = [:]
        for _ in 0..<(try count()) {
            let name = try text()
            counts[name] = try int()
        }
        return counts
    }
}
