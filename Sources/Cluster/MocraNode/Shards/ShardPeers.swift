import Foundation
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft

/// The calls between the owners of shards, over the Raft transport. A payload's first byte names the call.
struct ShardPeers: Sendable {
    enum Call: UInt8 {
        /// `LinkBatch`es. The response has one byte for each: 1 if it was committed.
        case links = 1
        /// A `ShardPoll`, to which the response is a list of `ShardReport`s. Both are JSON, but the
        /// response to a batch is not.
        case poll = 2
        /// An `EngineCall`.
        case engine = 3
        /// An `EngineCall` without a request, to which the response is a `RobotsHandover`.
        case robots = 4
        /// An `EngineCall` with a `ReferrerChain`. The response is the extended chain. Both are JSON.
        case referrers = 5
        /// An `AddressClaim`.
        case addresses = 6
        /// A shard's number (1 byte). The response is a JSON array with the node's `ShardCopy`, or null.
        case copy = 7
        /// No request. The response is the identity of the node's data directory.
        case disk = 8
        /// A `TaskCall`.
        case tasks = 9
        /// An `EngineCall` with a task's id. The response is a byte, followed by the task's result if any.
        case taskResult = 10
    }

    private static let linksTimeoutMs: Int = 5_000
    private static let pollTimeoutMs: Int = 2_000
    /// Below the 5 s for which a node waits after forwarding an API request.
    private static let referrersTimeoutMs: Int = 3_000

    let client: ControlClient

    /// Returns for each batch whether its receiver is known to have committed it.
    func send(_ batches: [LinkBatch], to member: MemberID) async -> [Bool] {
        let payload = [Call.links.rawValue] + LinkBatch.encode(batches)
        // The sender keeps the rows, and tries again.
        let receipts = try? await client.raft.call(member, payload, timeoutMs: Self.linksTimeoutMs)
        guard let receipts, receipts.count == batches.count else { return batches.map { _ in false } }
        return receipts.map { $0 == 1 }
    }

    /// The reply of each shard. Empty if the node did not respond, and the tasks may then be stored or not.
    func send(_ call: TaskCall, to member: MemberID) async -> [Int: TaskCall.Reply] {
        let payload = [Call.tasks.rawValue] + call.bytes
        // The caller sends the tasks again.
        let response = try? await client.raft.call(member, payload, timeoutMs: Self.linksTimeoutMs)
        return response.flatMap { try? TaskCall.replies(in: $0) } ?? [:]
    }

    /// Nil if the node did not respond.
    func send(_ claim: AddressClaim, to member: MemberID) async -> [NodeShare]? {
        let payload = [Call.addresses.rawValue] + claim.bytes
        // The next round claims the addresses again.
        let response = try? await client.raft.call(member, payload, timeoutMs: Self.pollTimeoutMs)
        return response.flatMap(claim.shares)
    }

    /// Nil if the shard's engine did not respond.
    func send(_ call: EngineCall, as kind: Call = .engine, timeoutMs: Int) async -> [UInt8]? {
        guard let owner = client.replica.read({ $0.shards?.shards[call.shard].owner }) else { return nil }
        // The calling engine tries again.
        let response = try? await client.raft.call(
            owner, [kind.rawValue] + call.bytes, timeoutMs: timeoutMs)
        return response?.isEmpty == false ? response : nil
    }

    /// What a node's cache holds of a shard. The outer optional is nil if the node did not respond.
    func copy(of shard: Int, on member: MemberID) async -> ShardCopy?? {
        let payload = [Call.copy.rawValue, UInt8(shard)]
        let response = try? await client.raft.call(member, payload, timeoutMs: Self.pollTimeoutMs)
        return response.flatMap { try? JSONDecoder().decode([ShardCopy?].self, from: Data($0)) }?.first
    }

    /// Returns the data directories among `disks` that no live node has.
    func missingDisks(among disks: Set<String>) async -> Set<String> {
        var missing = disks
        for (member, node) in client.replica.read(\.nodes) where node.isLive && !missing.isEmpty {
            // A node that does not respond cannot vouch for its output.
            let response = try? await client.raft.call(
                member, [Call.disk.rawValue], timeoutMs: Self.linksTimeoutMs)
            missing.remove(String(decoding: response ?? [], as: UTF8.self))
        }
        return missing
    }

    /// The robots.txt rules that a shard's owner has for each of these runs, as far as it responds in time.
    func robots(of shard: Int, runs: [String]) async -> [String: RobotsHandover] {
        let requestedAt = LoopInstant.now()
        var found: [String: RobotsHandover] = [:]
        for run in runs where requestedAt.milliseconds(to: .now()) < Self.pollTimeoutMs {
            let call = EngineCall(run: run, shard: shard, request: [])
            let bytes = await send(call, as: .robots, timeoutMs: Self.pollTimeoutMs)
            found[run] = bytes.flatMap { RobotsHandover($0, requestedAt: requestedAt) }
        }
        return found
    }

    /// Extends the referrer chain of each history. The chains are followed concurrently, so that a slow shard
    /// delays only those that pass through it.
    func followReferrers(_ runs: [String: [URLHistory]]) async -> [String: [URLHistory]] {
        await withTaskGroup(of: (run: String, index: Int, chain: ReferrerChain).self) { group in
            for (run, histories) in runs {
                for (index, history) in histories.enumerated() {
                    group.addTask { (run, index, await follow(history.referrers, run: run)) }
                }
            }
            var runs = runs
            for await (run, index, chain) in group { runs[run]?[index].referrers = chain }
            return runs
        }
    }

    /// Extends a chain from shard to shard, until it ends, a shard does not respond or the time is up.
    private func follow(_ chain: ReferrerChain, run: String) async -> ReferrerChain {
        let deadline = LoopInstant.now().advanced(byMs: Self.referrersTimeoutMs)
        var chain = chain
        while let (shard, request) = chain.continuation {
            let timeoutMs = LoopInstant.now().milliseconds(to: deadline)
            // After any failure, the chain names the shard in which it continues.
            guard timeoutMs > 0, let json = try? JSONEncoder().encode(request) else { break }
            let call = EngineCall(run: run, shard: shard, request: Array(json))
            guard let response = await send(call, as: .referrers, timeoutMs: timeoutMs),
                let extended = try? JSONDecoder().decode(ReferrerChain.self, from: Data(response))
            else { break }
            chain = extended
        }
        return chain
    }

    /// Returns a report for every shard. One whose owner does not respond is not open.
    func poll(_ request: ShardPoll) async -> [ShardReport] {
        await gather(1) { [try await ask(request, of: $0)] }[0]
    }

    /// As above for each poll, with one request to each node.
    func poll(_ polls: [ShardPoll]) async -> [[ShardReport]] {
        // Numbers and strings always encode.
        let request = (try? JSONEncoder().encode(ShardPoll(batch: polls))).map { [Call.poll.rawValue] + $0 }
        return await gather(polls.count) { member in
            let response = try await client.raft.call(member, request ?? [], timeoutMs: Self.pollTimeoutMs)
            let shards = try ShardBatchReport.decode(response)
            return polls.indices.map { position in shards.map { $0.report(at: position) } }
        }
    }

    /// Asks all owners at once. `ask` returns a node's reports for each of `count` polls.
    private func gather(_ count: Int, _ ask: @escaping @Sendable (MemberID) async throws -> [[ShardReport]])
        async -> [[ShardReport]]
    {
        let (table, nodes) = client.replica.read { ($0.shards, $0.nodes) }
        let owners = table?.shards.map(\.owner) ?? []
        let silent = owners.enumerated().map { shard, owner in
            let node = owner.flatMap { nodes[$0]?.profile.name }
            return ShardReport(
                shard: shard, problem: node.map { "node \($0) does not respond" } ?? "it has no node")
        }
        var reports = Array(repeating: silent, count: count)
        await withTaskGroup(of: (MemberID, [[ShardReport]]?).self) { group in
            // After an error, the reports above say that the node did not respond.
            for member in Set(owners.compactMap(\.self)) {
                group.addTask { (member, try? await ask(member)) }
            }
            for await case (let member, let found?) in group {
                for (position, found) in found.enumerated() {
                    for report in found
                    where owners.indices.contains(report.shard) && owners[report.shard] == member {
                        reports[position][report.shard] = report
                    }
                }
            }
        }
        return reports
    }

    private func ask(_ request: ShardPoll, of member: MemberID) async throws -> [ShardReport] {
        let payload = [Call.poll.rawValue] + (try JSONEncoder().encode(request))
        let response = try await client.raft.call(member, payload, timeoutMs: Self.pollTimeoutMs)
        return try JSONDecoder().decode([ShardReport].self, from: Data(response))
    }
}

/// A request from one engine of a run to that of another shard.
///
/// ```
/// shard (1 byte) | the run's id | 0 | request
/// ```
struct EngineCall: Sendable {
    let run: String
    let shard: Int
    let request: [UInt8]

    var bytes: [UInt8] { [UInt8(shard)] + run.utf8 + [0] + request }
}

extension EngineCall {
    init?(_ bytes: [UInt8]) {
        guard let shard = bytes.first, let end = bytes.dropFirst().firstIndex(of: 0) else { return nil }
        self.init(
            run: String(decoding: bytes[1..<end], as: UTF8.self), shard: Int(shard),
            request: Array(bytes[(end + 1)...]))
    }
}
