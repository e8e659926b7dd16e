import MocraFastPath

/// Ends a site crawl at the linked files and the pages of `frontier.one_hop` beyond its scope: their links
/// are not followed, and they get only the cookies that their own chain of redirects has set.
final class OneHopStage: Feature, SendStage, ResponseStage, VerdictStage {
    /// Those cookies. Each line has a URL, a space and a Set-Cookie field.
    private static let cookiesNote: RequestNote<String> = RequestNote(.oneHopCookies)
    private static let cookieBytesMax: Int = 16 << 10

    private let context: FeatureContext
    /// False if only files are fetched. Assets are then none of this stage's concern.
    private let takesPages: Bool

    init?(_ context: FeatureContext) {
        takesPages = context.urlRules.links.takesOneHop
        guard takesPages || context.modules.contains(where: { $0.outsideSaving != nil }) else { return nil }
        self.context = context
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.send.append(self)
        pipeline.redirect.append(self)
        pipeline.verdict.append(self)
    }

    /// The module's own credentials go only to the origins of its seeds anyway.
    func send(_ request: inout FetchRequest, for attempt: Attempt?) {
        guard let attempt, isBeyondScope(attempt) else { return }
        request.headers.removeAll(where: \.isCookie)
        guard let lines = attempt.page.request.notes[Self.cookiesNote] else { return }
        var jar = CookieJar()
        for line in lines.split(separator: "\n") {
            let source = line.prefix { $0 != " " }
            // A browser ignores an invalid cookie too.
            try? jar.set(
                String(line[source.endIndex...].dropFirst()), from: WebURL(String(source)), at: .now())
        }
        if let field = jar.field(for: request.url, at: .now()) {
            request.headers.append(HeaderField("Cookie", field))
        }
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard response.header("set-cookie") != nil, isBeyondScope(attempt) else { return .next }
        var lines = attempt.page.request.notes[Self.cookiesNote] ?? ""
        response.forEachHeader { name, value in
            guard name.lowercased() == "set-cookie", lines.utf8.count < Self.cookieBytesMax else { return }
            lines += "\(attempt.url.href) \(value)\n"
        }
        attempt.next?.request.notes[Self.cookiesNote] = lines
        return .next
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard attempt.output.hasRequests, attempt.page.nodeIndex == 0, isBeyondScope(attempt) else {
            return verdict
        }
        // Assets are part of the page.
        let assets = attempt.output.listedRequests.filter { takesPages && $0.node == SiteAsset.key }
        attempt.output = attempt.output.replacing(requests: assets, keepsLinks: false)
        return verdict
    }

    private func isBeyondScope(_ attempt: Attempt) -> Bool {
        !attempt.page.isStart && (takesPages || attempt.page.nodeIndex == 0)
            && context.modules[attempt.module].has(.followsPageLinks)
            && !context.isInScope(attempt.url, module: attempt.module, isSeed: true)
    }
}
