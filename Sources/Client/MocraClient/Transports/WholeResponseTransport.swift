internal import Synchronization

extension FetchClient {
    /// Creates a client that sends each attempt through a fetcher of whole responses.
    ///
    /// Redirects, retries, cookies and middleware work as usual. The transport enforces each request's
    /// `timeoutMs` and `bodyBytesMax`, and `network` does not apply. A stream's body arrives whole.
    /// - Errors: `.config` when a setting is out of range, or if the address policy is not `.any`, since such
    ///   a transport declares none.
    public convenience init(_ configuration: Configuration, transport: some HTTPFetching) throws(FetchError) {
        try self.init(
            configuration, transport: WholeResponseTransport(transport, bytesMax: configuration.bodyBytesMax))
    }
}

private final class WholeResponseTransport: FetchTransport {
    private let base: any HTTPFetching
    /// The limit for streams, which are held in memory too.
    private let bytesMax: Int
    private let isClosed = Atomic(false)

    init(_ base: any HTTPFetching, bytesMax: Int) {
        self.base = base
        self.bytesMax = bytesMax
    }

    func load(_ request: FetchRequest) async throws(FetchError) -> (FetchedResponse, TransferEnding) {
        if isClosed.load(ordering: .relaxed) { throw .closed }
        var request = request
        let transfer = request.transfer.take()
        guard transfer?.unixSocket == nil, transfer?.rawTarget == nil else {
            throw .invalid("an HTTPFetching transport supports neither unixSocket nor rawTarget")
        }
        let response = try await base.response(for: request)
        if let most = request.bodyBytesMax, response.body.count + (response.isTruncated ? 1 : 0) > most {
            throw .tooLarge(most)
        }
        var ending = TransferEnding()
        ending.isTruncated = response.isTruncated
        if response.hasBody(for: request) {
            ending.isDecoded = response.headers.has("content-encoding")
            ending.isChunked = response.headers.has("transfer-encoding")
        }
        return (response, ending)
    }

    func open(_ request: FetchRequest) async throws(FetchError) -> OpenedResponse {
        var request = request
        request.bodyBytesMax = bytesMax
        var (head, ending) = try await load(request)
        let source = WholeBody(exchange(&head.body, with: []), ending: ending)
        return OpenedResponse(head: head, isDecoded: ending.isDecoded, source: source)
    }

    func shutdown() async { isClosed.store(true, ordering: .relaxed) }
}

private final class WholeBody: BodySource {
    private let bytes: Mutex<[UInt8]?>
    let ending: TransferEnding

    init(_ bytes: [UInt8], ending: TransferEnding) {
        self.bytes = Mutex(bytes.isEmpty ? nil : bytes)
        self.ending = ending
    }

    func next() -> [UInt8]? { bytes.withLock { $0.take() } }

    func cancel() { bytes.withLock { $0 = nil } }
}
