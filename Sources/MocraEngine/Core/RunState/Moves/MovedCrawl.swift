import Glibc
import MocraFastPath

/// The file in which a stopped crawl travels to a node. Each shard of the run reads only its own blocks.
///
/// ```
/// "mocra-move" | version (1 byte, 1) | blocks, of which the summary is the last
///   block:   section (4 bytes) | length (4 bytes) | `MovedRecord`s
///   summary: `StoredModules` | `StoredCounts`, whose ledger has only the URLs that no record stands for
/// ```
/// Isolation: any thread. Reads block.
package struct MovedCrawl: Sendable {
    /// Which records a block has. 0 to 255 are the store shards.
    package struct Section: Hashable, Sendable {
        static let everyShard: Section = Section(number: 256)
        static let overrides: Section = Section(number: 257)
        static let ranks: Section = Section(number: 258)
        static let lists: Section = Section(number: 259)
        package static let summary: Section = Section(number: 260)

        package let number: UInt32
    }

    struct Block: Sendable {
        let section: Section
        let bytes: Range<Int>
    }

    /// Its name among the files of a job.
    package static let fileName: String = "moved-crawl"
    /// The name for the state of the job's own run, which has moved from one node to the shards.
    package static let runFileName: String = "moved-run"
    package static let header: [UInt8] = Array("mocra-move".utf8) + [1]
    /// A block ends with the record that makes it this long.
    package static let blockBytes: Int = 64 << 10
    package static let overridesMax: Int = 100_000
    private static let blockBytesMax: Int = 2 << 20
    /// The most seed lists, and the most columns.
    private static let listsMax: Int = 1_000
    private static let rankBytesMax: Int = 32 << 20

    let path: String
    private(set) var blocks: [Block] = []
    /// The steps that the records' numbers stand for.
    private(set) var steps: StoredModules = StoredModules()
    private(set) var counts: StoredCounts = StoredCounts()
    /// The crawl's overrides and its hosts' `Retry-After`, as far as the node's policy allows them.
    package private(set) var overrides: [String: HostOrder] = [:]
    /// The names whose delay or budget is more generous than the node's policy, and so does not apply.
    package private(set) var refusedOverrides: [String] = []
    private let file: FileDescriptor

    /// Errors: `io` if the file cannot be read, and `foreign` unless it is a complete export.
    ///
    /// - Parameter policy: The node's settings, which an override cannot loosen.
    package init(path: String, policy: EngineConfiguration) throws(StoreError) {
        self.path = path
        do throws(FileDescriptor.Failure) {
            file = try FileDescriptor(path, flags: O_RDONLY)
        } catch {
            throw .io(path: path, reason: error.reason)
        }
        guard try read(0..<Self.header.count) == Self.header else {
            throw invalid("it is not a crawl that this version of mocra has exported")
        }
        let summary = try findBlocks()
        let bytes = try read(summary.bytes)
        do throws(RowError) {
            var reader = unsafe RowReader(bytes.span.bytes)
            steps = try StoredModules(try reader.part(try reader.count()))
            counts = try Self.checked(try StoredCounts(try reader.part(try reader.count())))
        } catch {
            throw invalid("its summary has \(error.reason)")
        }
        for block in blocks where block.section == .overrides {
            for case .override(let name, let order) in try records(in: block) { add(order, name, policy) }
            guard overrides.count + refusedOverrides.count <= 2 * Self.overridesMax else {
                throw invalid("it has too many overrides")
            }
        }
    }

    /// Whether the run continues with the same outputs.
    var continuesRun: Bool { path.hasSuffix("/" + Self.runFileName) }

    /// Decodes every record, so that a run never begins with a file that it cannot import.
    package func check(module: String) throws(StoreError) {
        guard steps.pairs.allSatisfy({ $0.module == module }) else {
            throw invalid("it is another kind of crawl than the job")
        }
        for block in blocks { _ = try records(in: block) }
    }

    /// The ranks of the crawl's seeds. Nil without any.
    package func ranks() throws(StoreError) -> DomainRanks? {
        var bytes: [UInt8] = []
        for block in blocks where block.section == .ranks && bytes.count < Self.rankBytesMax {
            for case .ranks(let piece) in try records(in: block) { bytes += piece }
        }
        do throws(RowError) {
            return bytes.isEmpty ? nil : try DomainRanks(encoded: bytes)
        } catch {
            throw invalid("its ranks are truncated")
        }
    }

    /// Leaves only its overrides and ranks, for a later pass of its job.
    package mutating func dropRows() {
        blocks.removeAll { $0.section != .ranks }
        counts = StoredCounts()
    }

    package var blockCount: Int { blocks.count }

    /// - Parameter shards: Nil for the rows of all shards.
    package func historyRows(inBlock index: Int, of shards: ShardMap?) throws(StoreError) -> [MovedHistoryRow]
    {
        guard blocks[index].section.belongs(to: shards) else { return [] }
        return try records(in: blocks[index]).compactMap {
            if case .history(let row) = $0 { row } else { nil }
        }
    }

    /// Writes the crawl's seed lists to a directory. They have their old digests, and so their checkpoints.
    ///
    /// - Parameter areInputs: Whether the job is a list, whose lines are inputs.
    package func copyLists(to directory: String, areInputs: Bool) throws(StoreError)
        -> (files: [SeedFile], columns: [String])
    {
        var files: [SeedFile] = []
        var columns: [String] = []
        var writer: SeedFileWriter?
        for block in blocks where block.section == .lists {
            for record in try records(in: block) {
                guard max(files.count, columns.count) < Self.listsMax else {
                    throw invalid("it has too many lists or columns")
                }
                if case .column(let name) = record {
                    columns.append(name)
                    continue
                }
                let list = if let writer { writer } else { try SeedFileWriter(directory: directory) }
                writer = list
                switch record {
                case .seed(let seed) where !areInputs: try list.append(seed)
                case .input(let input) where areInputs: try list.append(input)
                case .listEnd:
                    files.append(try list.finish())
                    writer = nil
                default: throw invalid("the job must have --list exactly if the crawl has it")
                }
            }
        }
        return (files, columns)
    }

    func records(in block: Block) throws(StoreError) -> [MovedRecord] {
        let bytes = try read(block.bytes)
        var records: [MovedRecord] = []
        do throws(RowError) {
            var reader = unsafe RowReader(bytes.span.bytes)
            while !reader.isAtEnd { records.append(try MovedRecord.read(&reader)) }
        } catch {
            throw invalid("it has \(error.reason)")
        }
        guard records.allSatisfy({ $0.section == block.section }) else {
            throw invalid("it has a record in the wrong shard")
        }
        return records
    }

    package func invalid(_ reason: String) -> StoreError { .foreign(path: path, reason: reason) }

    /// Returns the summary's block.
    private mutating func findBlocks() throws(StoreError) -> Block {
        var offset = Self.header.count
        while true {
            let head = try read(offset..<offset + 8)
            let (number, length) = (Self.word(head[..<4]), Int(Self.word(head[4...])))
            let block = Block(section: Section(number: number), bytes: offset + 8..<offset + 8 + length)
            // Only the last block of a section is short, which bounds the memory of this list.
            guard length <= Self.blockBytesMax, number <= Section.summary.number,
                blocks.count <= Int(Section.summary.number) + offset / Self.blockBytes
            else { throw invalid("it has an invalid block") }
            guard block.section != .summary else { return block }
            blocks.append(block)
            offset = block.bytes.upperBound
        }
    }

    private mutating func add(_ wanted: HostOrder, _ name: String, _ policy: EngineConfiguration) {
        var order = wanted
        if order.delayMs ?? .max < policy.politeness.delayMs { order.delayMs = nil }
        if order.maxPages ?? 0 > policy.frontier.maxPagesPerDomain ?? .max { order.maxPages = nil }
        if order != wanted { refusedOverrides.append(name) }
        if !order.isEmpty(at: .now()) { overrides[name] = order }
    }

    private func read(_ range: Range<Int>) throws(StoreError) -> [UInt8] {
        let bytes: [UInt8]
        do throws(FileDescriptor.Failure) {
            bytes = try file.read(from: range.lowerBound, bytesMax: range.count)
        } catch {
            throw .io(path: path, reason: error.reason)
        }
        guard bytes.count == range.count else { throw invalid("it is truncated") }
        return bytes
    }

    private static func word(_ bytes: ArraySlice<UInt8>) -> UInt32 {
        bytes.reduce(0) { $0 << 8 | UInt32($1) }
    }

    private static func checked(_ counts: StoredCounts) throws(RowError) -> StoredCounts {
        let (ledger, counters) = (counts.ledger, counts.counters)
        var numbers = [ledger.done, ledger.dead, ledger.duplicates, counts.fetched, counts.receivedBytes]
        numbers += [counters.pages, counters.requests, counters.retries, counters.rendered]
        numbers += [counters.bytes, counters.wireBytes]
        numbers += (0..<6).map { counters.statusClasses[$0] }
        numbers += Array(counts.skips.values) + Array(counters.errors.values) + Array(counters.skips.values)
        for number in numbers { _ = try MovedRecord.bounded(number) }
        return counts
    }
}

extension MovedCrawl.Section {
    init(hostKey: UInt64) { self.init(number: UInt32(KeyLayout.shard(ofHostKey: hostKey))) }

    /// Whether its records become rows of a shard, or with nil of a run that has no shards.
    func belongs(to shards: ShardMap?) -> Bool {
        guard number <= UInt8.max else { return self == .everyShard }
        return shards.map { $0.shard(ofHostKey: UInt64(number) << 56) == $0.own } ?? true
    }
}

extension StoredCounts {
    /// Counts a URL that ended in the crawl that has moved.
    package mutating func add(settled fate: SeenRow.Fate) {
        switch fate {
        case .done: ledger.done += 1
        case .dead: ledger.dead += 1
        case .filtered(let reason): skip(reason)
        case .queued: preconditionFailure("a queued URL has not ended")
        }
        ledger.discovered += 1
    }
}
