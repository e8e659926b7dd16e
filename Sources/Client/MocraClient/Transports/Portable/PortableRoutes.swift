#if Portable
internal import AsyncHTTPClient
internal import NIOCore
internal import NIOPosix
internal import NIOSSL
internal import Synchronization

/// The connections to one address of one origin. They close when the route is dropped.
///
/// AsyncHTTPClient fixes a host's address and the proxy for a whole `HTTPClient`, so each route has its own.
final class PortableRoute: Sendable {
    struct Key: Hashable {
        /// The scheme and authority that AsyncHTTPClient is given.
        let origin: String
        let host: String
        let port: UInt16
        let address: String?
        let unixSocket: String?
        let proxy: FetchProxy?
    }

    private final class Flag: Sendable {
        let isSet = Atomic(false)
    }

    let key: Key
    let client: HTTPClient
    let reports: SendReports = SendReports()
    private let connected = Flag()
    private let registry: ClientRegistry

    fileprivate init(
        _ key: Key, _ settings: PortableSettings, tls: TLSConfiguration, registry: ClientRegistry
    ) throws(FetchError) {
        // If AsyncHTTPClient read another host from the URL, it would look that up itself, unchecked.
        let readHost: String? = try? HTTPClient.Request(url: key.origin).host
        guard key.unixSocket != nil || readHost?.withoutBrackets == key.host.withoutBrackets else {
            throw .unsupported("the host name \(key.host.debugDescription)")
        }
        let configuration = settings.configuration(for: key, tls: tls, reports: reports) { [connected] in
            connected.isSet.store(true, ordering: .relaxed)
        }
        self.key = key
        self.registry = registry
        client = try registry.makeClient(configuration)
    }

    deinit { registry.close(client) }

    /// False once the transport has been shut down.
    var isOpen: Bool { registry.isOpen }

    var hasConnected: Bool { connected.isSet.load(ordering: .relaxed) }
}

/// The recently used routes. A route that is evicted or retired lasts until its responses have ended.
final class PortableRoutes: Sendable {
    private static let countMax: Int = 128

    private struct Entry {
        let route: PortableRoute
        let createdAt: LoopInstant
        var usedAt: LoopInstant
    }

    private struct State {
        var entries: [PortableRoute.Key: Entry] = [:]
        /// From the last usable state of the TLS files.
        var tls: TLSConfiguration
    }

    private let settings: PortableSettings
    private let registry = ClientRegistry()
    private let state: Mutex<State>

    init(_ settings: PortableSettings) throws(FetchError) {
        self.settings = settings
        state = Mutex(State(tls: try settings.loadTLS()))
    }

    var isOpen: Bool { registry.isOpen }

    func route(_ key: PortableRoute.Key) throws(FetchError) -> PortableRoute {
        let now: LoopInstant = .now()
        if let route = state.withLock({ current(key, in: &$0, at: now) }) { return route }
        // A file that is being replaced may be unusable for a moment.
        let renewed: TLSConfiguration? = key.origin.hasPrefix("https") ? try? settings.loadTLS() : nil
        return try state.withLock { state throws(FetchError) in
            if let route = current(key, in: &state, at: now) { return route }
            state.tls = renewed ?? state.tls
            let route = try PortableRoute(key, settings, tls: state.tls, registry: registry)
            state.entries[key] = Entry(route: route, createdAt: now, usedAt: now)
            if state.entries.count > Self.countMax,
                let oldest = state.entries.min(by: { $0.value.usedAt < $1.value.usedAt })
            {
                state.entries[oldest.key] = nil
            }
            return route
        }
    }

    /// Makes later requests open new connections.
    func retire(_ route: PortableRoute) {
        state.withLock { if $0.entries[route.key]?.route === route { $0.entries[route.key] = nil } }
    }

    func shutdown() async {
        await registry.shutdown()
        state.withLock { $0.entries = [:] }
    }

    private func current(_ key: PortableRoute.Key, in state: inout State, at now: LoopInstant)
        -> PortableRoute?
    {
        let ageMsMax: Int = settings.network.poolMaxAgeMs
        guard let entry = state.entries[key],
            ageMsMax == 0 || entry.createdAt.milliseconds(to: now) < ageMsMax
        else { return nil }
        state.entries[key]?.usedAt = now
        return entry.route
    }
}

/// Every `HTTPClient` that has not finished shutting down. Each must be shut down exactly once.
private final class ClientRegistry: Sendable {
    private struct State {
        var isOpen: Bool = true
        var running: [ObjectIdentifier: HTTPClient] = [:]
        var closing: [ObjectIdentifier: Task<Void, Never>] = [:]
    }

    private let state = Mutex(State())

    var isOpen: Bool { state.withLock { $0.isOpen } }

    func makeClient(_ configuration: HTTPClient.Configuration) throws(FetchError) -> HTTPClient {
        try state.withLock { state throws(FetchError) in
            guard state.isOpen else { throw .closed }
            // On a Mac, the default loops would use Network.framework, which ignores most TLS settings.
            let client = HTTPClient(
                eventLoopGroup: MultiThreadedEventLoopGroup.singleton, configuration: configuration)
            state.running[ObjectIdentifier(client)] = client
            return client
        }
    }

    func close(_ client: HTTPClient) { state.withLock { close(client, in: &$0) } }

    func shutdown() async {
        let closing: [Task<Void, Never>] = state.withLock { state in
            state.isOpen = false
            for client in state.running.values { close(client, in: &state) }
            return Array(state.closing.values)
        }
        for task in closing { await task.value }
    }

    private func close(_ client: HTTPClient, in state: inout State) {
        let id = ObjectIdentifier(client)
        guard state.running.removeValue(forKey: id) != nil else { return }
        state.closing[id] = Task {
            // It throws only if it is called twice.
            try? await client.shutdown()
            withExtendedLifetime(client) { self.state.withLock { $0.closing[id] = nil } }
        }
    }
}
#endif
