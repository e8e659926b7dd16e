#if Client && os(Linux)
/// Owns a fetcher, and stops it when the last client or stream has gone.
final class NativeTransport: FetchTransport {
    let fetcher: Fetcher
    let addressPolicy: AddressPolicy

    init(_ configuration: FetchClient.Configuration) throws(FetchError) {
        fetcher = try Fetcher(configuration.network, loops: configuration.loops)
        addressPolicy = configuration.network.addressPolicy
    }

    deinit { fetcher.requestStop() }

    func load(_ request: FetchRequest) async throws(FetchError) -> (FetchedResponse, TransferEnding) {
        defer { withExtendedLifetime(self) {} }
        return try await fetcher.transfer(request)
    }

    func open(_ request: FetchRequest) async throws(FetchError) -> OpenedResponse {
        let stream = try await TransferStream(request, on: fetcher)
        return OpenedResponse(
            head: stream.head, isDecoded: stream.isDecoded, source: Source(stream: stream, owner: self))
    }

    func shutdown() async { await fetcher.shutdown() }

    private struct Source: BodySource {
        let stream: TransferStream
        /// Keeps the loops running.
        let owner: NativeTransport

        func next() async throws(FetchError) -> [UInt8]? { try await stream.next() }
        var ending: TransferEnding { stream.ending }
        func cancel() { stream.cancel() }
    }
}
#endif
