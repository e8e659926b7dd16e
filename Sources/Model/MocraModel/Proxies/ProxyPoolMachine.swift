import MocraFastPath

/// Selects proxies and tracks their health, as a pure state machine.
///
/// It uses the first tier that has a healthy proxy. Within the tier it picks the least busy one, or with
/// `keepsHosts` the same one for each host. In a large tier it compares only a few neighbours on a ring, so
/// the time of a choice does not grow with the pool.
struct ProxyPoolMachine: Sendable {
    /// What a fetch's outcome says about its proxy.
    enum Report: Sendable, Equatable {
        case answered
        /// The proxy failed, or the site blocked it.
        case failed
        /// The fetch failed, and only another proxy can show whether the site or this one was the cause.
        case doubtful
        /// It says nothing about the proxy, as when the run has ended.
        case unclear
    }

    private struct Member: Sendable {
        let proxy: FetchProxy
        let tier: Int
        var active = 0
        /// When it was last picked, for round-robin among equals.
        var lastTurn = 0
        var failuresInRow = 0
        var restsUntil: LoopInstant?
        /// Doubtful fetches since its last response, and the time of the latest.
        var doubts = 0
        var doubtedAt = LoopInstant(nanoseconds: 0)
        var nextAt = LoopInstant(nanoseconds: 0)
        /// Whether a probe is in flight to test if it has recovered.
        var isTried = false
        /// No longer listed. It is removed when its last fetch ends.
        var isGone = false

        /// Fetches in flight plus recent doubtful ones. Otherwise a proxy that fails at once would always
        /// look the least busy.
        func load(at now: LoopInstant) -> Int {
            active + (doubtedAt.milliseconds(to: now) < ProxyPoolMachine.doubtMs ? doubts : 0)
        }
    }

    let options: ProxyPool.Options
    private var members: [Int: Member] = [:]
    /// The listed members of each tier, in the order of their hashes.
    private var rings: [[(hash: UInt64, number: Int)]] = []
    /// More than `suspectsPerHostMax`, so that a host that keeps its proxy has another to try.
    private static let comparedMax: Int = 16
    /// How often each proxy was paused.
    private(set) var pauses: [FetchProxy: Int] = [:]
    /// By host, the proxies through which it has failed since its last response, oldest first.
    private var suspects: [String: [(number: Int, isCounted: Bool)]] = [:]
    private static let suspectHostsMax = 65_536
    private static let suspectsPerHostMax = 8
    private static let doubtMs = 30_000
    private static let pausesMax = 100
    private var made = 0
    private var turns = 0
    /// When a paused proxy was last probed.
    private var triedAt: LoopInstant?
    /// The minimum interval between probes.
    private static let trialMs = 1_000

    private let rates: [FetchProxy: Double]

    init(_ options: ProxyPool.Options, rates: [FetchProxy: Double] = [:]) {
        self.options = options
        self.rates = rates
    }

    // MARK: Events

    /// Replaces the list of proxies. Those that stay in their tier keep their state.
    mutating func list(_ tiers: [[FetchProxy]]) {
        var known: [FetchProxy: Int] = [:]
        for (number, member) in members { known[member.proxy] = number }
        var listed: Set<Int> = []
        for (tier, proxies) in tiers.enumerated() {
            for proxy in proxies {
                if let number = known[proxy], members[number]?.tier == tier {
                    members[number]?.isGone = false
                    listed.insert(number)
                } else if known[proxy].map({ listed.contains($0) }) != true {
                    made += 1
                    members[made] = Member(proxy: proxy, tier: tier)
                    known[proxy] = made
                    listed.insert(made)
                }
            }
        }
        for number in members.keys where !listed.contains(number) {
            if members[number]?.active == 0 { members[number] = nil } else { members[number]?.isGone = true }
        }
        rings = tiers.indices.map { tier in
            listed.filter { members[$0]?.tier == tier }.map { (hash: weight($0, ""), number: $0) }.sorted {
                $0 < $1
            }
        }
    }

    /// The proxy for the next fetch, and the earliest time to use it. If all are paused, one fetch at a time
    /// probes one of them, and other calls return nil.
    mutating func take(
        for host: Substring, at now: LoopInstant
    ) -> (number: Int, proxy: FetchProxy, at: LoopInstant)? {
        let well = candidates(for: host, at: now)
        let choice =
            well.isEmpty ? mostRested(members.filter { !$0.value.isGone }, at: now) : choose(well, host, now)
        guard let number = choice, var member = members[number] else { return nil }
        turns += 1
        member.lastTurn = turns
        member.active += 1
        member.isTried = well.isEmpty
        let at = max(now, member.nextAt)
        if let rate = rates[member.proxy] ?? options.rateLimit {
            member.nextAt = LoopInstant(nanoseconds: at.nanoseconds + UInt64(1_000_000_000 / rate))
        }
        members[number] = member
        return (number, member.proxy, at)
    }

    /// From each tier, the unpaused members of the first group of neighbours that has any.
    private func candidates(for host: Substring, at now: LoopInstant) -> [Int: Member] {
        var well: [Int: Member] = [:]
        for ring in rings {
            let first = options.keepsHosts ? Self.position(of: host, in: ring) : turns
            let before = well.count
            for offset in ring.indices {
                if offset % Self.comparedMax == 0, well.count > before { break }
                let number = ring[(first + offset) % ring.count].number
                if let member = members[number], member.restsUntil ?? now <= now { well[number] = member }
            }
        }
        return well
    }

    private static func position(of host: Substring, in ring: [(hash: UInt64, number: Int)]) -> Int {
        let hash = URLFingerprint(Array(host.utf8).span).low
        var range = ring.indices
        while !range.isEmpty {
            let middle = range.lowerBound + range.count / 2
            range = ring[middle].hash < hash ? middle + 1..<range.upperBound : range.lowerBound..<middle
        }
        return range.lowerBound
    }

    /// The least recently used proxy, to probe. Nil during a probe, and within `trialMs` of the last one.
    private mutating func mostRested(_ listed: [Int: Member], at now: LoopInstant) -> Int? {
        if listed.values.contains(where: \.isTried) { return nil }
        if let triedAt, triedAt.milliseconds(to: now) < Self.trialMs { return nil }
        let rested = listed.min { left, right in
            (left.value.lastTurn, left.key) < (right.value.lastTurn, right.key)
        }
        if rested != nil { triedAt = now }
        return rested?.key
    }

    private func choose(_ well: [Int: Member], _ host: Substring, _ now: LoopInstant) -> Int? {
        let well = unsuspected(well, host)
        let tier = well.values.map(\.tier).min()
        let equals = well.filter { $0.value.tier == tier }
        if options.keepsHosts {
            // Rendezvous hashing: pausing a proxy reassigns only its own hosts.
            return equals.keys.max { weight($0, host) < weight($1, host) }
        }
        return equals.min { left, right in
            let (left, right) = (left.value, right.value)
            return (max(left.nextAt, now), left.load(at: now), left.lastTurn)
                < (max(right.nextAt, now), right.load(at: now), right.lastTurn)
        }?.key
    }

    /// Leaves out the proxies through which the host has just failed, if there are others. A host that keeps
    /// its proxy gets a second attempt there first, since a move may end its session.
    private func unsuspected(_ well: [Int: Member], _ host: Substring) -> [Int: Member] {
        guard !suspects.isEmpty, let failed = suspects[String(host)]?.map(\.number),
            failed.count > (options.keepsHosts ? 1 : 0)
        else { return well }
        let untried = well.filter { !failed.contains($0.key) }
        let others = untried.isEmpty ? well.filter { $0.key != failed.last } : untried
        return others.isEmpty ? well : others
    }

    private func weight(_ number: Int, _ host: Substring) -> UInt64 {
        guard let proxy = members[number]?.proxy else { return 0 }
        // Some providers distinguish sessions only by user name.
        let text = "\(proxy.kind.rawValue) \(proxy.username ?? "") \(proxy.host) \(proxy.port) \(host)"
        return URLFingerprint(Array(text.utf8).span).low
    }

    /// Records a fetch's outcome. A response shows that the host works, so its earlier doubtful fetches then
    /// count as failures of their proxies.
    mutating func ended(_ number: Int, for host: Substring, _ report: Report, at now: LoopInstant) {
        guard var member = members[number] else { preconditionFailure("a proxy that was not taken") }
        member.active -= 1
        member.isTried = false
        switch report {
        case .answered:
            member.failuresInRow = 0
            member.restsUntil = nil
            member.doubts = 0
        case .doubtful:
            member.doubts = member.load(at: now) - member.active + 1
            member.doubtedAt = now
        case .failed, .unclear: break
        }
        members[number] = member.isGone && member.active == 0 ? nil : member
        switch report {
        case .answered:
            guard !suspects.isEmpty, let failed = suspects.removeValue(forKey: String(host)) else { return }
            // A proxy that has delivered a response since then has `doubts == 0`, and is not blamed.
            for suspect in failed where !suspect.isCounted && members[suspect.number]?.doubts ?? 0 > 0 {
                countFailure(suspect.number, at: now)
            }
        case .failed, .doubtful:
            if report == .failed { countFailure(number, at: now) }
            if suspects.count >= Self.suspectHostsMax { suspects = [:] }
            let earlier = suspects[String(host), default: []].suffix(Self.suspectsPerHostMax - 1)
            suspects[String(host)] = earlier + [(number, report == .failed)]
        case .unclear: break
        }
    }

    private mutating func countFailure(_ number: Int, at now: LoopInstant) {
        guard var member = members[number] else { return }
        member.failuresInRow += 1
        if member.failuresInRow >= options.failuresMax {
            let isNew = member.restsUntil.map { $0 <= now } ?? true
            if isNew, pauses[member.proxy] != nil || pauses.count < Self.pausesMax {
                pauses[member.proxy, default: 0] += 1
            }
            member.restsUntil = now.advanced(byMs: options.rest.millisecondsRoundedUp)
        }
        members[number] = member
    }

    // MARK: Queries

    /// All proxies in the pool, including those that are backing off.
    var proxies: [FetchProxy] { members.values.filter { !$0.isGone }.map(\.proxy) }

    /// Whether a fetch would have to wait, because every proxy is paused or at its rate limit.
    func isExhausted(at now: LoopInstant) -> Bool {
        members.values.allSatisfy { $0.isGone || max($0.nextAt, $0.restsUntil ?? now) > now }
    }

    /// The fraction of proxies that are not paused, or 0 if the pool is empty.
    func wellShare(at now: LoopInstant) -> Double {
        let listed = members.values.filter { !$0.isGone }
        guard !listed.isEmpty else { return 0 }
        return Double(listed.count { $0.restsUntil.map { $0 <= now } ?? true }) / Double(listed.count)
    }
}
