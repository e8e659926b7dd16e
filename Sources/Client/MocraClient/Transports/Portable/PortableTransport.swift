#if Portable
internal import AsyncHTTPClient

/// Sends a client's requests with AsyncHTTPClient, on SwiftNIO's shared event loops.
///
/// It needs the package trait `Portable`, and is the default wherever the native transport is not built.
/// `docs/http-client.md` lists how the two differ.
///
/// It resolves each host itself, and has AsyncHTTPClient connect to one address that the policy allows.
/// - Ownership: its connections close with ``shutdown()``, or when it and its streams have been dropped.
public final class PortableTransport: FetchTransport {
    private let settings: PortableSettings
    private let resolver: PortableResolver
    private let routes: PortableRoutes

    /// Takes the `network` of the configuration that its client is to have.
    /// - Errors: `.config` with the name of a setting that is invalid, or that this transport cannot honour.
    public init(_ configuration: FetchClient.Configuration) throws(FetchError) {
        settings = try PortableSettings(configuration)
        resolver = try PortableResolver(configuration.network, lookup: SystemLookup.addresses)
        routes = try PortableRoutes(settings)
    }

    /// The configuration's policy. It holds for every connection, whatever DNS answers later.
    public var addressPolicy: AddressPolicy { settings.network.addressPolicy }

    /// Sends a request, and returns once the response's head has arrived.
    public func open(_ request: FetchRequest) async throws(FetchError) -> OpenedResponse {
        guard routes.isOpen else { throw .closed }
        let message = try PortableRequest(request, settings)
        let exchange = PortableExchange(message)
        do {
            return try await exchange.open { [self] in try await send(message, in: exchange) }
        } catch {
            if let route = exchange.route { note(error, of: route, sentOver: exchange.connection) }
            throw error
        }
    }

    /// Cancels the requests in flight, and waits until all connections are closed.
    public func shutdown() async { await routes.shutdown() }

    /// Tries the host's addresses in turn, for as long as nothing has been sent.
    private func send(
        _ message: PortableRequest, in exchange: PortableExchange
    ) async throws(FetchError) -> HTTPClientResponse {
        var addresses: ArraySlice<String?> = try await addresses(for: message, in: exchange)[...]
        var mayResend: Bool = exchange.mayResend
        while true {
            let route = try routes.route(message.routeKey(address: addresses[addresses.startIndex]))
            // The pool does not tell whether it reuses a connection.
            let mayReuse: Bool = route.hasConnected
            do {
                return try await exchange.send(over: route)
            } catch {
                if mayResend, mayReuse, error.code == "CLOSED_EARLY" || error.code == "RESET" {
                    mayResend = false
                    routes.retire(route)
                    continue
                }
                addresses.removeFirst()
                guard error.precedesRequest || error.isFailedHandshake, !addresses.isEmpty else {
                    throw error
                }
                note(error, of: route, sentOver: nil)
            }
        }
    }

    /// Never empty. Nil stands for a Unix socket, or for a proxy that may look the name up.
    private func addresses(
        for message: PortableRequest, in exchange: PortableExchange
    ) async throws(FetchError) -> [String?] {
        let url: WebURL = message.request.url
        guard message.options.unixSocket == nil else { return [nil] }
        if let proxy = message.proxy, proxy.kind != .socks5, !url.hostIsAddress,
            FetchRoute(proxy, to: url, addressPolicy).resolves
        {
            return [nil]
        }
        return try await resolver.addresses(of: url) {
            exchange.timer(ms: settings.network.connectTimeoutMs, .lookupTimeout)
        }
    }

    /// Steers later requests away from an address, and from connections, that gave no response.
    ///
    /// A retired route's connections no longer count towards `poolPerHost`. So a route stays if the request
    /// only waited for a connection, or if its deadline has closed the HTTP/1.1 connection that it had.
    private func note(
        _ error: FetchError, of route: PortableRoute, sentOver connection: SendReports.Connection?
    ) {
        guard error.blame == .target else { return }
        if let address = route.key.address { resolver.avoid(address, port: route.key.port) }
        switch (error.kind, connection) {
        case (.timeoutFirstByte, .some), (.timeoutTotal, .http2): routes.retire(route)
        default: break
        }
    }
}
#endif
