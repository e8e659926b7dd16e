import MocraFastPath

/// Decides whether one path to the web is down altogether. `ConfirmationMachine` deals with partial faults.
///
/// A failure is no part of an outage once the path has worked *after* it. In a busy crawl another fetch shows
/// that within milliseconds. Otherwise one of the waiting fetches checks the path. A failed check begins an
/// outage, which excuses every failure that is still undecided, and lasts until the path works.
struct OutageMachine: Sendable {
    enum Verdict: Sendable, Equatable {
        case theirs
        case ours
        /// Ask again soon.
        case undecided
        /// The caller checks the path, reports with `checked`, and asks again.
        case check
    }

    /// A host that has responded over the path.
    struct Witness: Sendable, Equatable {
        let url: WebURL
        /// Nil behind a proxy.
        let address: InternetAddress?
        let at: LoopInstant

        /// Whether the two could fail together for a reason of their own.
        func isRelated(to other: WebURL, at otherAddress: InternetAddress?) -> Bool {
            if let address, let otherAddress { return address == otherAddress }
            return (url.registrableDomain ?? url.host) == (other.registrableDomain ?? other.host)
        }
    }

    /// How long a failure waits for other fetches before it checks.
    static let graceMs: Int = 400
    /// The minimum time between two checks: normally, and during an outage.
    static let checkIntervalMs: (usual: Int, outage: Int) = (500, 2_000)
    /// A failed lookup is cached for a second, so it can reach a fetch that began after the outage.
    static let aftermathMs: Int = 1_500
    /// A resolver caches its own failures too: Unbound for five seconds.
    static let resolverAftermathMs: Int = 10_000
    private static let witnessesMax: Int = 16

    /// When the first failure of the current outage happened. Nil while the path works.
    private(set) var downSince: LoopInstant?
    /// The latest time at which something began that then worked.
    private var provenAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var failedCheckAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var recoveredAt: LoopInstant?
    /// The check in progress.
    private var check: (startedAt: LoopInstant, failureAt: LoopInstant)?
    private var nextCheckAt: LoopInstant = LoopInstant(nanoseconds: 0)
    /// The newest is last.
    private var witnesses: [Witness] = []
    private var turn: Int = 0

    // MARK: Events

    /// Something that began at `startedAt` has worked.
    mutating func worked(startedAt: LoopInstant, at now: LoopInstant) {
        provenAt = max(provenAt, startedAt)
        if downSince != nil, provenAt > failedCheckAt { (downSince, recoveredAt) = (nil, now) }
    }

    mutating func add(_ witness: Witness) {
        witnesses.removeAll { $0.isRelated(to: witness.url, at: witness.address) }
        if witnesses.count == Self.witnessesMax { witnesses.removeFirst() }
        witnesses.append(witness)
    }

    /// Judges a fetch that began at `startedAt` and failed at `failedAt`.
    mutating func verdict(
        startedAt: LoopInstant, failedAt: LoopInstant, at now: LoopInstant,
        aftermathMs: Int = Self.aftermathMs
    ) -> Verdict {
        if downSince != nil { return .ours }
        if let recoveredAt, startedAt < recoveredAt.advanced(byMs: aftermathMs) { return .ours }
        if provenAt >= failedAt { return .theirs }
        // With fewer than two witnesses, another fetch is unlikely to prove the path, so skip the grace
        // period.
        guard witnesses.count < 2 || now >= failedAt.advanced(byMs: Self.graceMs) else { return .undecided }
        return beginCheck(failureAt: failedAt, at: now) ? .check : .undecided
    }

    /// Whether the caller is to check if the outage is over, and report with `checked`.
    mutating func beginRecheck(at now: LoopInstant) -> Bool {
        downSince.map { beginCheck(failureAt: $0, at: now) } ?? false
    }

    /// - Parameter works: Nil if the check was cancelled.
    mutating func checked(works: Bool?, at now: LoopInstant) {
        guard let (startedAt, failureAt) = check.take() else {
            preconditionFailure("no check is in progress")
        }
        guard let works else { return }
        if works {
            worked(startedAt: startedAt, at: now)
        } else if provenAt < startedAt {
            (downSince, failedCheckAt) = (downSince ?? failureAt, startedAt)
        }
        let intervals = Self.checkIntervalMs
        nextCheckAt = startedAt.advanced(byMs: downSince == nil ? intervals.usual : intervals.outage)
    }

    /// Up to three hosts for a check after a failure of `url`. They take turns, so that none is asked often.
    mutating func chooseWitnesses(for url: WebURL, at address: InternetAddress?) -> [Witness] {
        let unrelated = witnesses.filter { !$0.isRelated(to: url, at: address) }
        turn += 1
        return (0..<min(3, unrelated.count)).map { unrelated[(turn + $0) % unrelated.count] }
    }

    /// Whether nothing is lost if the path is forgotten.
    func isIdle(at now: LoopInstant) -> Bool {
        check == nil && downSince == nil && max(provenAt, nextCheckAt).milliseconds(to: now) > 600_000
    }

    private mutating func beginCheck(failureAt: LoopInstant, at now: LoopInstant) -> Bool {
        guard check == nil, now >= nextCheckAt else { return false }
        check = (now, failureAt)
        return true
    }
}
