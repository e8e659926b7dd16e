/// Which addresses may be connected to.
public enum AddressPolicy: String, Sendable {
    /// Only globally reachable addresses: no loopback, private, link-local or other special ranges.
    case publicOnly = "public"
    /// Any address, including private networks. Use it only when the hosts come from a trusted source.
    case any
}

/// The address families that DNS lookups request.
public enum AddressFamilies: String, Sendable {
    /// The families for which this machine has a route.
    case automatic
    /// IPv4 alone.
    case ipv4
    /// IPv6 alone.
    case ipv6
    /// Both, whether or not this machine has a route for them.
    case both
}

/// A minimum TLS version.
public enum TLSVersion: String, Sendable {
    /// TLS 1.2 (RFC 5246). TLS 1.3 is still used if the server supports it.
    case v12 = "1.2"
    /// TLS 1.3 (RFC 8446).
    case v13 = "1.3"
}

/// A fetcher's settings, fixed when it is created. They correspond to the `download_config` section.
/// - Units: the suffix of each name.
public struct FetchConfiguration: Sendable, Equatable {
    /// The timeout for a whole fetch.
    public var timeoutMs = 30_000
    /// The timeout for DNS resolution. It applies again to connecting, which covers all addresses, the proxy
    /// handshake and TLS.
    public var connectTimeoutMs = 5_000
    /// The timeout from sending the request to the first byte of the response.
    public var firstByteTimeoutMs = 15_000
    /// The longest pause allowed while a response is arriving.
    public var idleTimeoutMs = 10_000
    /// The minimum download rate, averaged from the first response byte and enforced after one second. Nil
    /// disables the check.
    public var minRateBytesPerS: Int?
    /// The maximum number of connections per loop.
    public var poolSize = 1024
    /// The maximum number of connections per loop to one origin (scheme, host and port).
    public var poolPerHost = 8
    /// How long an unused connection is kept open.
    public var poolIdleMs = 60_000
    /// The age at which a connection is closed instead of pooled. 0 means no limit.
    public var poolMaxAgeMs = 600_000
    /// The silence before each TCP keepalive probe, rounded up to seconds. Four lost probes end a connection.
    /// Nil sends none.
    public var tcpKeepAliveMs: Int?
    /// Whether a host's addresses are replicas. Each new connection then picks one at random, and moves to
    /// another if its TLS handshake is cut off or times out.
    public var spreadsConnections = false
    /// Whether HTTP/2 is offered to https servers.
    public var http2 = true
    /// The maximum number of concurrent streams on an HTTP/2 connection. The server may allow fewer.
    public var http2StreamsPerConnection = 100
    /// The maximum decoded body size. A longer body is truncated, and `isTruncated` is set.
    public var maxResponseSizeBytes = 10 << 20
    /// The maximum size of a response's status line and headers.
    public var maxHeaderSizeBytes = 64 << 10
    /// The maximum ratio of decoded to received bytes. A body over 10 MiB that exceeds it fails with `.bomb`.
    public var maxDecompressionRatio = 200
    /// The default `Accept-Encoding`; empty omits the header. Responses are decoded even if their coding was
    /// not requested.
    public var acceptEncoding = "gzip, deflate, br, zstd"
    /// The `User-Agent` for requests that do not set one.
    public var userAgent = "mocra/\(Release.version)"
    /// Whether to verify the server certificate's chain, validity period and host name.
    public var verifyTLS = true
    /// PEM file with the certificate authorities to trust instead of the system's. Like the other TLS files,
    /// it is read again for new connections when it changes.
    public var caFile: String?
    /// Whether the system's authorities stay trusted beside those of `caFile`.
    public var keepsSystemRoots = false
    /// PEM file with certificate revocation lists, applied to leaf and intermediate certificates. An issuer
    /// without a list is not checked. An issuer whose list has expired is rejected.
    public var crlFile: String?
    /// PEM file with a client certificate and its chain, presented to any server that requests one.
    public var clientCert: String?
    /// PEM file with the unencrypted private key for `clientCert`.
    public var clientKey: String?
    /// A certificate and key to present instead of `clientCert` and `clientKey`.
    public var clientIdentity: TLSIdentity?
    /// The oldest TLS version to accept.
    public var tlsMinVersion = TLSVersion.v12
    /// Whether to accept TLS 1.2 servers without secure renegotiation (RFC 5746), as browsers do. The client
    /// never renegotiates, but with such a server it cannot detect data that an attacker prepends.
    public var allowsLegacyTLSServers = false
    /// Whether the search domains of resolv.conf apply to the host of every request. Enable this only for
    /// hosts that you configure. They always apply to the host of a proxy.
    public var usesSearchDomains = false
    /// Which addresses may be connected to. It is checked after DNS resolution, for every request.
    public var addressPolicy = AddressPolicy.publicOnly
    /// Up to 8 DNS servers, as `address`, `address:port` or `[IPv6]:port`. Empty uses /etc/resolv.conf. They
    /// are queried in order, but one that does not respond temporarily moves to the end.
    public var dnsServers: [String] = []
    /// The number of names in each loop's DNS cache; 0 disables it. Entries expire with their TTL, and the
    /// least recently used is evicted first.
    public var dnsCacheMax = 100_000
    /// The longest time for which a missing name is cached. Nil leaves that to its zone.
    public var dnsNegativeCacheMs: Int?
    /// The timeout for one attempt at one DNS server.
    public var dnsTimeoutMs = 2_000
    /// The number of attempts per DNS server.
    public var dnsTries = 2
    /// Overrides for DNS and the hosts file, each `host:port:address[,address…]`. Port `*` matches any.
    public var resolve: [String] = []
    /// A file to use instead of /etc/hosts. It is reloaded when it changes.
    public var hostsFile: String?
    /// The address families to look up.
    public var addressFamilies = AddressFamilies.automatic
    /// The local IPv4 or IPv6 address to connect from; nil lets the system choose. If set, only addresses of
    /// the same family are used.
    public var bindAddress: String?
    /// The proxies for requests whose `proxy` is `.asConfigured`. Nil means direct connections.
    public var proxy: FetchProxyRules?
    /// The number of 64 KiB receive buffers per loop.
    public var receiveBuffers = 512
    /// Adapts the number of fetches in flight to the link. Nil starts every fetch at once.
    public var window: FetchWindow?

    /// Creates the default configuration.
    public init() {}

    /// A description of the first invalid setting, or nil. The entries of `dnsServers` and `resolve` are left
    /// to whoever parses them.
    package var valueFault: String? {
        let ranges: [(String, Int, ClosedRange<Int>)] = [
            ("timeoutMs", timeoutMs, 1...86_400_000),
            ("connectTimeoutMs", connectTimeoutMs, 1...86_400_000),
            ("firstByteTimeoutMs", firstByteTimeoutMs, 1...86_400_000),
            ("idleTimeoutMs", idleTimeoutMs, 1...86_400_000),
            ("minRateBytesPerS", minRateBytesPerS ?? 1, 1...(1 << 40)),
            ("poolSize", poolSize, 1...1_000_000),
            ("poolPerHost", poolPerHost, 1...1_000_000),
            ("poolIdleMs", poolIdleMs, 0...86_400_000),
            ("poolMaxAgeMs", poolMaxAgeMs, 0...86_400_000),
            ("http2StreamsPerConnection", http2StreamsPerConnection, 1...10_000),
            ("maxResponseSizeBytes", maxResponseSizeBytes, 1...(1 << 40)),
            ("maxHeaderSizeBytes", maxHeaderSizeBytes, 256...(16 << 20)),
            ("maxDecompressionRatio", maxDecompressionRatio, 1...1_000_000),
            ("receiveBuffers", receiveBuffers, 1...32_768),
            ("dnsCacheMax", dnsCacheMax, 0...10_000_000),
            ("dnsTimeoutMs", dnsTimeoutMs, 10...60_000),
            ("dnsNegativeCacheMs", dnsNegativeCacheMs ?? 1, 1...86_400_000),
            ("tcpKeepAliveMs", tcpKeepAliveMs ?? 1, 1...7_200_000),
            ("dnsTries", dnsTries, 1...8),
            ("window.maxBytesPerS", window?.maxBytesPerS ?? 8_000, 8_000...(1 << 40)),
            ("window.bodyBytesMax", window?.bodyBytesMax ?? 1, 1...(1 << 60)),
        ]
        if (clientCert == nil) != (clientKey == nil) {
            let missing = clientCert == nil ? "clientCert" : "clientKey"
            return "clientCert and clientKey must be set together: \(missing) is missing"
        }
        if clientIdentity != nil, clientCert != nil { return "set clientIdentity or clientCert, not both" }
        for (name, path) in [
            ("caFile", caFile), ("crlFile", crlFile), ("clientCert", clientCert), ("clientKey", clientKey),
        ] where path?.isEmpty == true || path?.utf8.contains(0) == true {
            return "\(name) is not a valid file path"
        }
        for (name, value, range) in ranges where !range.contains(value) {
            return "\(name) is \(value), but must be \(range.lowerBound) to \(range.upperBound)"
        }
        if let bindAddress, bindAddress.contains("/") || AddressRange(bindAddress) == nil {
            return "bindAddress is \(bindAddress.debugDescription), which is neither IPv4 nor IPv6"
        }
        return nil
    }
}
