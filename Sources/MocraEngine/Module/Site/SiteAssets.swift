import MocraFastPath

/// The embedded files of one page, style sheet or SVG file.
struct SiteAssets {
    /// The number of style sheets and SVG files that led to a request.
    private static let levelNote: RequestNote<Int> = RequestNote(.assetLevel)
    /// The longest chain of imports. Assets have their page's depth, so the depth limit cannot end one.
    private static let levelsMax = 8

    /// The URL is nil for a malformed reference.
    private(set) var found: [(asset: PageAsset, url: WebURL?)] = []
    private(set) var requests: [Request] = []
    private(set) var isTruncated = false
    /// The audio and video that `kinds` leaves out.
    private(set) var skippedMedia: [WebURL] = []

    init(in response: borrowing Response, kinds: Set<PageAsset.Kind>) {
        guard response.withBody({ PageAsset.mayOccur(kinds, in: $0) }) else { return }
        let type = response.contentType?.essence
        let document = response.isHTML || type == "image/svg+xml" ? response.document : nil
        guard document != nil || type == "text/css" else { return }
        let assets =
            if let document { PageAsset.all(in: document) } else {
                PageAsset.all(inStyleSheet: response.text())
            }
        isTruncated = response.takeExtractionFault() != nil
        guard !assets.isEmpty else { return }
        let level = response.isHTML ? 0 : (response.request.notes[Self.levelNote] ?? 0) + 1
        let limits = ExtractionLimits()
        var bytes = 0
        var seen: Set<String> = []
        let policy = ReferrerPolicy(of: response, document)
        for asset in assets {
            let isWanted = kinds.contains(asset.kind)
            guard isWanted || asset.kind == .audio || asset.kind == .video,
                seen.insert(asset.reference).inserted
            else { continue }
            guard PageAsset.foreignScheme(of: asset.reference[...].trimmed) == nil else { continue }
            let url =
                if let document { document.resolve(asset.reference) } else {
                    try? WebURL(asset.reference, base: response.url)
                }
            guard isWanted else {
                if let url, skippedMedia.count < limits.linksMax { skippedMedia.append(url) }
                continue
            }
            bytes += url?.href.utf8.count ?? 0
            guard found.count < limits.linksMax, bytes <= limits.linkBytesMax, level <= Self.levelsMax else {
                isTruncated = true
                return
            }
            found.append((asset, url))
            guard let url else { continue }
            var request = Request(response.written(url, from: asset.reference))
            (request.node, request.isStep) = (SiteAsset.key, false)
            if level > 0 { request.notes[Self.levelNote] = level }
            (asset.referrerPolicy.flatMap(ReferrerPolicy.init(named:)) ?? policy).store(in: &request)
            requests.append(request)
        }
    }
}

/// The step that fetches assets.
struct SiteAsset: Node {
    static let key: NodeKey = "asset"

    let page: SitePage
    let features: SiteFeatures

    /// Never called: `SiteAssets` creates this step's requests.
    func generate(_ input: Never, _ context: GenerateContext) async throws -> [Request] {}

    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        var output = NodeOutput()
        output.notes[flag: .skipsReview] = response.isHTML
        try await features.links?.recordResult(of: response, context)
        if response.isHTML, context.isInScope, response.download.savedFile == nil {
            // The URL now counts as seen, so no link would bring it to the page step.
            var request = Request(response.url)
            request.node = SitePage.key
            request.isStep = false
            request.dontFilter = true
            output.follow(request)
            return output
        }
        let fields = try await features.fields(of: response, isIndexable: false, &output)
        output.emit(SiteItem(response, title: nil, features: fields))
        if !response.isHTML { try await features.followReferences(of: response, &output) }
        return output
    }

    func handleStatus(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        try await page.handleStatus(response, context)
    }

    func handleFailure(
        _ failure: FetchFailure, of request: Request, _ context: ParseContext
    ) async throws -> NodeOutput {
        try await page.handleFailure(failure, of: request, context)
    }
}
