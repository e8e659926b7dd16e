import MocraFastPath

/// Answers what the engine and operators ask of a running lane.
///
/// Isolation: the lane that owns it.
final class LaneInspector {
    private let context: RunContext
    private let queue: LaneQueue
    private let statistics: LaneStatistics
    private let control: LaneControl
    private let load: LaneLoad
    private let reachability: Reachability
    private let bottlenecks: BottleneckWatch

    init(_ parts: LaneParts, _ reachability: Reachability, _ bottlenecks: BottleneckWatch) {
        context = parts.context
        queue = parts.queue
        statistics = parts.statistics
        control = parts.control
        load = parts.load
        self.reachability = reachability
        self.bottlenecks = bottlenecks
    }

    /// The lane's part of the run's progress. Complexity: O(hosts).
    func report() -> RunProgress {
        var progress = statistics.progress(queue.frontier, context)
        if !control.isStopping {
            progress.nextMs = queue.frontier.readyAt.map { LoopInstant.now().milliseconds(to: $0) }
        }
        progress.trouble = queue.frontier.nextTrouble ?? progress.trouble
        progress.outage = reachability.outage
        progress.bottlenecks = bottlenecks.samples
        progress.archives.idleMs = load.admission.process.writeWaits.idleMs(at: .now())
        return progress
    }

    /// The hosts that match a query. Complexity: O(hosts), or O(1) for a name.
    func hosts(_ query: HostQuery) -> [HostSnapshot] {
        if let name = query.name {
            return queue.frontier.hosts.indicesByName[name[...]].map { [look(at: $0)] } ?? []
        }
        var looks: [HostSnapshot] = []
        for index in queue.frontier.hosts.indicesByName.values {
            looks.append(look(at: index))
            // Trimming as it goes bounds the memory, however many hosts there are.
            if looks.count > query.limit * 4 + 64 { looks = query.rank.first(query.limit, of: looks) }
        }
        return query.rank.first(query.limit, of: looks)
    }

    private func look(at index: Int) -> HostSnapshot {
        let now = LoopInstant.now()
        var look = queue.frontier.hosts.look(at: index, now)
        look.hasMore = queue.stored?.pager.hasStoredURLs(host: look.host) ?? false
        let fetches = statistics.hostTimings[index]
        look.fetches = fetches.count
        look.meanMs = fetches.meanMs
        look.maxMs = fetches.maxMs
        if look.queued > 0 || look.hasMore {
            look.ageMs = (fetches.answeredAt ?? statistics.startedAt).milliseconds(to: now)
        }
        return look
    }
}
