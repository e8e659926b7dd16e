import Dispatch
import MocraRaft

/// Streams a fresh snapshot to a follower. One chunk is in flight at a time, which bounds the backlog.
struct SnapshotSender: Sendable {
    /// Generous, because the follower installs the snapshot soon after the last chunk. Keepalives detect a
    /// dead follower sooner.
    private static let chunkTimeoutMs = 60_000

    let inbox: RaftInbox
    let follower: MemberID
    let term: UInt64

    func send() async throws(ClusterError) {
        let (metadata, encode) = try await inbox.run { driver throws(ClusterError) in
            let replica = try driver.member()
            // The core must have no unfinished work, or its metadata and the state could differ.
            driver.advance()
            return (replica.core.snapshotMetadata(), replica.applied.capture())
        }
        let (data, checksum) = await withCheckedContinuation { continuation in
            DispatchQueue.global().async {
                let data = encode()
                continuation.resume(returning: (data, RaftStore.checksum(of: data)))
            }
        }
        for start in stride(from: 0, to: data.count, by: RaftStore.chunkBytes) {
            let end = min(start + RaftStore.chunkBytes, data.count)
            let chunk = SnapshotChunk(
                term: term, metadata: metadata, offset: UInt64(start), data: Array(data[start..<end]),
                checksum: end == data.count ? checksum : [])
            try await inbox.request { driver, completion in
                guard driver.replica?.core.term == term else {
                    return completion(.unavailable("the term has ended"))
                }
                driver.request(
                    .snapshot(chunk), to: follower, lane: .bulk, timeoutMs: Self.chunkTimeoutMs,
                    completion: completion)
            }
        }
    }
}

/// Reassembles one snapshot at a time.
struct SnapshotReceiver {
    private static let bytesMax = 4 << 30
    private static let idleMsMax: Int64 = 120_000

    private var current: (term: UInt64, metadata: SnapshotMetadata, lastChunkMs: Int64)?
    private var data: [UInt8] = []

    /// Returns the snapshot after its last chunk.
    mutating func add(_ chunk: SnapshotChunk, nowMs: Int64) throws(ClusterError) -> [UInt8]? {
        if chunk.offset == 0, chunk.term >= current?.term ?? 0 {
            current = (chunk.term, chunk.metadata, nowMs)
            data = []
        }
        guard current?.term == chunk.term, current?.metadata == chunk.metadata, chunk.offset == data.count
        else { throw .refused("a snapshot chunk is out of order") }
        guard data.count + chunk.data.count <= Self.bytesMax else {
            throw .refused("the snapshot exceeds 4 GiB")
        }
        data += chunk.data
        current?.lastChunkMs = nowMs
        guard !chunk.checksum.isEmpty else { return nil }
        defer { self = SnapshotReceiver() }
        guard RaftStore.checksum(of: data) == chunk.checksum else {
            throw .refused("the snapshot fails its checksum")
        }
        return data
    }

    /// Frees a transfer that its sender has abandoned.
    mutating func expire(nowMs: Int64) {
        if let current, nowMs - current.lastChunkMs > Self.idleMsMax { self = SnapshotReceiver() }
    }
}
