import MocraFastPath

/// robots.txt for subrequests. The frontier fetches it only for origins that have queued pages.
///
/// Isolation: the lane that owns it.
final class SubrequestRobots {
    /// How long a failed fetch is cached: long enough for one page's subrequests, but not for the page's
    /// retry.
    private static let failureMs = 1_500

    private let context: RunContext
    private let queue: LaneQueue
    private let control: LaneControl
    /// By origin. Nil until the first one.
    private var known: LRUCache<String, (outcome: RobotsOutcome, until: LoopInstant)>?
    private var inFlight: Set<String> = []

    init(_ parts: LaneParts) {
        context = parts.context
        queue = parts.queue
        control = parts.control
    }

    func outcome(for subrequest: Subrequest) async throws(FetchError) -> RobotsOutcome {
        let url = subrequest.request.url
        let origin = url.origin
        while true {
            guard !control.isClosing else { throw .cancellation }
            if let outcome = queue.frontier.robots(of: url, at: .now()) { return outcome }
            if let known = known?.value(for: origin), known.until > .now() {
                return known.outcome
            }
            if inFlight.insert(origin).inserted { break }
            // The fetch belongs to another page, which may be cancelled. This one then takes over.
            guard (try? await Task.sleep(for: .milliseconds(20))) != nil else { throw .cancellation }
        }
        defer { inFlight.remove(origin) }
        let (outcome, lifetimeMs) = try await fetch(for: subrequest)
        var bytes = 512
        if case .rules(let rules) = outcome { bytes += rules.patterns.count + 16 * rules.rules.count }
        if known == nil { known = LRUCache(bytesMax: 8 << 20) }
        known?.insert(
            (outcome, LoopInstant.now().advanced(byMs: lifetimeMs)), for: origin, bytes: bytes)
        return outcome
    }

    /// Follows redirects, and makes no second attempt.
    private func fetch(for subrequest: Subrequest) async throws(FetchError) -> (
        RobotsOutcome, lifetimeMs: Int
    ) {
        let machine = OriginRobotsMachine(policy: ErrorPolicy(requestMaxRetries: 0))
        var ticket = RobotsTicket(origin: subrequest.request.url.origin, isRefresh: true)
        var next = subrequest
        next.recorder = nil
        next.saver = nil
        next.subject = .part
        next.obeysRobots = false
        let messages = RobotsMessages(context: context)
        while true {
            guard !control.isClosing else { throw .cancellation }
            next.request = messages.request(ticket.url, &queue.frontier)
            next.request.proxy = subrequest.request.proxy
            let download: Download
            do throws(FetchError) {
                download = Download(try await control.sendOnOwner(next))
            } catch {
                if error.kind == .cancelled { throw error }
                return (.failed(FetchFailure(error)), Self.failureMs)
            }
            let lifetimeMs = RobotsMemory.lifetimeMs(
                freshMs: RobotsMessages.freshMs(download), ttlMs: context.limits.frontier.robotsTtlMs)
            switch machine.step(ticket, messages.answer(download, ticket.url), random: 0) {
            case .readRules: return (.rules(messages.readRules(download)), lifetimeMs)
            case .allowAll: return (.allowAll, lifetimeMs)
            case .fetch(let hop, _, _): ticket = hop
            case .disallowAll, .failed:
                let message = "robots.txt returned status \(download.status)"
                return (
                    .failed(FetchFailure(kind: .http5xx, message: message, isRetryable: true)),
                    Self.failureMs
                )
            }
        }
    }
}
