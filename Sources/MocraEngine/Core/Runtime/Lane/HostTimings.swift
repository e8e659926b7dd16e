import MocraFastPath

/// The response times of a lane's hosts, by the frontier's host index.
struct HostTimings: Sendable {
    struct Fetches: Sendable {
        var count = 0
        var totalMs = 0
        var maxMs = 0
        var answeredAt: LoopInstant?

        var meanMs: Int { count > 0 ? totalMs / count : 0 }
    }

    private var hosts: [Fetches] = []
    /// The slowest of the hosts that have left memory.
    private var evicted: [HostTiming] = []

    subscript(host: Int) -> Fetches { host < hosts.count ? hosts[host] : Fetches() }

    mutating func record(_ host: Int, fetchMs: Int, at now: LoopInstant) {
        while hosts.count <= host { hosts.append(Fetches()) }
        hosts[host].count += 1
        hosts[host].answeredAt = now
        hosts[host].totalMs += fetchMs
        hosts[host].maxMs = max(hosts[host].maxMs, fetchMs)
    }

    /// Frees the host's index for another host.
    mutating func evict(_ host: Int, named name: String) {
        Self.rank(self[host], name, among: &evicted)
        if host < hosts.count { hosts[host] = Fetches() }
    }

    /// The slowest hosts, slowest first. Complexity: O(hosts).
    func slowest(name: (Int) -> String) -> [HostTiming] {
        var slowest = evicted
        for host in hosts.indices { Self.rank(hosts[host], name(host), among: &slowest) }
        return slowest
    }

    /// A host that was in memory more than once is listed with its slowest period.
    private static func rank(
        _ fetches: Fetches, _ name: @autoclosure () -> String, among list: inout [HostTiming]
    ) {
        guard fetches.count > 0,
            list.count < RunProgress.slowestHostsMax || fetches.meanMs >= list[list.count - 1].meanMs
        else { return }
        let name = name()
        guard !list.contains(where: { $0.host == name && $0.meanMs >= fetches.meanMs }) else { return }
        list.removeAll { $0.host == name }
        list.append(
            HostTiming(host: name, fetches: fetches.count, meanMs: fetches.meanMs, maxMs: fetches.maxMs))
        list = RunProgress.slowest(list)
    }
}
