import MocraEngine
import MocraRaft

/// The caller of an operation on the Raft thread.
typealias RaftWaiter<Value: Sendable> = CheckedContinuation<Result<Value, ClusterError>, Never>

/// This node's proposals and reads that wait for a quorum, with their retries and deadlines.
struct PendingRequests {
    private struct Write {
        let bytes: [UInt8]
        let startUs: Int64
        let waiter: RaftWaiter<[UInt8]>
        var retryAtMs: Int64
    }

    private static let countMax = 1 << 16
    private static let bytesMax = 256 << 20

    private let options: RaftOptions
    private let client = UInt64.random(in: 0 ... .max)
    private var writes: [UInt64: Write] = [:]
    private var byteCount = 0
    /// No write below this sequence number is pending.
    private var floor: UInt64 = 0
    private var nextSequence: UInt64 = 0
    /// In ticket order, which is also deadline order.
    private var reads: [(ticket: UInt64, startMs: Int64, waiter: RaftWaiter<Void>)] = []
    private var finished: [(waiter: RaftWaiter<[UInt8]>, result: [UInt8])] = []
    private(set) var commitDurations = DurationHistogram()

    init(_ options: RaftOptions) { self.options = options }

    mutating func propose(
        _ command: [UInt8], _ waiter: RaftWaiter<[UInt8]>, to core: inout RaftCore, nowUs: Int64
    ) {
        guard writes.count < Self.countMax, byteCount < Self.bytesMax else {
            return waiter.resume(returning: .failure(.unavailable("too many writes are waiting for Raft")))
        }
        while floor < nextSequence, writes[floor] == nil { floor += 1 }
        let bytes = Proposal(client: client, sequence: nextSequence, floor: floor, command: command).bytes
        let retryAtMs = submit(bytes, to: &core, nowMs: nowUs / 1_000)
        writes[nextSequence] = Write(bytes: bytes, startUs: nowUs, waiter: waiter, retryAtMs: retryAtMs)
        nextSequence += 1
        byteCount += bytes.count
    }

    mutating func read(_ waiter: RaftWaiter<Void>, from core: inout RaftCore, nowMs: Int64) {
        guard reads.count < Self.countMax else {
            return waiter.resume(returning: .failure(.unavailable("too many reads are waiting for Raft")))
        }
        reads.append((core.requestRead(), nowMs, waiter))
    }

    /// Submits the writes that may have been lost. After a change of leader, that is all of them.
    mutating func retry(all: Bool, to core: inout RaftCore, nowMs: Int64) {
        for sequence in writes.filter({ all || $0.value.retryAtMs <= nowMs }).keys.sorted() {
            guard let bytes = writes[sequence]?.bytes else { continue }
            let retryAtMs = submit(bytes, to: &core, nowMs: nowMs)
            writes[sequence]?.retryAtMs = retryAtMs
        }
    }

    /// Returns the time of the next attempt.
    private func submit(_ bytes: [UInt8], to core: inout RaftCore, nowMs: Int64) -> Int64 {
        do throws(RaftError) {
            try core.propose(bytes)
        } catch {
            return nowMs
        }
        // Only the end of its term can lose an entry that the leader has appended.
        return core.role == .leader ? .max : nowMs + Int64(options.electionTimeoutMs / 2)
    }

    mutating func didApply(_ proposal: Proposal, result: [UInt8], nowUs: Int64) {
        guard proposal.client == client, let write = writes.removeValue(forKey: proposal.sequence) else {
            return
        }
        byteCount -= write.bytes.count
        commitDurations.add(us: Int(max(0, nowUs - write.startUs)))
        finished.append((write.waiter, result))
    }

    /// Resumes the callers of applied writes, and of reads up to `readableTicket`.
    mutating func resume(readableTicket: UInt64?) {
        for (waiter, result) in finished { waiter.resume(returning: .success(result)) }
        finished.removeAll(keepingCapacity: true)
        guard let readableTicket else { return }
        finishReads(reads.prefix { $0.ticket <= readableTicket }.count, .success(()))
    }

    mutating func expire(nowMs: Int64, hasLeader: Bool) {
        let cause = hasLeader ? "no Raft quorum responded in time" : "the cluster has no leader"
        fail(startedByMs: nowMs - Int64(options.requestTimeoutMs), cause)
    }

    mutating func fail(startedByMs limitMs: Int64 = .max, _ cause: String) {
        resume(readableTicket: nil)
        for (sequence, write) in writes.filter({ $0.value.startUs / 1_000 <= limitMs }) {
            writes[sequence] = nil
            byteCount -= write.bytes.count
            write.waiter.resume(
                returning: .failure(.unavailable("\(cause); the write may still take effect")))
        }
        finishReads(reads.prefix { $0.startMs <= limitMs }.count, .failure(.unavailable(cause)))
    }

    private mutating func finishReads(_ count: Int, _ result: Result<Void, ClusterError>) {
        for read in reads[..<count] { read.waiter.resume(returning: result) }
        reads.removeFirst(count)
    }
}
