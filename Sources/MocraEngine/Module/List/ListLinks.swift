import MocraFastPath

/// Checks the links and assets on the pages of a list. It fetches each once, and emits no item for it.
struct ListLinks: Node {
    /// `SiteAssets` addresses its requests to this key.
    static let key: NodeKey = SiteAsset.key
    /// Marks the request for a link, as opposed to an asset.
    static let linkNote: RequestNote<Bool> = RequestNote(.listLink)

    private let features: SiteFeatures
    private let recorder: LinkRecorder

    /// Nil unless the crawl checks links.
    init?(_ features: SiteFeatures?) {
        guard let features, let recorder = features.links else { return nil }
        self.features = features
        self.recorder = recorder
    }

    /// The list's step, which now also records its inputs and their links, and then this step.
    func steps(after rows: ErasedNode) -> [ErasedNode] {
        var pages = rows
        pages.parse = { response, context in
            var output = try await rows.parse(response, context)
            try await check(response, context, &output)
            return output
        }
        pages.handleStatus = { response, context in
            try await recorder.recordResult(of: response, context)
            return try await rows.handleStatus(response, context)
        }
        pages.handleFailure = { failure, request, context in
            // An invalid input has no URL to report. The summary has a warning for it.
            if ListInput(request)?.isValid != false {
                _ = try await handleFailure(failure, of: request, context)
            }
            return try await rows.handleFailure(failure, request, context)
        }
        var links = ErasedNode(self)
        links.rules = StepRules(reach: .beyondScope)
        return [pages, links]
    }

    /// Never called: the list's step creates this one's requests.
    func generate(_ input: Never, _ context: GenerateContext) async throws -> [Request] {}

    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        var output = NodeOutput()
        output.notes[flag: .skipsReview] = true
        try await recorder.recordResult(of: response, context)
        if !response.isHTML { try await features.followReferences(of: response, &output) }
        return output
    }

    func handleStatus(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        try await recorder.recordResult(of: response, context)
        return NodeOutput()
    }

    func handleFailure(
        _ failure: FetchFailure, of request: Request, _ context: ParseContext
    ) async throws -> NodeOutput {
        try await recorder.record(.failed(failure.kind, message: failure.message), for: request.url, context)
        return NodeOutput()
    }

    private func check(_ response: borrowing Response, _ context: ParseContext, _ output: inout NodeOutput)
        async throws
    {
        try await recorder.recordResult(of: response, context)
        try await features.followReferences(of: response, &output)
        if response.scan.summary.isTruncated { output.warn(.tooManyLinks(response.url)) }
        var found = NodeOutput()
        found.followLinks(of: response)
        for var request in found.requests {
            request.node = Self.key
            request.notes[Self.linkNote] = true
            output.follow(request)
        }
    }
}
