import MocraFastPath

/// Gives the request for an asset the `Referer` that a browser would send, unless the user has set one.
final class AssetReferrerStage: Feature, HeaderStage {
    /// By module, the step for assets.
    private let steps: [Int?]

    init?(_ context: FeatureContext) {
        steps = context.modules.map { module in
            let hasOwn: Bool = module.headers.contains { $0.name.lowercased() == "referer" }
            return hasOwn ? nil : module.nodes.firstIndex { $0.type == ObjectIdentifier(SiteAsset.self) }
        }
        guard steps.contains(where: { $0 != nil }) else { return nil }
    }

    func addStages(to pipeline: Pipeline) { pipeline.headers.append(self) }

    func addHeaders(to headers: inout [HeaderField], of page: PendingRequest) {
        guard page.nodeIndex == steps[page.moduleIndex], let parent = page.parent,
            !SiteSitemap.isFile(page.request),
            !headers.contains(where: { $0.name.lowercased() == "referer" }),
            let referrer = ReferrerPolicy(storedIn: page.request).referrer(parent, to: page.request.url)
        else { return }
        headers.append(HeaderField("Referer", referrer))
    }
}
