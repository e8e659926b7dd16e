public import MocraFastPath

/// Fetches a run's requests. The built-in one is `RingDownloader`; you can supply your own.
public protocol Downloader: Sendable {
    associatedtype Lane: DownloadLane

    /// The lanes, at least one. Hosts are spread over them, so that each host has one lane.
    var lanes: [Lane] { get }

    /// A message for the user about how it fetches, or nil. It is read before the shutdown.
    func notice() async -> RunNotice?

    /// Aborts the remaining fetches, and waits until they have ended.
    func shutdown() async
}

extension Downloader {
    public func notice() async -> RunNotice? { nil }
}

/// A thread that fetches, and runs the engine's work for its hosts.
public protocol DownloadLane: AnyObject, Sendable {
    /// Identifies an alarm, for `cancelAlarm`.
    associatedtype Alarm: Sendable

    /// The executor of this lane's thread.
    var executor: UnownedSerialExecutor { get }

    /// A task executor on the same thread, so that tasks resume there without a detour; nil if the lane has
    /// none.
    var taskExecutor: (any TaskExecutor)? { get }

    /// Runs `job` on the lane's thread, soon. From any thread; never waits.
    func post(_ job: @escaping @Sendable () -> Void)

    /// Runs `job` on the lane's thread at `instant` or later. On the lane's thread only.
    func setAlarm(at instant: LoopInstant, _ job: @escaping @Sendable () -> Void) -> Alarm

    /// Cancels an alarm, which may have fired already. On the lane's thread only.
    func cancelAlarm(_ alarm: Alarm)

    /// The IP address of the URL's host, for the per-address limits. Nil if it is unknown, in which case they
    /// do not apply. On the lane's thread only.
    func address(of url: WebURL) async -> InternetAddress?

    /// The lane's connections and buffers; nil if it has none.
    func statistics() async -> LoopStatistics?

    /// One fetch, without redirects or retries. On the lane's thread only.
    ///
    /// `requested` is called on the lane's thread once the request is sent. A downloader that cannot tell
    /// does not call it; a host with a delay then starts no other fetch until this one ends.
    ///
    /// Errors: `FetchError`; kind `cancelled` when the task was cancelled.
    func fetch(
        _ request: FetchRequest, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download

    /// As above, with the cache policy of the request or its module, if either has one. Only caching lanes
    /// need to implement it.
    func fetch(
        _ request: FetchRequest, cache: CacheUse?, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download
}

extension DownloadLane {
    public func fetch(
        _ request: FetchRequest, cache: CacheUse?, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        try await fetch(request, requested: requested)
    }

    public var taskExecutor: (any TaskExecutor)? { nil }

    public func statistics() async -> LoopStatistics? { nil }

    /// By default no address is known.
    public func address(of url: WebURL) async -> InternetAddress? { nil }
}

/// A lane that may fetch over this machine's own network, which can then be checked.
protocol NetworkLane {
    var ringLoop: RingLoop? { get }
}

/// A lane that can apply the address policy to a URL without fetching it.
protocol AddressCheckingLane {
    /// Throws what a fetch would throw if the host does not resolve, or the policy forbids its address.
    func checkAddress(for request: FetchRequest) async throws(FetchError)
}
