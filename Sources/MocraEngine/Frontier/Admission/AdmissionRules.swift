import MocraFastPath

/// Decides which URLs a frontier accepts: by scope, depth, patterns, length and budgets.
struct AdmissionRules: Sendable {
    /// Set once the run's page budget is used up.
    var closedFor: SkipReason?
    /// Nil if domains have no budget.
    private let domains: DomainBudgets?
    private let maxDepth: Int?
    private let maxURLLength: Int
    private let filter: URLFilter

    init(_ limits: FrontierLimits, domains: DomainBudgets?) {
        maxDepth = limits.maxDepth
        maxURLLength = limits.maxURLLength
        filter = limits.filter
        self.domains = domains
    }

    /// Why a URL is refused, whether or not it is known.
    @inline(__always)
    func refusal<Payload>(of candidate: FrontierCandidate<Payload>) -> SkipReason? {
        // A request that carries an item skips these checks. It is refused only in its host's turn, so that
        // its step learns of the failure.
        if candidate.isUnscoped, !candidate.isLink { return closedFor }
        if !candidate.isUnscoped {
            if !candidate.isInScope { return .scope }
            if let maxDepth, candidate.depth > maxDepth { return .depth }
        }
        if excludes(candidate) { return .filter }
        return exceededLimit(of: candidate.url)
    }

    /// As `refusal`, for an ordinary link within the scope and the depth limit.
    func refusal(ofLinkInScope url: WebURL) -> SkipReason? {
        filter.isEmpty || filter.allows(url) ? exceededLimit(of: url) : .filter
    }

    @inline(__always)
    private func exceededLimit(of url: WebURL) -> SkipReason? {
        if url.href.utf8.count > maxURLLength { return .trap }
        if let domains, domains.isUsed(byHost: url.host) { return .budget }
        return closedFor
    }

    /// Whether the URL patterns rule it out.
    @inline(__always)
    func excludes<Payload>(_ candidate: FrontierCandidate<Payload>) -> Bool {
        candidate.isLink && !filter.isEmpty
            && !(candidate.passesPatterns ?? filter.allows(candidate.url, onlyExcludes: candidate.isUnscoped))
    }

    /// Pairs each candidate with its `refusal`.
    func withRefusals<Payload>(
        _ candidates: [FrontierCandidate<Payload>]
    ) -> [(candidate: FrontierCandidate<Payload>, refusal: SkipReason?)] {
        candidates.map { ($0, refusal(of: $0)) }
    }
}

extension SkipReason {
    /// The reason with which admission refuses a URL that is longer than `frontier.max_url_length`.
    static var urlTooLong: SkipReason { .trap }
}
