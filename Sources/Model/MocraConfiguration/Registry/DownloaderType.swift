public import MocraFastPath

/// A type of downloader: the name that requests select it by, and how to read its keys.
public struct DownloaderType: Sendable {
    /// The value of `Request.downloader`. The keys are in `[downloaders.NAME]`.
    public let name: String
    let read: @Sendable (inout ComponentSettings) -> any NamedDownloader

    /// Describes a type of downloader.
    ///
    /// - Parameters:
    ///   - name: 1 to 63 of `a-z`, `0-9`, `_` and `-`.
    ///   - read: Validates the keys. It runs whenever the configuration is checked, so the downloader must
    ///     not start anything before its first use.
    public init(_ name: String, read: @escaping @Sendable (inout ComponentSettings) -> any NamedDownloader) {
        self.name = name
        self.read = read
    }
}

/// Fetches the requests that name it. All runs of a node share one instance.
///
/// The engine applies scope, robots.txt, politeness and the address policy before it calls the downloader.
public protocol NamedDownloader: Sendable {
    /// Produces the response to a request. The task is cancelled when the request's timeout has passed.
    func download(_ request: FetchRequest, using client: DownloaderClient) async throws(FetchError)
        -> OwnedAnswer

    /// Returns why it could not fetch now, or nil if it could. The default returns nil.
    func checkReadiness(_ check: ReadinessCheck) async -> String?
}

extension NamedDownloader {
    public func checkReadiness(_ check: ReadinessCheck) async -> String? { nil }
}

/// Sends a downloader's own requests through the run's HTTP client.
///
/// The address policy, proxies, robots.txt, per-host concurrency, Retry-After, size limits and the response
/// cache apply. Scope and the politeness delay do not, and no cookies or configured headers are added.
public struct DownloaderClient: Sendable {
    private let send: @Sendable (FetchRequest) async throws(FetchError) -> OwnedAnswer

    package init(_ send: @escaping @Sendable (FetchRequest) async throws(FetchError) -> OwnedAnswer) {
        self.send = send
    }

    /// Fetches one response, without redirects or retries.
    public func fetch(_ request: FetchRequest) async throws(FetchError) -> OwnedAnswer {
        try await send(request)
    }
}
