/// The typed facts from which a caller decides whom to blame for an error, and whether to try again.
extension FetchError {
    package enum Source: Sendable { case process, resolver, proxy, site }

    /// How far the fetch had come with its `source`.
    package enum Phase: Sendable { case lookup, connect, handshake, exchange }

    /// The values of `code` that a decision depends on.
    package enum Cause: String, Sendable {
        case unknownName = "DNS_NAME"
        case refused = "CONNECT_REFUSED"
        case handshakeTimeout = "TLS_TIMEOUT"
        case connectionLost = "CONNECTION_LOST"
        case noProxy = "NO_PROXY"
        case proxyUnreachable = "PROXY_CONNECT"
        case proxyAuthentication = "PROXY_AUTH"
        case proxyRefused = "PROXY_REFUSED"
    }

    package var cause: Cause? { Cause(rawValue: code) }

    package var source: Source {
        switch kind {
        case .dns: isOverloaded ? .process : .resolver
        case .timeoutConnect, .timeoutFirstByte, .timeoutIdle, .timeoutTotal: isOverloaded ? .process : .site
        case .proxy: .proxy
        case .blocked, .cancelled, .config, .internal: .process
        case .connect, .reset, .slow, .tls, .protocol, .decode, .tooLarge, .bomb: .site
        }
    }

    package var phase: Phase {
        switch kind {
        case .dns, .blocked: .lookup
        case .connect, .timeoutConnect: cause == .handshakeTimeout ? .handshake : .connect
        case .proxy: isProxyUnreachable || cause == .proxyUnreachable ? .connect : .handshake
        case .tls: .handshake
        default: .exchange
        }
    }
}
