import Foundation
import MocraRaft

/// Founding, joining and membership requests, as seen from the node that makes them.
struct MembershipClient: Sendable {
    let inbox: RaftInbox
    let options: RaftOptions
    /// The id under which this node founds or joins. Keeping it makes a repeated join request idempotent.
    /// It fits a JSON number.
    private let newID = MemberID.random(in: 1..<1 << 53)

    init(inbox: RaftInbox, options: RaftOptions) {
        self.inbox = inbox
        self.options = options
    }

    private var changeTimeoutMs: Int { 4 * options.electionTimeoutMs }

    // MARK: Unjoined nodes

    func found() async throws(ClusterError) {
        // While this is set, the node refuses probes, so that two nodes cannot found at once.
        try await inbox.run { driver throws(ClusterError) in
            try driver.checkUnjoined()
            driver.foundingAttempts += 1
        }
        defer { inbox.post(.run { $0.foundingAttempts -= 1 }) }
        let refusals = await withTaskGroup(of: String?.self) { group in
            for peer in options.peers {
                group.addTask {
                    do throws(ClusterError) {
                        try await request(.probe, at: peer, timeoutMs: changeTimeoutMs)
                    } catch {
                        if case .refused(let reason) = error { return reason }
                    }
                    return nil
                }
            }
            var refusals: [String] = []
            for await case let reason? in group { refusals.append(reason) }
            return refusals
        }
        if let reason = refusals.min() { throw .refused("cannot found a cluster: \(reason)") }
        let identity = MemberIdentity(
            clusterID: UUID().uuidString.lowercased(), generation: 1, id: newID, joinedIndex: 1)
        try await inbox.run { driver throws(ClusterError) in try driver.adopt(identity, through: nil) }
    }

    func join(_ address: String) async throws(ClusterError) {
        try await inbox.run { driver throws(ClusterError) in try driver.checkUnjoined() }
        let response = try await request(
            .join(newID, name: options.nodeName, address: options.advertised), at: address,
            timeoutMs: changeTimeoutMs + options.electionTimeoutMs)
        guard case .admitted(let identity) = response, identity.id == newID else {
            throw .refused("the node at \(address) sent an invalid response")
        }
        try await inbox.run { driver throws(ClusterError) in try driver.adopt(identity, through: address) }
    }

    /// Keeps asking one peer until this node is a member or the task is cancelled.
    ///
    /// It gives up if its name stays in use: it would otherwise replace the real member at that member's next
    /// restart. A wiped node's old member counts as live for two election timeouts at most.
    func keepJoining(through peer: String) async {
        var duplicateSinceMs: Int64?
        while !Task.isCancelled, (try? await inbox.run { $0.identity == nil }) == true {
            do throws(ClusterError) {
                return try await join(peer)
            } catch {
                inbox.post(.run { $0.didFailToJoin(through: peer, error) })
                if case .refused(let reason) = error, reason.contains(MembershipPolicy.duplicatePrefix) {
                    let sinceMs = duplicateSinceMs ?? RaftClock.nowMs
                    duplicateSinceMs = sinceMs
                    if RaftClock.nowMs - sinceMs > 5 * options.electionTimeoutMs { return }
                }
            }
            try? await Task.sleep(for: .milliseconds(options.electionTimeoutMs / 4))
        }
    }

    // MARK: Members

    func invite(_ address: String) async throws(ClusterError) {
        try await inbox.run { driver throws(ClusterError) in _ = try driver.member() }
        try await request(.invite, at: address, timeoutMs: changeTimeoutMs + 2 * options.electionTimeoutMs)
    }

    /// Has the leader add a node that asked this member.
    func admit(_ id: MemberID, name: String, address: String) async throws(ClusterError) -> MemberIdentity {
        try await pursue(.join(id, name: name, address: address)) { driver throws(ClusterError) in
            let replica = try driver.member()
            guard replica.applied.membership[id]?.name == name else { return nil }
            var identity = replica.identity
            (identity.id, identity.joinedIndex) = (id, replica.applied.index)
            return identity
        }
    }

    func remove(_ id: MemberID) async throws(ClusterError) {
        try await inbox.submit { .read($0) }
        try await inbox.run { driver throws(ClusterError) in
            guard try driver.member().applied.membership[id] != nil else {
                throw .refused("the cluster has no member \(id)")
            }
        }
        _ = try await pursue(.remove(id)) { driver throws(ClusterError) -> Bool? in
            if driver.identity?.member.id == id, driver.identity?.retirement != nil { return true }
            return try driver.member().applied.membership[id] == nil ? true : nil
        }
    }

    func transferLeadership(to target: MemberID?) async throws(ClusterError) {
        try await inbox.submit { .read($0) }
        let old = try await inbox.run { driver throws(ClusterError) in try driver.member().core.leader }
        try await transferLeadership(from: old, to: target, timeoutMs: changeTimeoutMs)
    }

    /// Gives up the leadership before a stop, so that the others need not wait for an election timeout.
    func handOver() async throws(ClusterError) {
        let own = try await inbox.run { driver throws(ClusterError) in
            let replica = try driver.member()
            let hasSuccessor = replica.core.membership.members.contains {
                $0.isVoter && driver.transport.isHealthy($0.id, nowMs: RaftClock.nowMs)
            }
            return replica.core.role == .leader && hasSuccessor ? replica.core.id : nil
        }
        guard let own else { return }
        try await transferLeadership(from: own, to: nil, timeoutMs: options.electionTimeoutMs)
    }

    private func transferLeadership(
        from old: MemberID?, to target: MemberID?, timeoutMs: Int
    ) async throws(ClusterError) {
        _ = try await pursue(.transfer(target), timeoutMs: timeoutMs) {
            driver throws(ClusterError) -> Bool? in
            guard let leader = try driver.member().core.leader else { return nil }
            return (target == nil ? leader != old : leader == target) ? true : nil
        }
    }

    /// Repeats an idempotent request to the leader until `outcome` sees its effect on this node.
    private func pursue<Value: Sendable>(
        _ request: PeerRequest, timeoutMs: Int? = nil,
        until outcome: @escaping @Sendable (RaftDriver) throws(ClusterError) -> Value?
    ) async throws(ClusterError) -> Value {
        let deadlineMs = RaftClock.nowMs + Int64(timeoutMs ?? changeTimeoutMs)
        var cause = "the change did not complete in time, but it may still take effect"
        while true {
            if let value = try await inbox.run(outcome) { return value }
            guard RaftClock.nowMs < deadlineMs, !Task.isCancelled else { throw .unavailable(cause) }
            do throws(ClusterError) {
                try await inbox.request { driver, completion in
                    // If the leader has changed since the check, a second transfer would undo the first.
                    guard (try? outcome(driver)) == nil else { return completion(.done) }
                    driver.askLeader(request, completion: completion)
                }
            } catch {
                guard case .unavailable(let reason) = error else { throw error }
                cause = reason
            }
            try? await Task.sleep(for: .milliseconds(max(5, options.heartbeatMs / 5)))
        }
    }

    @discardableResult
    private func request(
        _ request: PeerRequest, at address: String, timeoutMs: Int
    ) async throws(ClusterError) -> PeerResponse {
        try await inbox.request { driver, completion in
            driver.transport.request(
                request, to: PeerConnection.Target(address: address, lane: .single), timeoutMs: timeoutMs,
                completion: completion)
        }
    }
}
