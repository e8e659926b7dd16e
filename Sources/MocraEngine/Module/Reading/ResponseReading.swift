import MocraFastPath

/// What a response is. Every command reads it with this one function, and differs only in its policies.
enum ResponseReading: Sendable {
    case content
    case forward(PageForward)
    case standIn(StandIn)
    case missing
    /// The site has the page, but not for this client.
    case withheld
    /// Any other status, such as that of a redirect or a server error.
    case unsuccessful

    /// 430 is Shopify's refusal.
    private static let refusals: [Int] = [401, 402, 403, 407, 430, 451]

    /// The failure of a missing page that came with status 200.
    static let softMissing: FetchFailure = FetchFailure(
        kind: .http4xx, message: "the site sends this page for URLs that do not exist", isRetryable: false)

    /// It makes no request, and remembers nothing. `SamePageStage` adds what only other pages can show.
    init(_ response: borrowing Response, _ policies: PagePolicies) {
        let isMissing: Bool = response.status == 404 || response.status == 410
        let stub: StubPage? =
            !isMissing && response.bodyBytes <= PageForward.bodyBytesMax ? StubPage(response) : nil
        if let standIn = StandIn(response, stub) {
            self = .standIn(standIn)
        } else if isMissing {
            self = .missing
        } else if !response.isSuccess {
            self = Self.refusals.contains(response.status) ? .withheld : .unsuccessful
        } else if let forward = PageForward(response, stub, policies) {
            self = .forward(forward)
        } else {
            self = .content
        }
    }

    var standIn: StandIn? {
        if case .standIn(let standIn) = self { standIn } else { nil }
    }

    var forward: PageForward? {
        if case .forward(let forward) = self { forward } else { nil }
    }

    var isContent: Bool {
        if case .content = self { true } else { false }
    }
}

extension Response {
    /// Becomes a failure or a redirect if its reading says so, and returns whether it has.
    mutating func adopt(_ reading: ResponseReading, in module: CompiledModule) -> Bool {
        if let standIn = reading.standIn { failure = standIn.failure }
        if let forward = reading.forward, forward.replacesPage(in: module) { forwardTarget = forward.target }
        return failure != nil || forwardTarget != nil
    }

    /// Where it leads by its status, or by a page that only forwards.
    var onlyTarget: WebURL? {
        if let redirectTarget { return redirectTarget }
        let forward: PageForward? = ResponseReading(self, .followsForwards).forward
        return forward?.hasContent == false ? forward?.target.foldingSpelling : nil
    }
}

extension ParseContext {
    /// Whether the page gets its row, which its `noindex` may forbid.
    package func isIndexable(_ response: borrowing Response) -> Bool {
        notes[flag: .keepsNoindex] || !response.robots.forbidsIndexing(at: response.fetchedAt)
    }
}

extension Note<ResponseReading> {
    /// Set unless the response is content.
    static let responseReading: Note = Note()
}
