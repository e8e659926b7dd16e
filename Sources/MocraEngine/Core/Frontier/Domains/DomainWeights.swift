import Glibc
import MocraFastPath
import Synchronization

/// What a crawl has spent on a domain, and how much the rest of the web points to it.
struct DomainStanding: Sendable {
    /// A set of hashed addresses.
    struct Voters: Sendable {
        fileprivate var words: [4 of UInt64] = [0, 0, 0, 0]

        var isEmpty: Bool { words[0] | words[1] | words[2] | words[3] == 0 }

        mutating func insert(_ hash: UInt64) {
            let bit = Int(hash >> 32) % voterBits
            words[bit / 64] |= 1 << UInt64(bit % 64)
        }
    }

    private static let voterBits: Int = 256

    /// A bitmap of the hashed addresses that link to it, for linear counting.
    private var voters: [4 of UInt64] = [0, 0, 0, 0]
    /// The domain's initial weight plus the number of those addresses, which is counted up to about 1,400.
    private(set) var weight: Float = 1
    /// Units: pages. Handshakes and wasted requests cost extra.
    var spent: Int32 = 0
    var pages: Int32 = 0

    init(weight: Float = 1) { self.weight = weight }

    init(words: [5 of UInt64]) {
        voters = [words[1], words[2], words[3], words[4]]
        spent = Int32(clamping: words[0] >> 32)
        let stored = Float(bitPattern: UInt32(truncatingIfNeeded: words[0]))
        weight = 1...1_000_000 ~= stored ? stored : 1
    }

    /// Its stored form: spending and weight, then the bitmap.
    var words: [5 of UInt64] {
        [UInt64(spent) << 32 | UInt64(weight.bitPattern), voters[0], voters[1], voters[2], voters[3]]
    }

    /// The domain with the lowest rank is visited next.
    var rank: Float { (Float(spent) + 3) / weight }

    /// Returns whether the weight has grown.
    @discardableResult
    mutating func addVoter(_ hash: UInt64) -> Bool {
        var one = Voters()
        one.insert(hash)
        return add(one)
    }

    /// Returns whether the weight has grown.
    mutating func add(_ others: Voters) -> Bool {
        guard (0..<4).contains(where: { others.words[$0] & ~voters[$0] != 0 }) else { return false }
        let before = voterCount
        for index in 0..<4 { voters[index] |= others.words[index] }
        weight += voterCount - before
        return true
    }

    mutating func raiseInitialWeight(to initial: Float) { weight = max(weight, initial + voterCount) }

    /// Adds what an earlier process, or an earlier stay in memory, has learnt.
    mutating func merge(_ stored: DomainStanding) {
        let before = voterCount
        for index in 0..<4 { voters[index] |= stored.voters[index] }
        weight += voterCount - before
        raiseInitialWeight(to: min(stored.weight - stored.voterCount, DomainWeights.seedWeight))
        spent = max(spent, stored.spent)
    }

    private var voterCount: Float {
        var unset = Self.voterBits
        for index in 0..<4 { unset -= voters[index].nonzeroBitCount }
        return Float(Self.voterBits) * logf(Float(Self.voterBits) / Float(max(1, unset)))
    }
}

/// Shares a crawl's effort between registrable domains, by their ranks and the number of addresses that link
/// to them. Counting linking domains instead would reward link farms, whose domains share few servers.
///
/// It only orders hosts. In a persistent run it caches the standings in the domains' rows.
///
/// Isolation: any thread. Memory: at most half a million domains, in about 60 MB.
package final class DomainWeights: Sendable {
    /// The domain with the most pages.
    private struct Leader {
        var name: String = ""
        var pages: Int = 0
    }

    /// The initial weight of a seed's domain, unless the seeds have ranks. Few link farms reach it.
    static let seedWeight: Float = 16

    private let domains: SharedRecentTable<DomainStanding> = SharedRecentTable(generationMax: 1 << 18)
    /// Saves a lookup in the public suffix list for each vote.
    private let domainsByHost: SharedRecentTable<UInt64> = SharedRecentTable(generationMax: 1 << 14)
    private let pages: Atomic<Int> = Atomic(0)
    private let hasOtherDomains: Atomic<Bool> = Atomic(false)
    private let leader: Mutex<Leader> = Mutex(Leader())
    private let ranks: DomainRanks?
    let isOpen: Bool

    /// - Parameter isOpen: A closed crawl will fetch all its domains, so its visits are longer, to save
    ///   handshakes.
    init(ranks: DomainRanks? = nil, isOpen: Bool = true) {
        self.ranks = ranks
        self.isOpen = isOpen
    }

    subscript(domain: UInt64) -> DomainStanding { domains[domain] ?? initial(domain) }

    /// The pages of a visit to one of the domain's hosts.
    ///
    /// A long visit takes the domain far beyond its share, at the expense of others. The shares grow
    /// with the crawl, so later visits can be longer. Below the minimum, handshakes cost too much.
    func visitPages(of domain: UInt64) -> Int {
        let standing = self[domain]
        let pages = isOpen ? max(Int(standing.weight / 2), Int(standing.spent / 4)) : Int(2 * standing.weight)
        return min(max(6, pages), WorkingSetMachine.visitPages)
    }

    private func initial(_ domain: UInt64) -> DomainStanding {
        DomainStanding(weight: (isOpen ? 1 : Self.seedWeight) * (ranks?.weight(of: domain) ?? 1))
    }

    /// Raises the initial weight of a seed's domain to `seedWeight`, unless the seeds have ranks.
    func addSeed(_ domain: UInt64) {
        guard ranks == nil else { return }
        domains.update(domain, default: initial(domain)) { $0.raiseInitialWeight(to: Self.seedWeight) }
    }

    /// Returns the domain's standing, now with the stored one.
    @discardableResult
    func restore(_ stored: DomainStanding, of domain: UInt64) -> DomainStanding {
        domains.update(domain, default: initial(domain)) { standing in
            standing.merge(stored)
            return standing
        }
    }

    /// Returns whether the domain's weight has grown.
    func addVoter(_ voter: UInt64, to domain: UInt64) -> Bool {
        domains.update(domain, default: initial(domain)) { $0.addVoter(voter) }
    }

    /// Counts the votes of a batch of links, on top of a standing that was stored.
    func add(_ voters: DomainStanding.Voters, to domain: UInt64, stored: DomainStanding? = nil)
        -> (standing: DomainStanding, hasGrown: Bool)
    {
        if !voters.isEmpty, !hasOtherDomains.load(ordering: .relaxed) {
            hasOtherDomains.store(true, ordering: .relaxed)
        }
        return domains.update(domain, default: initial(domain)) { standing in
            if let stored { standing.merge(stored) }
            let hasGrown = standing.add(voters)
            return (standing, hasGrown)
        }
    }

    func charge(_ domain: UInt64, _ cost: Int) {
        domains.update(domain, default: initial(domain)) { $0.spent = Int32(clamping: Int($0.spent) + cost) }
    }

    /// Counts a page, and its links to other hosts. Returns those that have raised a weight.
    ///
    /// - Parameter address: Nil behind a proxy, where the page's domain votes instead.
    @discardableResult
    func count(_ page: WebURL, of domain: UInt64, at address: InternetAddress?, linkingTo links: [WebURL])
        -> [(link: WebURL, voter: UInt64)]
    {
        var votes: [(link: WebURL, voter: UInt64)] = []
        let voter = address?.networkHash ?? domain
        var last: Substring?
        for link in links where link.host != last {
            last = link.host
            let target = domainsByHost.update(link.hostHash, default: link.domainKey) { $0 }
            guard target != domain else { continue }
            if addVoter(voter, to: target) { votes.append((link, voter)) }
            if !hasOtherDomains.load(ordering: .relaxed) { hasOtherDomains.store(true, ordering: .relaxed) }
        }
        pages.add(1, ordering: .relaxed)
        let count = domains.update(domain, default: initial(domain)) { standing in
            standing.pages = Int32(clamping: Int(standing.pages) + 1)
            return Int(standing.pages)
        }
        guard count.isMultiple(of: 32) else { return votes }
        let name = String(page.registrableDomain ?? page.host)
        leader.withLock { if count > $0.pages { $0 = Leader(name: name, pages: count) } }
        return votes
    }

    /// Set if one domain has taken most of the crawl.
    package var dominanceWarning: CrawlWarning? {
        let (leader, total) = (leader.withLock { $0 }, pages.load(ordering: .relaxed))
        guard leader.pages >= 500, leader.pages * 3 >= total * 2, hasOtherDomains.load(ordering: .relaxed)
        else { return nil }
        return CrawlWarning(
            "dominant_domain", subject: leader.name, count: leader.pages,
            cause: "one domain took \(leader.pages * 100 / total)% of the pages of an open crawl",
            remedy: "limit it with mocra domains budget \(leader.name) PAGES, or with mocra domains block")
    }
}
