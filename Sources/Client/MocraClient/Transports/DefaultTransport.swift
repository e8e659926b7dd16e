internal import Synchronization

#if Client && os(Linux)
typealias DefaultTransport = NativeTransport

/// Loads whole responses without the transport's protocol, which saves two async frames for each request.
typealias DirectLoader = Fetcher

extension FetchTransport {
    var directLoader: DirectLoader? { (self as? NativeTransport)?.fetcher }
}
#else
typealias DefaultTransport = PortableTransport

/// Only the native transport has one.
enum DirectLoader {
    func transfer(_ request: FetchRequest) async throws(FetchError) -> (FetchedResponse, TransferEnding) {
        switch self {}
    }
}

extension FetchTransport {
    var directLoader: DirectLoader? { nil }
}
#endif

/// Starts on first use. If that fails, for example for lack of descriptors, the next call tries again.
final class SharedTransport: FetchTransport {
    private let started = Mutex<DefaultTransport?>(nil)

    var addressPolicy: AddressPolicy { .publicOnly }

    func load(_ request: FetchRequest) async throws(FetchError) -> (FetchedResponse, TransferEnding) {
        try await network().load(request)
    }

    func open(_ request: FetchRequest) async throws(FetchError) -> OpenedResponse {
        try await network().open(request)
    }

    func shutdown() async {}

    private func network() throws(FetchError) -> DefaultTransport {
        try started.withLock { started throws(FetchError) in
            if let started { return started }
            let network = try DefaultTransport(.untrustedURLs)
            started = network
            return network
        }
    }
}
