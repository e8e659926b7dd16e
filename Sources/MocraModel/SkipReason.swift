// Why a discovered URL is not fetched, though nothing went wrong.
// Must not know who decides: scope, robots and budgets each have their own file.

/// Why a URL was refused. A refusal is counted under its reason and is no error.
public enum SkipReason: String, Sendable, Hashable, CaseIterable {
    /// The host is not among those that the crawl may visit.
    case scope
    /// The host's robots.txt disallows the path, or it could not be had because the server failed.
    case robots
    /// The URL is deeper than `frontier.max_depth`.
    case depth
    /// A budget of section `frontier` is used up: pages, bytes or time, of the run, the host or its domain.
    case budget
    /// The URL is one of those that a site makes without end: longer than `frontier.max_url_length`, a path
    /// that repeats itself, or one of many whose pages say the same (`frontier.trap_guard`).
    case trap
    /// The address is not public, and `download_config.address_policy` refuses such.
    case blocked
    /// `frontier.include` or `frontier.exclude` stands against it.
    case filter
    /// An operator has dropped the host while the run went on.
    case withdrawn
    /// A link of a page that asks crawlers not to follow its links. Counted by link, so beside the ledger.
    case nofollow
    /// A part that came for a join which had started. Counted beside the ledger.
    case late
    /// Work that came back to a node more often than its `lapsMax` allows. Counted beside the ledger.
    case laps
    /// A page that asks not to be indexed: it was fetched, and the site module made no item of it. Counted
    /// beside the ledger.
    case noindex
    /// An element of a page that lacks a required field of a declared module, beside others that have it.
    /// Counted beside the ledger.
    case incomplete
    /// An input of a node that a person, or the time-out of the question, refused. Counted beside the ledger.
    case rejected
    /// A request, an answer or an item that a middleware dropped. Counted beside the ledger.
    case dropped
}

extension SkipReason {
    /// For a person: what stood against the URL.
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
        case .filter: "frontier.include or frontier.exclude filters it out"
        case .withdrawn: "an operator dropped its host: see GET /frontier/HOST in the node's API"
        case .nofollow: "the linking page has a nofollow directive"
        case .late: "the join had already started without this part"
        case .laps: "the step reached its iteration limit (lapsMax)"
        case .noindex: "the page has a noindex directive"
        case .incomplete: "a required field is missing"
        case .rejected: "it was rejected, or not approved in time"
        case .dropped: "a middleware dropped it"
        case .blocked: "the address is not public, and download_config.address_policy is \"public\""
        }
    }
}
