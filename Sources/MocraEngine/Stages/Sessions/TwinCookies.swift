import MocraFastPath

/// Gives the cookies that the user has named for a seed's host to its `www.` twin, once the seed redirects
/// there.
final class TwinCookies: FetchStage, Sendable {
    private let context: FeatureContext
    /// By module and host.
    private let given: [[Substring: [Cookie]]]

    init?(_ context: FeatureContext) {
        given = context.modules.map {
            Dictionary(grouping: $0.cookies.filter(\.followsSeed)) { $0.domain[...] }
        }
        guard given.contains(where: { !$0.isEmpty }) else { return nil }
        self.context = context
    }

    func prepare(_ attempt: Attempt) -> StageResult {
        let (page, host): (PendingRequest, Substring) = (attempt.page, attempt.url.host)
        guard given[attempt.module][host] == nil, let twin = attempt.url.wwwTwin,
            let cookies = given[attempt.module][twin]
        else { return .next }
        let mark: String = "cookie twin \(context.modules[attempt.module].name) \(host)"
        if page.isStart, page.redirectChain.first?.host == twin { context.marks.insert(mark) }
        guard context.marks.contains(mark) else { return .next }
        // Each is given once, since the site may renew it. A resumed crawl may bring new ones.
        for var cookie in cookies {
            let own: String = "\(mark) \("\(cookie.name)=\(cookie.value)"[...].stableHash)"
            guard !context.marks.contains(own) else { continue }
            cookie.domain = String(host)
            if let changes = context.sessions.store([cookie], of: page, after: nil) {
                attempt.services.save(changes)
            }
            context.marks.insert(own)
        }
        return .next
    }
}
