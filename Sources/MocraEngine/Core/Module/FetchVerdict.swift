/// One fetch of a page, as middleware sees it.
public struct FetchAttempt: Sendable {
    /// The page's request, without its module's headers and cookies.
    public let request: Request
    /// How often the page has been retried, by middleware or by the retry policy.
    public let retries: Int
    public let place: MiddlewarePlace

    package init(request: Request, retries: Int, place: MiddlewarePlace) {
        self.request = request
        self.retries = retries
        self.place = place
    }
}

/// What middleware makes of a response or a failed fetch.
public struct FetchVerdict: Sendable {
    package enum Action: Sendable {
        case keep
        case retry(Duration)
        case replace(Request)
    }

    package let action: Action

    /// The next middleware decides, and finally the retry policy.
    public static var keep: FetchVerdict { FetchVerdict(action: .keep) }

    /// Fetches the page again after `delay`, which is limited to a day. That uses one of its retries. When
    /// none is left, an error ends as the retry policy says, and any other response becomes a dead letter.
    public static func retry(after delay: Duration = .zero) -> FetchVerdict {
        FetchVerdict(action: .retry(delay))
    }

    /// Fetches `request` in the page's place, even if its URL has been seen. It inherits the page's `meta`,
    /// and counts as a redirect: the scope, robots.txt and `max_redirects` apply.
    public static func replace(with request: Request) -> FetchVerdict {
        FetchVerdict(action: .replace(request))
    }
}
