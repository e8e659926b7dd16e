import MocraFastPath

/// Brings the requests of a `NamedDownloader` back to the thread of its page's lane.
actor DownloaderGateway {
    private let router: FetchRouter
    private let lane: any DownloadLane
    private let page: Request?
    private let module: Int?
    /// The page's check that this node still holds its lease.
    private let maySend: (@Sendable () -> Bool)?

    nonisolated var unownedExecutor: UnownedSerialExecutor { unsafe lane.executor }

    init(
        _ router: FetchRouter, _ lane: any DownloadLane, page: Request?, module: Int?,
        maySend: (@Sendable () -> Bool)?
    ) {
        self.router = router
        self.lane = lane
        self.page = page
        self.module = module
        self.maySend = maySend
    }

    func fetch(_ request: FetchRequest) async throws(FetchError) -> OwnedAnswer {
        var request = request
        request.maySend = maySend
        let download = try await router.send(request, for: page, of: module, on: lane, requested: nil) {}
        var answer = OwnedAnswer(status: download.status)
        download.forEachHeader { answer.headers.append(HeaderField($0, $1)) }
        answer.body = download.withBody { body in unsafe body.withUnsafeBytes { unsafe Array($0) } }
        (answer.wireBytes, answer.isTruncated) = (download.wireBytes, download.isTruncated)
        (answer.timing, answer.origin) = (download.timing, download.origin)
        answer.remoteAddress = download.remoteAddress
        return answer
    }
}
