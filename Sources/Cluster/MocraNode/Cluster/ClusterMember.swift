import Logging
import MocraCluster
import MocraEngine
import Synchronization

/// The parts that make a node a member of a cluster, and the order in which they start and stop.
final class ClusterMember: Sendable {
    /// The interval of the cluster's polling loops.
    static let tick = Duration.milliseconds(100)

    let control: ClusterControl
    let schedules: ClusterSchedules
    let peers: ClusterPeers
    /// Nil without `raft.shards`.
    let shards: ShardHost?
    private let link: ClusterLink
    private let manager: RunManager
    private let lease: NodeLease
    private let faults: FaultWatch
    private let synchronizer: RunSynchronizer
    private let loops = Mutex<[Task<Void, Never>]>([])

    init(
        name: String, _ link: ClusterLink, _ manager: RunManager,
        onFailure: @escaping @Sendable (NodeError) -> Void
    ) throws(NodeError) {
        self.link = link
        self.manager = manager
        control = ClusterControl(link.client, manager)
        schedules = ClusterSchedules(control)
        peers = ClusterPeers(link.client)
        lease = NodeLease(link.client, manager)
        synchronizer = RunSynchronizer(control, lease)
        shards = try ShardContext(name: name, link.client, manager, lease, onFailure: onFailure).map(
            ShardHost.init)
        faults = FaultWatch(link.client, manager, shards?.context.probe)
    }

    var raft: RaftNode { link.client.raft }

    var report: ClusterReport {
        ClusterReport(link.client, manager.setup, hasLease: lease.isValid, fault: faults.fault)
    }

    /// Returns once the member listens. It joins and acquires its lease in the background.
    func start(_ health: NodeHealth) async throws(NodeError) {
        do throws(ClusterError) {
            try await raft.start()
        } catch {
            throw NodeError(error)
        }
        let duties = LeaderDuties(
            link.client, schedules, manager.log,
            ownVersion: CommandVersion.allowed(by: manager.setup.configuration.raft))
        let started = [
            Self.repeating { [lease] in await lease.renewIfDue(acceptsRuns: await health.acceptsRuns()) },
            Self.repeating { [faults] in await faults.check(hasTaskBroker: health.tasks?.isConnected != false)
            },
            Self.repeating { await duties.perform() },
            Self.repeating { [manager, link] in
                await manager.abortIfLeaseLapsed()
                if let member = link.client.raft.status.memberID {
                    await manager.giveUpRunsAfterFault(as: member, link.client.replica)
                }
                link.wake()
            },
            Task { [link, synchronizer] in
                for await _ in link.changes { await synchronizer.synchronize() }
            },
        ]
        loops.withLock { $0 = started }
        await shards?.start()
    }

    /// Call after the runs have drained. Reports them, gives up the lease and hands over leadership.
    func stop() async {
        await shards?.stop()
        let running = loops.withLock { $0 }
        for loop in running { loop.cancel() }
        for loop in running { await loop.value }
        if raft.status.leader != nil {
            await synchronizer.synchronize()
            await lease.release()
        }
        await link.close()
        // Last, because shards that were not handed over fetch nothing until the lease is released.
        await shards?.close()
    }

    static func repeating(_ body: @escaping @Sendable () async -> Void) -> Task<Void, Never> {
        Task {
            // The sleep fails only when the task is cancelled.
            repeat { await body() } while (try? await Ticks.next(every: tick)) != nil
        }
    }
}
