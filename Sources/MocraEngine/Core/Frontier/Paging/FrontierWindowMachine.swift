import DequeModule

/// Decides which queued URLs of a persistent run are buffered in memory. Each host has a *window* of them.
///
/// A host's rows are stored together, in fetch order (`FrontierKey`). Those before its `tail` are in memory.
/// When the window is full, a new URL stays on disk, and the tail moves back to it if necessary. When half of
/// the window is consumed, the next rows are read.
///
/// A host is *warm* while it has URLs in memory. A *cold* host has all its rows on disk and waits in a queue,
/// until there is memory and the working set is short of candidates. That queue is short. The other hosts
/// have no window at all, and wait in the store's index.
///
/// Events arrive in the order of the store thread. A commit that precedes a read is thus reported before the
/// read's result, which includes its rows. Later commits are reported after the result.
package struct FrontierWindowMachine: Sendable {
    /// A request to read up to `count` rows, starting at `from`.
    package struct Reading: Sendable, Equatable {
        /// The host key.
        var host: UInt64
        var from: FrontierKey
        var count: Int
    }

    private struct Window: Sendable {
        /// Rows from this key on are only on disk, except those in `held`. Nil if all rows are in memory.
        var tail: FrontierKey?
        /// How many of the host's URLs are in memory.
        var count = 0
        /// How many of those are postponed.
        var waiting = 0
        /// The peak of `going` since the last read. Refills are measured against it, because the host's share
        /// looks larger at startup, while few hosts are known.
        var filled = 0
        /// How many of its URLs have been settled.
        var settledCount: Int = 0
        /// The start and the row limit of the read in flight. Nil and 0 without one.
        var readingFrom: FrontierKey?
        var awaited = 0
        /// The URLs that were settled since that read began. Its result may still contain them.
        var settled: Set<UInt64> = []
        /// Whether the host is queued in `cold`.
        var isCold = false
        /// Whether the reading in flight is its first since it was cold.
        var isWarming = false
        /// Set once a block or a budget has refused one of its URLs. It then loads no more.
        var refusal: HostRefusal?
        /// Whether a URL was refused during the read in flight, whose end must then not become the tail.
        var isRewound: Bool = false

        /// The URLs in memory that are not postponed. Only these count against the window's capacity.
        var going: Int { count - waiting }
    }

    /// The smallest window, so that a host does not wait for the disk after each page.
    static let countMin = 16
    /// The largest window. Larger reads are no cheaper per row.
    private static let countMax = 4_096
    /// With more URLs in memory, a window grows only as fast as its host uses it.
    private static let eagerURLsMax: Int = 8_192
    /// The most redirect targets that a full window takes.
    private static let targetsMax: Int = 256
    /// Warm hosts that wait for a visit.
    static let standbyMax = 1_024
    /// Hosts in the first read after a handover.
    static let resumeHosts: Int = 32

    /// The most cold hosts that queue without the index.
    private static let coldMax: Int = 256

    /// Refused hosts that have left memory. The caller removes them, and holds them in the store.
    var refused: [(host: UInt64, refusal: HostRefusal)] = []
    /// The target number of URLs in memory. Memory and reads in flight may exceed it by half, and by as much
    /// again for redirect targets.
    var budget: Int
    /// The cap for one host. Windows are not shrunk, so it leaves capacity for hosts that are found later.
    private let shareMax: Int
    private var windows: [UInt64: Window] = [:]
    /// The sequence numbers of all URLs in memory.
    private var held: Set<UInt64> = []
    /// The postponed URLs among `held`.
    private var waiting: Set<UInt64> = []
    /// The most rows that the reads in flight can return.
    private var awaited = 0
    /// The queue of cold hosts.
    private var cold = Deque<UInt64>()
    /// Windows that are cold. `cold` also has stale entries, of hosts that were expedited.
    private var coldCount = 0
    /// The most warm hosts.
    private let hostsMax: Int
    /// The fewest hosts that a scan takes. A good host whose visit has ended waits for the next scan.
    private let scanMin: Int
    private var cursor = HostCursorMachine()
    /// How many more hosts may become warm before the next `promote`.
    private var demand = Int.max
    private var warmingCount = 0
    /// The most hosts that may be warming at once. It is low after a handover, so that the first fetches do
    /// not wait for one large read. Each host that has been read raises it by one.
    private var warmingMax: Int = FrontierWindowMachine.standbyMax

    /// - Parameter budget: URLs. The number of hosts follows from it.
    package init(budget: Int, laneCount: Int = 1) {
        scanMin = max(16, 64 / laneCount)
        self.budget = budget
        shareMax = min(max(budget / 16, Self.countMin), Self.countMax)
        hostsMax = max(budget / 8, 256)
    }

    /// How many URLs a host may have in memory now. In a broad crawl each host is slow, and needs only a few.
    var countMax: Int {
        guard warmCount <= Self.standbyMax else { return Self.countMin }
        return min(max(budget / max(warmCount, 1), Self.countMin), shareMax)
    }

    private func capacity(settledCount: Int) -> Int {
        held.count < Self.eagerURLsMax ? countMax : min(countMax, max(Self.countMin, 2 * settledCount))
    }

    /// Whether the host has URLs that are only on disk.
    func hasMore(_ host: UInt64) -> Bool { windows[host].map { $0.tail != nil || $0.isCold } ?? false }

    func isReading(_ host: UInt64) -> Bool { windows[host]?.readingFrom != nil }

    /// Whether any host may be waiting to become warm.
    var hasWaitingHosts: Bool { coldCount > 0 || cursor.isActive }

    /// Whether they wait for capacity, and not only for a read.
    var isOverfull: Bool { coldCount > 0 || cursor.isActive && (cursor.hasMore || !canWarmHost) }

    /// How many URLs are in memory.
    var heldCount: Int { held.count }

    /// How many hosts have a window.
    var hostCount: Int { windows.count }

    private var warmCount: Int { hostCount - coldCount }
    private var canWarmHost: Bool { demand > 0 && warmCount < hostsMax && !isCrowded }

    /// No host may overtake those in the index.
    private var canQueueHost: Bool { !cursor.isActive && coldCount < Self.coldMax }

    /// Whether memory is too full for more URLs.
    private var isCrowded: Bool { load >= budget + budget / 2 + Self.countMin }

    private var load: Int { held.count - waiting.count + awaited }

    /// Records a newly committed URL. Returns whether to load it into memory.
    mutating func found(_ key: FrontierKey) -> Bool {
        guard var window = windows[key.host] ?? newWindow(for: key) else { return false }
        if let tail = window.tail, tail <= key { return false }
        let isTaken =
            !window.isCold && window.going < capacity(settledCount: window.settledCount) && !isCrowded
        if isTaken {
            held.insert(key.sequence)
            window.count += 1
            window.filled = max(window.filled, window.going)
        } else {
            window.tail = key
        }
        windows[key.host] = window
        if !isTaken, window.going == 0, window.readingFrom == nil { chill(key.host) }
        return isTaken
    }

    /// As `found`, for a URL that must be its host's next fetch. A full window takes it too.
    ///
    /// - Parameter mayWait: Whether it stays on disk if many such URLs have piled up, as at a paused host.
    ///   Its key sorts first, so the host's next read returns it.
    mutating func foundUrgent(_ key: FrontierKey, mayWait: Bool = false) -> Bool {
        guard let window = windows[key.host], window.count > 0 else { return found(key) }
        let hasRoom =
            window.going < window.filled + min(shareMax, Self.targetsMax) && load < 2 * budget + Self.countMin
        guard hasRoom || !mayWait else { return found(key) }
        guard held.insert(key.sequence).inserted else { return false }
        windows[key.host]?.count += 1
        return true
    }

    /// Records that a host has new rows from this key on, which stay on disk. Returns the reads to start.
    mutating func stored(from key: FrontierKey) -> [Reading] {
        guard let index = windows.index(forKey: key.host) else {
            cursor.leave(key.host)
            return []
        }
        windows.values[index].tail = min(windows.values[index].tail ?? key, key)
        return more(key.host)
    }

    /// The window of a host that had none; nil if the host has to wait.
    private mutating func newWindow(for key: FrontierKey) -> Window? {
        if !hasWaitingHosts, canWarmHost {
            demand -= 1
            return Window()
        }
        if canQueueHost {
            windows[key.host] = Window(tail: key)
            enqueue(key.host)
        } else {
            cursor.leave(key.host)
        }
        return nil
    }

    /// Marks a URL in memory as postponed, possibly for days. It then no longer counts against its window,
    /// unless `budget` URLs are already postponed. Returns the reads to start.
    mutating func waits(_ key: FrontierKey) -> [Reading] {
        guard waiting.count < budget, held.contains(key.sequence), waiting.insert(key.sequence).inserted
        else { return [] }
        windows[key.host]?.waiting += 1
        return more(key.host)
    }

    /// Whether the URL under a key is in memory.
    func holds(_ key: FrontierKey) -> Bool { held.contains(key.sequence) }

    /// Removes a settled URL from its window. Returns the reads to start, for any host.
    mutating func settled(_ key: FrontierKey) -> [Reading] {
        guard held.remove(key.sequence) != nil, let index = windows.index(forKey: key.host) else {
            preconditionFailure("a URL that is not in memory was dealt with")
        }
        windows.values[index].count -= 1
        windows.values[index].settledCount += 1
        if waiting.remove(key.sequence) != nil { windows.values[index].waiting -= 1 }
        if windows.values[index].readingFrom != nil { windows.values[index].settled.insert(key.sequence) }
        return more(key.host)
    }

    /// Removes a URL that stays queued, because its whole host is refused. Returns the reads to start.
    mutating func refuse(_ key: FrontierKey, _ refusal: HostRefusal) -> [Reading] {
        guard held.remove(key.sequence) != nil, let index = windows.index(forKey: key.host) else {
            preconditionFailure("a URL that is not in memory was refused")
        }
        windows.values[index].count -= 1
        if waiting.remove(key.sequence) != nil { windows.values[index].waiting -= 1 }
        windows.values[index].refusal = refusal
        windows.values[index].isRewound = windows.values[index].readingFrom != nil
        windows.values[index].tail = Self.start(key.host)
        return more(key.host)
    }

    /// Lets the refused hosts that are still in memory load again, because the rules have changed.
    mutating func withdrawRefusals() -> [Reading] {
        windows.filter { $0.value.refusal != nil }.keys.flatMap { host in
            windows[host]?.refusal = nil
            return more(host)
        }
    }

    /// Takes the result of a read. `next` is the key after `keys`, or nil at the end of the host's rows.
    /// Returns for each key whether to load it into memory. Call `more` afterwards.
    mutating func read(_ keys: [FrontierKey], host: UInt64, next: FrontierKey?) -> [Bool] {
        var window = windows[host] ?? Window()
        let isNew = keys.map { key in
            !window.settled.contains(key.sequence) && held.insert(key.sequence).inserted
        }
        window.count += isNew.count { $0 }
        window.filled = window.going
        // A URL that was committed meanwhile may have moved the tail back, and that tail must stay.
        if !exchange(&window.isRewound, with: false), window.tail == window.readingFrom { window.tail = next }
        awaited -= window.awaited
        window.awaited = 0
        window.readingFrom = nil
        window.settled = []
        if window.isWarming {
            warmingCount -= 1
            warmingMax = min(warmingMax + 1, Self.standbyMax)
        }
        window.isWarming = false
        windows[host] = window
        return isNew
    }

    /// The reads to start now. It is needed after `read`, whose rows may all have been in memory already.
    mutating func more(_ host: UInt64) -> [Reading] {
        var readings = promote()
        if let own = reading(host, isItsTurn: false) { readings.append(own) }
        return readings
    }

    // MARK: Hosts

    /// Warms cold hosts until the working set has enough candidates, of which it has `standby` now.
    package mutating func promote(standby: Int) -> [Reading] {
        demand = min(Self.standbyMax - standby, warmingMax) - warmingCount
        return promote()
    }

    /// Warms a waiting host ahead of the others.
    mutating func expedite(_ host: UInt64) -> [Reading] {
        if windows[host] == nil, cursor.isActive {
            windows[host] = Window(tail: Self.start(host))
            enqueue(host)
        }
        return warm(host).map { [$0] } ?? []
    }

    /// Reads into a full window, if the disk has URLs that go before `first`, its host's next one in memory.
    mutating func overtake(_ first: FrontierKey) -> [Reading] {
        guard let window = windows[first.host], !window.isCold, window.refusal == nil,
            window.readingFrom == nil, let tail = window.tail, tail < first, load < 2 * budget + Self.countMin
        else { return [] }
        return [beginReading(first.host, from: tail, count: Self.countMin)]
    }

    /// As `expedite`, for the host of a redirect's target, if there is memory for it.
    mutating func expediteIfRoom(_ host: UInt64) -> [Reading] {
        warmCount < hostsMax && !isCrowded ? expedite(host) : []
    }

    /// Records that a host's visit ended and these URLs left memory. Do not call it while `isReading`.
    mutating func unload(_ host: UInt64, _ keys: [FrontierKey], pauseMs: Int = 0) {
        guard var window = windows[host] else { return }
        precondition(window.readingFrom == nil, "a host was unloaded while its rows are being read")
        for key in keys where held.remove(key.sequence) != nil {
            window.count -= 1
            if waiting.remove(key.sequence) != nil { window.waiting -= 1 }
            window.tail = min(window.tail ?? key, key)
        }
        // These URLs may include retries, which a budget still allows.
        window.refusal = nil
        windows[host] = window
        if window.going == 0 { chill(host, pauseMs: pauseMs) }
    }

    /// Called if the index has hosts from an earlier process, or has released the given ones.
    package mutating func resume(_ hosts: [UInt64]? = nil) {
        cursor.activate()
        for host in hosts ?? Array(windows.keys) { windows[host]?.tail = Self.start(host) }
    }

    /// After `resume`: reads these hosts at once, and only a few others.
    mutating func begin(with hosts: [UInt64]) -> [Reading] {
        guard !hosts.isEmpty else { return [] }
        warmingMax = Self.resumeHosts
        return hosts.flatMap { expedite($0) }
    }

    /// The hosts to put back into the index, and then how many to take from it, if any.
    package mutating func scan() -> (left: [HostCursorMachine.LeftHost], count: Int?) {
        let count = min(max(demand, scanMin), hostsMax / 4, Self.standbyMax)
        let (left, scans) = cursor.next(wantsHosts: coldCount < count / 2)
        return (left, scans ? count : nil)
    }

    /// A scan has taken these hosts, of which the `misplaced` go back. `promote` follows.
    package mutating func scanned(_ hosts: [UInt64], misplaced: [UInt64] = [], hasMore: Bool) {
        for host in misplaced where windows[host] == nil { cursor.leave(host) }
        for host in hosts where windows[host] == nil {
            windows[host] = Window(tail: Self.start(host))
            enqueue(host)
        }
        cursor.scanned(hasMore: hasMore)
    }

    // MARK: Helpers

    private static func start(_ host: UInt64) -> FrontierKey {
        FrontierKey(host: host, order: 0, depth: 0, sequence: 0)
    }

    private mutating func promote() -> [Reading] {
        var readings: [Reading] = []
        while coldCount > 0, canWarmHost, let next = cold.popFirst() {
            if let reading = warm(next) { readings.append(reading) }
        }
        return readings
    }

    private mutating func warm(_ host: UInt64) -> Reading? {
        guard windows[host]?.isCold == true else { return nil }
        windows[host]?.isCold = false
        coldCount -= 1
        guard let reading = reading(host, isItsTurn: true) else { return nil }
        windows[host]?.isWarming = true
        warmingCount += 1
        demand -= 1
        return reading
    }

    private mutating func reading(_ host: UInt64, isItsTurn: Bool) -> Reading? {
        guard let window = windows[host], window.readingFrom == nil else { return nil }
        if let refusal = window.refusal, window.count == 0 {
            if window.isCold { coldCount -= 1 }
            windows[host] = nil
            refused.append((host, refusal))
        }
        guard window.refusal == nil, !window.isCold else { return nil }
        guard let tail = window.tail else {
            if window.count == 0 { windows[host] = nil }
            return nil
        }
        let capacity = capacity(settledCount: window.settledCount)
        guard window.going <= min(window.filled, capacity) / 2 else { return nil }
        guard isItsTurn || !isCrowded else {
            if window.going == 0 { chill(host) }
            return nil
        }
        // A warming host gets the smallest window, so that free memory serves as many hosts as possible.
        return beginReading(host, from: tail, count: isItsTurn ? Self.countMin : capacity)
    }

    private mutating func beginReading(_ host: UInt64, from tail: FrontierKey, count: Int) -> Reading {
        windows[host]?.readingFrom = tail
        windows[host]?.awaited = count
        awaited += count
        return Reading(host: host, from: tail, count: count)
    }

    /// Makes a host cold. If the cold queue is full, an empty window is dropped and left to the index.
    private mutating func chill(_ host: UInt64, pauseMs: Int = 0) {
        guard let window = windows[host], !window.isCold else { return }
        if window.count > 0 || canQueueHost && pauseMs == 0 { return enqueue(host) }
        windows[host] = nil
        cursor.leave(host, pauseMs: pauseMs)
    }

    private mutating func enqueue(_ host: UInt64) {
        windows[host]?.isCold = true
        cold.append(host)
        coldCount += 1
    }
}
