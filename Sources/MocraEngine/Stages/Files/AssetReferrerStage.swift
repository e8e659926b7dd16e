import MocraFastPath

/// Gives the request for an asset the `Referer` that a browser would send, unless the user has set one.
final class AssetReferrerStage: Feature, HeaderStage, ResponseStage {
    /// By module, the step for assets.
    private let steps: [Int?]

    init?(_ context: FeatureContext) {
        steps = context.modules.map { module in
            let hasOwn: Bool = module.headers.contains { $0.name.lowercased() == "referer" }
            return hasOwn ? nil : module.nodes.firstIndex { $0.type == ObjectIdentifier(SiteAsset.self) }
        }
        guard steps.contains(where: { $0 != nil }) else { return nil }
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.headers.append(self)
        pipeline.redirect.append(self)
    }

    /// A redirect's policy applies to its target.
    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard attempt.page.nodeIndex == steps[attempt.module], var next = attempt.next?.request else {
            return .next
        }
        let (page, policy) = (attempt.page, ReferrerPolicy(storedIn: next))
        // What one hop has not been told, the next one is not told either.
        let hidesPage = page.parent.map { policy.referrer($0, to: page.request.url) == nil } ?? false
        (hidesPage ? .noReferrer : ReferrerPolicy(of: response, nil, default: policy)).store(in: &next)
        attempt.next?.request = next
        return .next
    }

    func addHeaders(to headers: inout [HeaderField], of page: PendingRequest) {
        guard page.nodeIndex == steps[page.moduleIndex], let parent = page.parent,
            !SiteSitemap.isFile(page.request),
            !headers.contains(where: { $0.name.lowercased() == "referer" }),
            let referrer = ReferrerPolicy(storedIn: page.request).referrer(parent, to: page.request.url)
        else { return }
        headers.append(HeaderField("Referer", referrer))
    }
}
