/// Why a URL was refused. A refusal is counted under its reason and is no error.
public enum SkipReason: String, Sendable, Hashable, CaseIterable {
    /// The host is not among those that the crawl may visit.
    case scope
    /// The host's robots.txt disallows the path, or could not be fetched because of a server error.
    case robots
    /// The URL is deeper than `frontier.max_depth`.
    case depth
    /// A budget of section `frontier` is used up: pages, bytes or time, of the run, the host or its domain.
    case budget
    /// The URL looks endlessly generated: it is longer than `frontier.max_url_length`, has a repeating path,
    /// or is one of many with the same content (`frontier.trap_guard`).
    case trap
    /// `download_config.address_policy` forbids the host's non-public address.
    case blocked
    /// `frontier.include` or `frontier.exclude` rules it out, or it is a link that acts with credentials.
    case filter
    /// An operator dropped the host during the run.
    case withdrawn
    /// A link on a page with a `nofollow` directive. It is counted per link, and is not part of the ledger.
    case nofollow
    /// A join part that arrived after its join had started. It is not part of the ledger.
    case late
    /// Work that returned to a step more often than its `lapsMax` allows. It is not part of the ledger.
    case laps
    /// A page that asks not to be indexed: it was fetched, and the site module made no item of it. It is not
    /// part of the ledger.
    case noindex
    /// An element of a page that lacks a required field of a declared module, beside others that have it. It
    /// is not part of the ledger.
    case incomplete
    /// A step input that an operator or its timeout rejected. It is not part of the ledger.
    case rejected
    /// A request, a response or an item that a middleware dropped. It is not part of the ledger.
    case dropped
    /// A later pass of a recrawl has no reason to visit the page, or leaves that to its schedule.
    case unchanged
}

extension SkipReason {
    /// A human-readable reason for skipping the URL.
    package var explanation: String {
        switch self {
        case .scope: "the host is not in the scope of the crawl"
        case .robots: "the host's robots.txt disallows it, or could not be read because the server failed"
        case .depth: "it is deeper than frontier.max_depth"
        case .budget:
            "a budget is used up (frontier.max_pages, or one of its host or domain: frontier.max_*_per_*)"
        case .trap:
            "it looks like a crawler trap: longer than frontier.max_url_length, a repeating path, or a"
                + " pattern that generates links without new content (frontier.trap_guard)"
        case .filter: "a URL pattern or the rule for links that act filters it out"
        case .withdrawn: "an operator dropped its host, with a block list, mocra domains or the /frontier API"
        case .nofollow: "the linking page has a nofollow directive"
        case .late: "the join had already started without this part"
        case .laps: "the step reached its iteration limit (lapsMax)"
        case .noindex: "the page has a noindex directive"
        case .incomplete: "a required field is missing"
        case .rejected: "it was rejected, or not approved in time"
        case .dropped: "a middleware dropped it"
        case .unchanged:
            "the site's list of changes or its sitemap says that it has not changed since the last pass, or"
                + " the recrawl visits it in a later pass"
        case .blocked: "the address is not public, and download_config.address_policy is \"public\""
        }
    }
}
