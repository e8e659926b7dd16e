import MocraFastPath
import Synchronization
import TestSupport

@testable import MocraCore
@testable import MocraEngine

/// An in-memory broker partition, with fault injection.
final class MemoryLog: JournalLog {
    enum Fault: CaseIterable {
        case lostRecord, lostAcknowledgement, delayed, duplicated
    }

    struct State {
        var start: Int64 = 0
        var records: [[UInt8]] = []
        /// Appends that timed out, and that the broker has yet to store.
        var delayed: [[UInt8]] = []
        var trimmed: [[UInt8]] = []

        var end: Int64 { start + Int64(records.count) }
    }

    let state = Mutex(State())
    /// Runs before each append, and chooses its fault.
    private let beforeAppend: @Sendable () -> Fault?

    init(beforeAppend: @escaping @Sendable () -> Fault? = { nil }) { self.beforeAppend = beforeAppend }

    func offsets() -> Range<Int64> { state.withLock { $0.start..<$0.end } }

    func append(_ record: [UInt8]) throws(JournalError) -> Int64 {
        let fault = beforeAppend()
        let offset = state.withLock { state in
            switch fault {
            case nil, .lostAcknowledgement: state.records.append(record)
            case .duplicated: state.records += [record, record]
            case .delayed: state.delayed.append(record)
            case .lostRecord: break
            }
            return state.end - 1
        }
        guard fault == nil || fault == .duplicated else { throw .unavailable("timed out") }
        return offset
    }

    func read(from offset: Int64) throws(JournalError) -> [[UInt8]] {
        try state.withLock { state throws(JournalError) in
            guard state.start...state.end ~= offset else { throw .unavailable("offset out of range") }
            return Array(state.records[Int(offset - state.start)...].prefix(7))
        }
    }

    func trim(before offset: Int64) {
        state.withLock { state in
            state.trimmed += state.records.prefix(Int(max(0, offset - state.start)))
            state.records.removeFirst(Int(max(0, offset - state.start)))
            state.start = max(state.start, offset)
        }
    }

    /// Like a Kafka broker that crashes before it has checkpointed a trim.
    func restoreTrimmed(_ count: Int) {
        state.withLock { state in
            let restored = Array(state.trimmed.suffix(count))
            state.trimmed.removeLast(restored.count)
            (state.start, state.records) = (state.start - Int64(restored.count), restored + state.records)
        }
    }

    /// Like a broker that acknowledges before it syncs, after a power cut.
    func loseTail(_ count: Int) { state.withLock { $0.records = Array($0.records.dropLast(count)) } }

    func storeDelayedRecord() {
        state.withLock { state in
            if let record = state.delayed.popLast() { state.records.append(record) }
        }
    }
}

/// A node's view of a journal, which can be cut off from the broker.
struct RemoteLog: JournalLog {
    let base: MemoryLog
    let isCutOff: @Sendable () -> Bool

    func offsets() throws(JournalError) -> Range<Int64> { try connected().offsets() }
    func append(_ record: [UInt8]) throws(JournalError) -> Int64 { try connected().append(record) }
    func read(from offset: Int64) throws(JournalError) -> [[UInt8]] { try connected().read(from: offset) }
    func trim(before offset: Int64) throws(JournalError) { try connected().trim(before: offset) }

    private func connected() throws(JournalError) -> MemoryLog {
        if isCutOff() { throw .unavailable("no route to the broker") }
        return base
    }
}

extension ShardJournal {
    /// With records and snapshots so small that a few commits exercise chunks and trimming.
    convenience init(
        _ log: any JournalLog, shard: Int = 0, local: any Store = MemoryStore(), cluster: UInt64 = 1
    ) {
        var options = Options {}
        (options.chunkBytes, options.snapshotBytesMin) = (400, 2_000)
        self.init(shard: shard, cluster: cluster, log: log, local: local, options: options)
    }

    func catchUp(toAtLeast sequence: UInt64) throws(JournalError) {
        try catchUp(with: JournalHistory(sequence: sequence))
    }

    /// The shard's rows in this node's copy.
    func contents() throws -> [UInt8] {
        var scan = ShardScan(keys)
        return try scan.read(from: local, bytes: .max).journalPayload
    }
}

func epoch(_ counter: UInt64) -> FencingToken { FencingToken(generation: 1, counter: counter) }
