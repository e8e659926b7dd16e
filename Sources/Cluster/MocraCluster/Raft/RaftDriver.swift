import Dispatch
import Logging
import MocraRaft
import NIOCore

/// The Raft thread's root object. It owns the timer, and connects the inbox, the transport and the replica.
///
/// Confined to the Raft event loop.
final class RaftDriver: PeerTransportDelegate, @unchecked Sendable {
    let transport: PeerTransport
    private(set) var identity: RaftStore.Identity?
    /// Nil while the node is unjoined, and after it has retired, failed or stopped.
    private(set) var replica: RaftReplica?
    private(set) var failure: ClusterError?
    var foundingAttempts = 0

    private let setup: RaftSetup
    private let shared: RaftShared
    private let server: PeerRequestServer
    private var policy: MembershipPolicy
    private var reporter: RaftReporter
    private let incarnation = UInt64.random(in: 0 ... .max)
    private let snapshotQueue = DispatchQueue(label: "mocra.raft.snapshot")
    /// Addresses to try while no leader is known.
    private var seeds: Set<String>
    private var timer: (task: Scheduled<Void>, atMs: Int64)?
    private var nextTickMs: Int64 = 0
    private var isAdvanceRequested = false
    private var isRunning = false

    private var options: RaftOptions { setup.options }

    init(_ setup: RaftSetup, shared: RaftShared, membership: MembershipClient, loop: any EventLoop) {
        self.setup = setup
        self.shared = shared
        transport = PeerTransport(setup.options, tls: setup.tls, loop: loop, log: setup.logger)
        server = PeerRequestServer(shared, membership: membership)
        policy = MembershipPolicy(setup.options, transport: transport)
        reporter = RaftReporter(setup, shared: shared)
        seeds = Set(setup.options.peers)
        transport.delegate = self
    }

    // MARK: Life cycle

    /// Replays the committed log. A failure here is thrown instead of reported to `onFailure`.
    func start(_ contents: RaftStore.Contents?) throws(ClusterError) {
        identity = contents?.identity
        if let contents, contents.identity.retirement == nil {
            replica = try RaftReplica(contents, log: setup.log, state: setup.state, options: options)
        }
        advance()
        if let failure { throw failure }
        isRunning = true
        armTimer()
    }

    func stop() {
        halt("the node is stopping")
        run(shared.inbox.close())
        publish()
        snapshotQueue.sync {}
    }

    private func halt(_ cause: String) {
        isRunning = false
        timer?.task.cancel()
        timer = nil
        replica?.pending.fail(cause)
        replica = nil
        transport.close()
    }

    /// Stops the member if `body` fails: after a failed write or apply, its state is unknown.
    func attempt(_ body: () throws(ClusterError) -> Void) {
        do throws(ClusterError) {
            try body()
        } catch {
            guard failure == nil else { return }
            let wasRunning = isRunning
            failure = error
            halt(error.description)
            publish()
            if wasRunning { setup.onFailure(error) }
        }
    }

    /// Becomes a member: the founder, or a learner admitted through the peer at `address`.
    func adopt(_ member: MemberIdentity, through address: String?) throws(ClusterError) {
        // Join requests to several peers may all succeed, so a repeated admission is ignored.
        if identity?.member.clusterID == member.clusterID, identity?.member.id == member.id { return }
        try checkUnjoined()
        guard isRunning else { throw failure ?? RaftInbox.closed }
        let adopted = RaftStore.Identity(
            clusterName: options.clusterName, nodeName: options.nodeName, member: member)
        var stored = StoredState()
        if let address {
            seeds.insert(address)
        } else {
            let founder = Membership.Member(
                id: member.id, name: options.nodeName, address: options.advertised, isVoter: true)
            stored.hardState = HardState(term: 1, commit: 1)
            stored.entries = [Entry(term: 1, index: 1, payload: .membership(Membership(members: [founder])))]
        }
        attempt { () throws(ClusterError) in
            try setup.log.save(adopted, hardState: stored.hardState, appending: stored.entries)
            let contents = RaftStore.Contents(identity: adopted, stored: stored, snapshotData: [])
            replica = try RaftReplica(contents, log: setup.log, state: setup.state, options: options)
            identity = adopted
        }
        advance()
        if let failure { throw failure }
        connectToPeers()
        setup.logger.info(
            address == nil ? "Founded a cluster" : "Joined the cluster",
            metadata: ["cluster_id": "\(member.clusterID)"])
    }

    /// Permanently stops acting as a member.
    func retire(_ reason: String) {
        guard var retired = identity, replica != nil else { return }
        retired.retirement = reason
        identity = retired
        replica?.pending.fail(reason)
        replica = nil
        setup.logger.error("This node is no longer a member", metadata: ["reason": "\(reason)"])
        attempt { () throws(ClusterError) in try setup.log.save(retired) }
        publish()
    }

    func didFailToJoin(through peer: String, _ error: ClusterError) {
        if identity == nil { reporter.didFailToJoin(through: peer, error) }
    }

    func member() throws(ClusterError) -> RaftReplica {
        if let replica { return replica }
        if let reason = failure?.description ?? identity?.retirement { throw .unavailable(reason) }
        throw isRunning
            ? .unavailable("node \"\(options.nodeName)\" has not joined a cluster") : RaftInbox.closed
    }

    func checkUnjoined() throws(ClusterError) {
        guard let identity else { return }
        throw .refused(
            identity.retirement
                ?? "node \"\(options.nodeName)\" already belongs to the cluster \(identity.member.clusterID)")
    }

    // MARK: Input

    func drainInbox() {
        requestAdvance()
        run(shared.inbox.take())
    }

    private func run(_ jobs: [RaftInbox.Job]) {
        let nowUs = RaftClock.nowUs
        for job in jobs {
            switch job {
            case .propose(let command, let waiter):
                guard let replica = member(orFail: waiter) else { continue }
                replica.pending.propose(command, waiter, to: &replica.core, nowUs: nowUs)
            case .read(let waiter):
                guard let replica = member(orFail: waiter) else { continue }
                replica.pending.read(waiter, from: &replica.core, nowMs: nowUs / 1_000)
            case .run(let body):
                body(self)
            }
        }
    }

    private func member<Value>(orFail waiter: RaftWaiter<Value>) -> RaftReplica? {
        do throws(ClusterError) {
            return try member()
        } catch {
            waiter.resume(returning: .failure(error))
            return nil
        }
    }

    var handshake: HandshakeMachine {
        let own = PeerHello(
            lane: .raft, clusterName: options.clusterName, nodeName: options.nodeName,
            address: options.advertised, incarnation: incarnation,
            electionTimeoutMs: options.electionTimeoutMs, hasPeers: !options.peers.isEmpty,
            member: identity?.member, region: options.region)
        return HandshakeMachine(
            own: own, retirement: identity?.retirement,
            membership: replica?.applied.membership ?? Membership(), appliedIndex: replica?.applied.index ?? 0
        )
    }

    func receive(_ body: Message.Body, term: UInt64, from member: MemberID) {
        guard let replica else { return }
        requestAdvance()
        replica.core.step(Message(from: member, to: replica.identity.id, term: term, body: body))
    }

    func receive(
        _ request: PeerRequest, on connection: PeerConnection, reply: @escaping PeerConnection.Completion
    ) {
        do throws(ClusterError) {
            try server.serve(request, on: connection, self, reply: reply)
        } catch {
            reply(PeerResponse(error))
        }
    }

    // MARK: Requests to members

    func request(
        _ request: PeerRequest, to id: MemberID, lane: PeerHello.Lane, timeoutMs: Int,
        completion: @escaping PeerConnection.Completion
    ) {
        guard
            let address = transport.link(to: id, .raft)?.peer?.address
                ?? replica?.core.membership[id]?.address
        else { return completion(.unavailable("member \(id) is not known to this node")) }
        let target = PeerConnection.Target(address: address, lane: lane, member: id)
        transport.request(request, to: target, timeoutMs: timeoutMs, completion: completion)
    }

    func askLeader(_ request: PeerRequest, completion: @escaping PeerConnection.Completion) {
        guard let leader = replica?.core.leader, leader != replica?.core.id else {
            return completion(decide(request))
        }
        self.request(
            request, to: leader, lane: .raft, timeoutMs: options.electionTimeoutMs, completion: completion)
    }

    func decide(_ request: PeerRequest) -> PeerResponse {
        guard let replica else { return .unavailable("the cluster has no leader") }
        requestAdvance()
        return policy.decide(request, &replica.core, nowMs: RaftClock.nowMs)
    }

    // MARK: Output

    /// Schedules one `advance` after all input of this event loop turn. Call it before giving the core input,
    /// because it also updates the core's clock.
    func requestAdvance() {
        guard !isAdvanceRequested, isRunning else { return }
        isAdvanceRequested = true
        replica?.core.tick(nowMs: RaftClock.nowMs)
        transport.loop.execute { [self] in
            isAdvanceRequested = false
            advance()
        }
    }

    func advance() {
        if let replica {
            replica.core.tick(nowMs: RaftClock.nowMs)
            attempt { () throws(ClusterError) in
                try replica.advance(send: { send($0, replica) }, didApply: publish)
                replica.snapshotIfDue(on: snapshotQueue, inbox: shared.inbox)
            }
            if replica.isRemoved { retire(HandshakeMachine.removal(of: options.nodeName)) }
        }
        publish()
        armTimer()
    }

    private func send(_ messages: [Message], _ replica: RaftReplica) {
        for message in messages {
            if case .snapshot = message.body {
                sendSnapshot(to: message.to, term: message.term)
            } else if !transport.send(message) {
                replica.core.reportUnreachable(message.to)
            }
        }
        transport.flush()
    }

    private func sendSnapshot(to follower: MemberID, term: UInt64) {
        // Encoding a snapshot for a follower that is down would be wasted work.
        guard transport.link(to: follower, .raft) != nil else {
            replica?.core.reportSnapshot(to: follower, succeeded: false)
            return
        }
        let sender = SnapshotSender(inbox: shared.inbox, follower: follower, term: term)
        Task { [logger = setup.logger] in
            var succeeded = true
            do throws(ClusterError) {
                try await sender.send()
            } catch {
                succeeded = false
                logger.warning(
                    "Sending a Raft snapshot failed",
                    metadata: ["member": "\(follower)", "reason": "\(error)"])
            }
            sender.inbox.post(
                .run { [succeeded] driver in
                    guard driver.replica?.core.term == term else { return }
                    driver.replica?.core.reportSnapshot(to: follower, succeeded: succeeded)
                })
        }
    }

    private func publish() { reporter.publish(identity, replica, transport, failure: failure) }

    // MARK: Time

    private func armTimer() {
        let atMs = min(nextTickMs, replica?.core.nextDeadlineMs ?? .max)
        guard isRunning, atMs < timer?.atMs ?? .max else { return }
        timer?.task.cancel()
        // The minimum delay lets the loop poll first, however long the last fsync took.
        let delayMs = max(1, atMs - RaftClock.nowMs)
        let task = transport.loop.scheduleTask(in: .milliseconds(delayMs)) { [self] in
            timer = nil
            let nowMs = RaftClock.nowMs
            if nowMs >= nextTickMs { tick(nowMs: nowMs) }
            advance()
        }
        timer = (task, atMs)
    }

    private func tick(nowMs: Int64) {
        let intervalMs = max(1, min(options.heartbeatMs, options.electionTimeoutMs / 4))
        nextTickMs = nowMs + Int64(intervalMs)
        transport.tick(elapsedMs: intervalMs, nowMs: nowMs)
        server.tick(nowMs: nowMs)
        reporter.updateWarnings(replica, transport)
        guard let replica else { return }
        replica.core.tick(nowMs: nowMs)
        replica.pending.expire(nowMs: nowMs, hasLeader: replica.core.leader != nil)
        replica.pending.retry(all: false, to: &replica.core, nowMs: nowMs)
        policy.tick(&replica.core, nowMs: nowMs)
        connectToPeers()
    }

    /// Every member connects to every other, so that an election needs no handshakes and each knows the
    /// others' health. Without a leader, the known addresses may be stale, so the seeds are tried too.
    private func connectToPeers() {
        guard let replica else { return }
        let members = replica.core.membership.members
        for member in members where member.id != replica.identity.id {
            transport.connect(to: member.address, member: member.id)
        }
        guard replica.core.leader == nil else { return }
        for seed in seeds where !members.contains(where: { $0.address == seed }) {
            transport.connect(to: seed, member: nil)
        }
    }
}
