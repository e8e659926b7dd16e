import MocraFastPath

/// Follows temporary redirects before their targets expire, as signed URLs do, and asks the source again if
/// one has.
final class SignedRedirects: Feature {
    private let context: FeatureContext

    init(_ context: FeatureContext) { self.context = context }

    func addStages(to pipeline: Pipeline) {
        let renewals = RenewalStage(context)
        pipeline.beforeFetch.append(renewals)
        pipeline.response.append(renewals)
        pipeline.redirect.append(TemporaryRedirectStage(context))
    }
}

/// Puts a temporary redirect's target first at its host, and gives one with a query its `RedirectSource`.
private final class TemporaryRedirectStage: ResponseStage {
    private let context: FeatureContext

    init(_ context: FeatureContext) { self.context = context }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard var next = attempt.next else { return .next }
        let (page, known) = (attempt.page, RedirectSource(of: attempt.page))
        let isTemporary = [302, 303, 307].contains(response.status)
        guard isTemporary || known != nil else { return .next }
        let url = next.request.url
        var work = next.request.work ?? RequestWork()
        work.traits.insert(.urgent)
        work.source = []
        if url.query != nil, Self.isRepeatable(page), Self.isRepeatable(next) {
            var source = known ?? RedirectSource(page, at: response.fetchedAt)
            source.redirectedAt = response.fetchedAt
            source.expired = nil
            work.source = source.bytes
            // It goes before other urgent requests, and a renewed one before those that may have expired too.
            work.level = UInt8(clamping: Int(source.level) + 1 + Int(source.renewals))
            // The source may hand out the same URL again.
            if source.renewals > 0, !next.redirectChain.contains(url) { next.request.dontFilter = true }
            addToBacklog(url, attempt)
        }
        next.request.work = work
        attempt.next = next
        // A site crawl has written this redirect's item before.
        let module = context.modules[attempt.module]
        return known?.renewals ?? 0 > 0 && module.listsPages && !module.isList ? .end(.commit) : .next
    }

    private static func isRepeatable(_ page: PendingRequest) -> Bool {
        ["GET", "HEAD"].contains(page.request.method) && page.request.body.isEmpty && page.isRepeatable
            && page.request.work?.traits.isDisjoint(with: [.holdsSession, .login, .loginProbe]) != false
    }

    /// Only a target that will wait at another host of this process can hold its source back.
    private func addToBacklog(_ url: WebURL, _ attempt: Attempt) {
        guard url.host != attempt.url.host,
            attempt.rules?.reach ?? .scope != .scope || context.urlRules.links.takesOneHop
                || context.isInScope(url, module: attempt.module, isSeed: attempt.page.isStart)
        else { return }
        if let shards = context.store?.shards,
            ShardMap.shard(ofHost: url.host, count: shards.count) != shards.own
        {
            return
        }
        let name = String(url.host)
        let lane = KeyLayout.lane(ofHost: url.host, count: context.limits.laneCount)
        context.politeness.redirects.add(url, of: lane, from: String(attempt.url.host), at: .now())
        attempt.host.update { $0.redirectedTo = name }
    }
}

/// Replaces a target that seems to have expired with its source.
///
/// Isolation: the lane that owns it.
private final class RenewalStage: FetchStage, ResponseStage {
    private static let renewalsMax: UInt8 = 2
    /// After this many refusals of fresh targets in a row, a host's refusals are taken at their word.
    private static let freshRefusalsMax: Int = 2
    /// A target is fresh if it is fetched within its host's delay and this time.
    private static let freshMs: Int = 500
    private static let hostsMax: Int = 4_096

    private let context: FeatureContext
    private var freshRefusals: [String: Int] = [:]

    init(_ context: FeatureContext) { self.context = context }

    func prepare(_ attempt: Attempt) -> StageResult {
        guard !attempt.page.redirectChain.isEmpty, let source = RedirectSource(of: attempt.page) else {
            return .next
        }
        context.politeness.redirects.started(attempt.url, isInOrder: source.renewals == 0, at: .now())
        // The higher level was only for the queue.
        attempt.page.request.work?.level = source.level
        return .next
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        let page = attempt.entry.payload
        guard !page.redirectChain.isEmpty, let source = RedirectSource(of: page), source.hasLed(to: page)
        else { return .next }
        let (host, status, module) = (
            String(attempt.url.host), response.status, context.modules[attempt.module]
        )
        if response.isSuccess { freshRefusals[host] = nil }
        // A link check reports what it has found, and a spider may expect the status.
        guard [400, 401, 403, 410].contains(status), !module.checksLinks,
            module.external?.takes(status: status, of: page.request) != true
        else { return .next }
        let waitedMs =
            response.fetchedAt.milliseconds - source.redirectedAt.milliseconds - Int64(response.fetchMs)
        let delayMs = attempt.host.update { $0.politeness.distanceMs }
        let isFresh = attempt.entry.starts == 1 && waitedMs <= delayMs + Self.freshMs
        guard !isFresh, source.renewals < Self.renewalsMax else {
            if freshRefusals.count >= Self.hostsMax { freshRefusals = [:] }
            freshRefusals[host, default: 0] += 1
            return .next
        }
        guard freshRefusals[host, default: 0] < Self.freshRefusalsMax else { return .next }
        attempt.next = source.renewal(of: page)
        return .end(.commit)
    }
}
