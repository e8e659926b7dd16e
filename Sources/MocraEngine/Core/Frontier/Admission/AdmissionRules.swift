import MocraFastPath

/// Adds a frontier's budgets to what the run's link rules say of a URL.
package struct AdmissionRules: Sendable {
    /// Set once the run's page budget is used up.
    var closedFor: SkipReason?
    /// Nil if domains have no budget.
    private let domains: DomainBudgets?

    init(domains: DomainBudgets?) { self.domains = domains }

    /// Why a URL is refused, whether or not it is known.
    @inline(__always)
    package func refusal<Payload>(of candidate: FrontierCandidate<Payload>) -> SkipReason? {
        // A request that carries an item is refused only in its host's turn, so that its step learns of it.
        candidate.refusal ?? (candidate.role == .carrier ? closedFor : exceededBudget(of: candidate.url))
    }

    @inline(__always)
    func exceededBudget(of url: WebURL) -> SkipReason? {
        if let domains, domains.isUsed(byHost: url.host) { return .budget }
        return closedFor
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
