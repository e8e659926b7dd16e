import MocraFastPath
import Synchronization

/// A run's `ConfirmationMachine`, which its lanes share.
final class ConfirmationRecord: Sendable {
    fileprivate let machine: Mutex<ConfirmationMachine> = Mutex(ConfirmationMachine())
}

/// A failed attempt that was no part of an outage, and what is known about the conditions around it.
struct ProvisionalFailure: Sendable {
    let startedAt: LoopInstant
    /// The window was overloaded, or the connection had been lost before the request.
    let isExcused: Bool
    let isInCluster: Bool
    /// A connection to another host is a test of what has failed.
    var isConnectFailure: Bool = false

    /// Whether its host's delay and circuit breaker may react to it.
    var concernsHost: Bool { !isExcused && !isInCluster }

    /// The wait before an attempt that does not count. Nil if this one has to count.
    func freeRetryMs(freeAttemptsUsed: Int) -> Int? {
        isExcused && freeAttemptsUsed < ConfirmationMachine.freeAttemptsMax
            ? 1_000 << (2 * freeAttemptsUsed) : nil
    }

    /// Judges it as the last attempt that the retry policy allows.
    func verdict(
        _ machine: inout ConfirmationMachine, retries: Int, freeAttemptsUsed: Int, at now: LoopInstant
    ) -> ConfirmationMachine.Verdict {
        let used = min(freeAttemptsUsed, ConfirmationMachine.freeAttemptsMax)
        // An operator who allows no retry wants a quick result.
        let left = retries == 0 ? 0 : ConfirmationMachine.freeAttemptsMax - used
        return machine.verdict(
            attempts: 1 + retries + used, freeAttemptsLeft: left, startedAt: startedAt, at: now,
            isPathTested: isConnectFailure)
    }
}

/// Keeps a lane's transient failures provisional until an attempt under good conditions confirms them; the
/// driver of `ConfirmationMachine`.
///
/// Isolation: the lane that owns it.
final class FailureConfirmer {
    private struct Failed {
        var count: Int
        let site: Int
        var startedAt: LoopInstant
    }

    private static let failedMax: Int = 16_384

    private let record: ConfirmationRecord
    private let loop: RingLoop?
    /// By the hash of the URL, until it gets a response or fails for good.
    private var failed: [Int: Failed] = [:]

    init(_ record: ConfirmationRecord, loop: RingLoop?) {
        self.record = record
        self.loop = loop
    }

    func responded(_ url: WebURL, isNewConnection: Bool, startedAt: LoopInstant, at now: LoopInstant) {
        if isNewConnection { record.machine.withLock { $0.responded(startedAt: startedAt, at: now) } }
        guard !failed.isEmpty, let earlier = failed.removeValue(forKey: url.href.hashValue) else { return }
        if record.machine.withLock({ $0.recovered(site: earlier.site, failures: earlier.count) }) {
            loop?.reportRecovery(failedAt: earlier.startedAt)
        }
    }

    func failed(_ error: FetchError, _ url: WebURL, at address: InternetAddress?, startedAt: LoopInstant)
        -> ProvisionalFailure
    {
        let isOverloaded = loop?.windowState.map { $0.troubledAt >= startedAt } ?? false
        if isOverloaded || error.cause == .connectionLost {
            return ProvisionalFailure(startedAt: startedAt, isExcused: true, isInCluster: false)
        }
        let site = address?.hashValue ?? (url.registrableDomain ?? url.host).hashValue
        if failed.count >= Self.failedMax { failed = [:] }
        let key = url.href.hashValue
        failed[key] = Failed(count: (failed[key]?.count ?? 0) + 1, site: site, startedAt: startedAt)
        let isInCluster = record.machine.withLock { $0.failed(site: site, startedAt: startedAt, at: .now()) }
        return ProvisionalFailure(
            startedAt: startedAt, isExcused: false, isInCluster: isInCluster,
            isConnectFailure: FetchFailure(error).isConnectFailure)
    }

    /// The retry policy has no further attempt for a URL. Returns the wait before one that does not count, or
    /// nil if the failure is final. The run then warns unless it was confirmed.
    func lastChanceMs(
        after failure: ProvisionalFailure, _ url: WebURL, retries: Int, freeAttemptsUsed: Int,
        _ statistics: LaneStatistics
    ) -> Int? {
        let verdict = record.machine.withLock {
            failure.verdict(&$0, retries: retries, freeAttemptsUsed: freeAttemptsUsed, at: .now())
        }
        if case .retry(let afterMs) = verdict { return afterMs }
        failed[url.href.hashValue] = nil
        if verdict == .unconfirmed || failure.isExcused { statistics.warn(.unconfirmedFailure(url)) }
        return nil
    }
}

extension CrawlWarning {
    fileprivate static func unconfirmedFailure(_ url: WebURL) -> CrawlWarning {
        CrawlWarning("unconfirmed_failures", example: url.href)
    }
}
