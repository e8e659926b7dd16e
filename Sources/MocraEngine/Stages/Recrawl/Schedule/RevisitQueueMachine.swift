/// Holds the known pages that were chosen, and releases them so that they share each host's turns with its
/// other URLs. In the frontier they go first, so only a few may be there while other URLs wait.
struct RevisitQueueMachine: Sendable {
    private struct Host: Sendable {
        /// Empty until one of its pages has been queued.
        var name: String = ""
        var waiting: ArraySlice<ScheduleEntry> = []
        /// Its chosen pages in the frontier.
        var released: Int = 0
        /// The pages that may be released for the turns that other URLs have had.
        var credit: Double = 2
        /// How many may be in the frontier while it has no other URLs; 0 while it has some.
        var window: Int = 0
        var activeAt: Int64
        var sortedAt: Int64
    }

    /// These bound the memory, in all and for one host.
    static let countMax: Int = 1 << 17
    private static let hostCountMax: Int = 1 << 15
    private static let windowMax: Int = 512
    /// A host that has had no turn for so long gets a page, since nothing else may wake it.
    private static let stallMs: Int64 = 30_000

    private let machine: RevisitMachine
    /// The known pages that one other page is worth.
    private let ratio: Double
    private var hosts: [UInt64: Host] = [:]
    /// Whether each chosen page has been released.
    private var pages: [HistoryKeys.ID: Bool] = [:]
    private var ready: Set<UInt64> = []
    private var checkedAt: Int64 = 0

    init(_ machine: RevisitMachine, share: Double) {
        self.machine = machine
        ratio = min(Double(Self.windowMax), share / max(1e-9, 1 - share))
    }

    // MARK: Events

    /// Returns false if the page's host has too many waiting.
    mutating func add(_ entry: ScheduleEntry, at now: Int64) -> Bool {
        let host = entry.id.host
        guard hosts[host]?.waiting.count ?? 0 < Self.hostCountMax else { return false }
        pages[entry.id] = false
        hosts[host, default: Host(activeAt: now, sortedAt: now)].waiting.append(entry)
        ready.insert(host)
        return true
    }

    mutating func queued(on host: UInt64, named name: String) { hosts[host]?.name = name }

    /// A chosen page has ended, or needs no request.
    mutating func remove(_ id: HistoryKeys.ID, wasFetched: Bool) {
        guard pages.removeValue(forKey: id) == true else { return }
        hosts[id.host]?.released -= 1
        if !wasFetched { hosts[id.host]?.credit += 1 }
        ready.insert(id.host)
    }

    /// Any page of a host has ended.
    ///
    /// - Parameters:
    ///   - isOther: Whether it has used a turn, and was not chosen.
    ///   - queued: The host's URLs that wait for nothing but their turn.
    mutating func ended(host: UInt64, isOther: Bool, queued: Int, at now: Int64) {
        guard let index = hosts.index(forKey: host) else { return }
        let (credit, window) = (hosts.values[index].credit, hosts.values[index].window)
        // A fast host has many turns between two releases. Credit that no page waits for is not saved up.
        let creditMax = max(2 + ratio, Double(min(Self.windowMax, hosts.values[index].waiting.count)))
        if isOther { hosts.values[index].credit = min(credit + ratio, creditMax) }
        let isFree = queued <= hosts.values[index].released
        // A released page cannot be overtaken, so the window grows only while the host runs dry.
        hosts.values[index].window = isFree ? min(Self.windowMax, max(2, window + (queued == 0 ? 1 : 0))) : 0
        hosts.values[index].activeAt = now
        ready.insert(host)
    }

    /// The frontier is empty, so no page that was released is still there.
    mutating func idled() {
        pages = pages.filter { !$0.value }
        hosts = hosts.filter { !$0.value.waiting.isEmpty }
        for index in hosts.indices {
            hosts.values[index].released = 0
            hosts.values[index].window = max(2, hosts.values[index].window)
        }
        ready = Set(hosts.keys)
    }

    /// The pages to queue now.
    ///
    /// - Parameter all: Whether no other URL may have a turn in any case.
    mutating func release(all: Bool, at now: Int64) -> [ScheduleEntry] {
        if all || now - checkedAt > Self.stallMs / 4 { wakeHosts(all: all, at: now) }
        var released: [ScheduleEntry] = []
        for key in ready {
            guard var host = hosts.removeValue(forKey: key) else { continue }
            if now - host.sortedAt > 1_000 + Int64(host.waiting.count) { sort(&host, at: now) }
            while all || host.credit >= 1 || host.released < host.window, let entry = host.waiting.popFirst()
            {
                guard pages[entry.id] == false else { continue }
                if host.released >= host.window { host.credit = max(0, host.credit - 1) }
                host.released += 1
                pages[entry.id] = true
                released.append(entry)
            }
            if host.waiting.isEmpty { host.waiting = [] }
            // A host that owes its other URLs a turn is remembered.
            let isSettled = host.window > 0 || host.credit >= 2
            if !host.waiting.isEmpty || host.released > 0 || !isSettled { hosts[key] = host }
        }
        ready = []
        return released
    }

    // MARK: Queries

    /// The chosen pages that have not ended.
    var count: Int { pages.count }

    /// As `count`, but a few slow hosts cannot make it large.
    var spreadCount: Int { min(count, 64 * hosts.count) }

    func contains(_ id: HistoryKeys.ID) -> Bool { pages[id] != nil }

    /// The names of some hosts that have chosen pages in the frontier.
    func queuedHosts(countMax: Int) -> [String] {
        Array(hosts.values.lazy.filter { $0.released > 0 && !$0.name.isEmpty }.map(\.name).prefix(countMax))
    }

    // MARK: Helpers

    private mutating func wakeHosts(all: Bool, at now: Int64) {
        checkedAt = now
        var unused: [UInt64] = []
        for index in hosts.indices {
            let key = hosts.keys[index]
            let isStalled =
                hosts.values[index].released == 0 && now - hosts.values[index].activeAt > Self.stallMs
            if hosts.values[index].waiting.isEmpty {
                if isStalled { unused.append(key) }
            } else if all || isStalled {
                hosts.values[index].credit = max(1, hosts.values[index].credit)
                ready.insert(key)
            }
        }
        for key in unused { hosts[key] = nil }
    }

    /// While a host is behind, its pages with short intervals overtake the others.
    private func sort(_ host: inout Host, at now: Int64) {
        let ranked = host.waiting.map { (entry: $0, urgency: $0.slot.urgency(at: now, machine)) }
        host.waiting = ranked.sorted { $0.urgency > $1.urgency }.map(\.entry)[...]
        host.sortedAt = now
    }
}
