import Glibc
import Logging
import MocraBrokers
import MocraCluster
import MocraEngine
import MocraRaft
import Synchronization

/// The parts of a node that all its shards use.
final class ShardContext: Sendable {
    let count: Int
    let client: ControlClient
    let manager: RunManager
    let lease: NodeLease
    /// The node's copies of shards.
    let cache: any Store
    let reclaimer: SpaceReclaimer?
    let broker: JournalBroker
    let probe: BrokerProbe
    let outputs: ShardOutputs
    /// The identity of the node's data directory.
    let disk: String
    let courier: LinkForwarder
    let poller: ShardPoller
    let shares: LimitShares
    let addressShares: AddressShares
    let runCounts: ShardedRunCounts
    let handover: HandoverWindow = HandoverWindow()
    /// Ends the node.
    let fail: @Sendable (NodeError) -> Void
    /// Whether an operator has paused this node.
    let isPaused: Atomic<Bool> = Atomic(false)
    /// The run of each stream, as far as this node has looked it up.
    let standingRuns: Mutex<[NodeStreams.Name: String]> = Mutex([:])
    /// The hosts whose override has changed since the running engines were last told.
    private let changedHosts: Mutex<Set<String>> = Mutex([])
    /// By run, each with its `ControlRun.resumes`, since a resume may change the record.
    private let plans: Mutex<[String: (resumes: Int?, plan: SharedRunPlan)]> = Mutex([:])
    private let hasWarned: Atomic<Bool> = Atomic(false)

    /// Returns nil if `raft.shards` is 0 or no broker is configured for the journals.
    init?(
        name: String, _ client: ControlClient, _ manager: RunManager, _ lease: NodeLease,
        onFailure: @escaping @Sendable (NodeError) -> Void
    ) throws(NodeError) {
        let configuration = manager.setup.configuration
        do throws(BrokerError) {
            guard configuration.raft.shards > 0, let broker = try JournalBroker(configuration, name: name)
            else { return nil }
            self.broker = broker
        } catch {
            throw .configuration("\(error)")
        }
        do throws(StoreError) {
            disk = try Incarnation.identity(of: manager.files.path)
            cache = try ShardStore.openCache(configuration)
        } catch {
            throw .store(error)
        }
        reclaimer = (cache as? RocksDBStore).map(SpaceReclaimer.init)
        count = configuration.raft.shards
        self.client = client
        self.manager = manager
        self.lease = lease
        probe = BrokerProbe(broker, shards: count, leaseMs: configuration.raft.leaseMs)
        outputs = ShardOutputs(manager, client)
        courier = LinkForwarder(client)
        poller = ShardPoller(client)
        shares = LimitShares(client)
        addressShares = AddressShares(client, manager.runtime.addresses)
        runCounts = ShardedRunCounts(client, courier)
        fail = onFailure
    }

    var log: Logger { manager.log }

    /// Nil until the cluster has this node's number of shards.
    var table: ShardTable? { client.replica.read(\.shards).flatMap { $0.shards.count == count ? $0 : nil } }

    /// Nil if no sink keeps output on this node's disk, and no job can bring one.
    private var outputWriter: OutputWriter? {
        let sinks = manager.setup.usedSinks.map(\.sink).filter { $0.isLocal || $0.format == "warc" }
        guard !sinks.isEmpty || manager.setup.configuration.jobs.isEnabled else { return nil }
        return OutputWriter(
            node: manager.setup.nodeID, disk: disk, hasItemFiles: sinks.contains { $0.format != "warc" })
    }

    /// Records this node as the writer of a shard's output.
    func takeOverOutput(in journal: ShardJournal, wasHandedOver: Bool) async throws -> OutputWriters {
        let runs = Set(client.replica.read { $0.runs.open.filter(\.isUnfinished).map(\.id) })
        return try await BlockingCall.complete { [writer = outputWriter] in
            try OutputWriters.takeOver(
                journal, as: writer, wasHandedOver: wasHandedOver, unfinishedRuns: runs)
        }
    }

    func openJournal(_ index: Int, in table: ShardTable, isFollower: Bool) async throws(JournalError)
        -> ShardJournal
    {
        let (journal, warnings) = try await BlockingCall.complete { [broker, cache] () throws(JournalError) in
            try broker.open(
                shard: index, in: table, isFollower: isFollower, local: cache,
                options: .init { usleep(250_000) })
        }
        warnOnce(warnings)
        return journal
    }

    /// Records how far journals reach, so that a shorter one is known to have lost records.
    func report(_ progress: [JournalCommand.Progress]) async throws(ClusterError) {
        try await client.send(.journal(.advance(progress)))
    }

    /// Throws if the run is paused, because it then has no engines through which work could be added.
    func checkNotPaused(_ id: String) async throws {
        func pause() -> String? {
            client.replica.read { state in
                state.runs[id].flatMap { ControlMachine.pause(of: $0, among: state.paused) }
            }
        }
        guard pause() != nil else { return }
        // The run may have just been resumed through another node.
        try await client.raft.readBarrier()
        if let scope = pause() {
            throw NodeError.state("\(scope) is paused: resume it to add work to run \(id)")
        }
    }

    /// Gives this node the cluster's host overrides, which engines read when they start.
    func copyOverrides() {
        changedHosts.withLock { changed in
            guard let wanted = table?.overrides, case let own = manager.orders.all, own != wanted else {
                return
            }
            for host in Set(own.keys).union(wanted.keys) where own[host] != wanted[host] {
                manager.orders.set(host, wanted[host])
                changed.insert(host)
            }
        }
    }

    func takeChangedHosts() -> Set<String> { changedHosts.withLock { exchange(&$0, with: []) } }

    /// Returns the run's plan, creating it from `record` at first use. Nil if `record` then returns nil.
    ///
    /// - Parameter amendments: As of `record`. A plan with fewer is replaced.
    func plan(of run: String, amendments: Int? = nil, _ record: () -> RunRecord?) -> SharedRunPlan? {
        let resumes = client.replica.read { $0.runs[run]?.resumes }
        return plans.withLock { all in
            if let known = all[run], known.resumes == resumes, known.plan.amendments >= amendments ?? 0 {
                return known.plan
            }
            all[run] = record().map {
                (resumes, SharedRunPlan($0, amendments: amendments ?? 0, manager.factory))
            }
            return all[run]?.plan
        }
    }

    /// Drops the plans of runs that are over. If such a run resumes, its modules are prepared again.
    func forgetPlans(where isOver: (String) -> Bool) {
        plans.withLock { $0 = $0.filter { !isOver($0.key) } }
    }

    /// All journals are set up alike, so only the first one's warnings are logged.
    func warnOnce(_ warnings: [String]) {
        guard !warnings.isEmpty, !hasWarned.exchange(true, ordering: .relaxed) else { return }
        for warning in warnings { log.warning("\(warning)") }
    }
}
