#if Portable
internal import AsyncHTTPClient
internal import NIOCore
internal import NIOHTTP1
internal import NIOHTTP2
internal import NIOSSL

#if canImport(Glibc)
internal import Glibc
#elseif canImport(Musl)
internal import Musl
#else
internal import Darwin
#endif

/// Translates a client's network settings for AsyncHTTPClient, and refuses those that it cannot honour.
struct PortableSettings: Sendable {
    let network: FetchConfiguration
    let acceptEncoding: String

    init(_ configuration: FetchClient.Configuration) throws(FetchError) {
        network = configuration.network
        let usual = FetchConfiguration()
        acceptEncoding =
            network.acceptEncoding == usual.acceptEncoding ? "gzip, deflate" : network.acceptEncoding
        if let fault = network.valueFault { throw .invalid(fault) }
        _ = try RequestWriter(userAgent: network.userAgent, acceptEncoding: acceptEncoding)
        let codings: [String] = acceptEncoding.split(separator: ",").map { coding in
            coding.prefix { $0 != ";" }.filter { !$0.isWhitespace }.lowercased()
        }
        let refusals: KeyValuePairs<String, Bool> = [
            "loops": configuration.loops != 1,
            "network.acceptEncoding": !codings.allSatisfy(["gzip", "deflate", "identity"].contains),
            "network.crlFile": network.crlFile != nil,
            "network.dnsServers": !network.dnsServers.isEmpty,
            "network.dnsTimeoutMs": network.dnsTimeoutMs != usual.dnsTimeoutMs,
            "network.dnsTries": network.dnsTries != usual.dnsTries,
            "network.hostsFile": network.hostsFile != nil,
            "network.http2StreamsPerConnection":
                network.http2StreamsPerConnection != usual.http2StreamsPerConnection,
            "network.maxHeaderSizeBytes": network.maxHeaderSizeBytes != usual.maxHeaderSizeBytes,
            "network.minRateBytesPerS": network.minRateBytesPerS != nil,
            "network.poolSize": network.poolSize != usual.poolSize,
            "network.receiveBuffers": network.receiveBuffers != usual.receiveBuffers,
            "network.window": network.window != nil,
        ]
        if let name = refusals.first(where: \.value)?.key { throw .unsupported("this value of \(name)") }
        for case let proxy? in [network.proxy?.http, network.proxy?.https] {
            try Self.check(proxy, named: "network.proxy")
        }
    }

    static func check(_ proxy: FetchProxy, named name: String) throws(FetchError) {
        if proxy.kind != .http, proxy.username != nil { throw .unsupported("SOCKS credentials in \(name)") }
    }

    /// Reads the TLS files, and checks that they can be used.
    func loadTLS() throws(FetchError) -> TLSConfiguration {
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.minimumTLSVersion = network.tlsMinVersion == .v13 ? .tlsv13 : .tlsv12
        if !network.verifyTLS { tls.certificateVerification = .none }
        if let path = network.caFile {
            let roots = try loading("caFile", code: "TLS_CA_FILE") { try NIOSSLCertificate.fromPEMFile(path) }
            if network.keepsSystemRoots {
                tls.additionalTrustRoots = [.certificates(roots)]
            } else {
                tls.trustRoots = .certificates(roots)
            }
        }
        if let identity = network.clientIdentity {
            try loading("clientIdentity", code: "TLS_CLIENT_CERT") {
                try tls.present(
                    NIOSSLCertificate.fromPEMBytes(Array(identity.certificatePEM.utf8)),
                    NIOSSLPrivateKey(bytes: Array(identity.keyPEM.utf8), format: .pem))
            }
        } else if let certificate = network.clientCert, let key = network.clientKey {
            try loading("clientCert or clientKey", code: "TLS_CLIENT_CERT") {
                try tls.present(
                    NIOSSLCertificate.fromPEMFile(certificate), NIOSSLPrivateKey(file: key, format: .pem))
            }
        }
        return tls
    }

    /// `connected` is called for each new connection.
    func configuration(
        for key: PortableRoute.Key, tls: TLSConfiguration, reports: SendReports,
        connected: @escaping @Sendable () -> Void
    ) -> HTTPClient.Configuration {
        var result = HTTPClient.Configuration()
        result.tlsConfiguration = tls
        result.redirectConfiguration = .disallow
        result.httpVersion = network.http2 ? .automatic : .http1Only
        result.timeout.connect = .milliseconds(Int64(network.connectTimeoutMs))
        result.connectionPool.idleTimeout = .milliseconds(Int64(network.poolIdleMs))
        result.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = network.poolPerHost
        result.connectionPool.retryConnectionEstablishment = false
        result.decompression = .disabled
        result.localAddress = key.unixSocket == nil ? network.bindAddress?.withoutBrackets : nil
        result.tracing.tracer = nil
        if let address = key.address { result.dnsOverride = [key.host.withoutBrackets: address] }
        result.proxy = key.proxy.map { proxy in
            let (host, port): (String, Int) = (proxy.host.withoutBrackets, Int(proxy.port))
            guard proxy.kind == .http else { return .socksServer(host: host, port: port) }
            return .server(
                host: host, port: port,
                authorization: proxy.username.map { .basic(username: $0, password: proxy.password) })
        }
        prepareChannels(in: &result, reports: reports, connected: connected)
        return result
    }

    /// The debug initializers are AsyncHTTPClient's only way to its channels.
    private func prepareChannels(
        in configuration: inout HTTPClient.Configuration, reports: SendReports,
        connected: @escaping @Sendable () -> Void
    ) {
        let prepare: @Sendable (any Channel) -> Void = { [keepAliveMs = network.tcpKeepAliveMs] channel in
            connected()
            if let keepAliveMs, channel.remoteAddress?.port != nil {
                Self.keepAlive(channel, ms: keepAliveMs)
            }
        }
        // Adding a handler fails only on a channel that has closed, which its first request then reports.
        configuration.http1_1ConnectionDebugInitializer = { channel in
            prepare(channel)
            try? EarlyEndHandler.add(to: channel, after: ByteToMessageHandler<HTTPResponseDecoder>.self)
            try? reports.add(to: channel, .http1, after: ByteToMessageHandler<HTTPResponseDecoder>.self)
            return channel.eventLoop.makeSucceededVoidFuture()
        }
        configuration.http2ConnectionDebugInitializer = { channel in
            prepare(channel)
            try? GoAwayHandler.add(toConnection: channel)
            return channel.eventLoop.makeSucceededVoidFuture()
        }
        configuration.http2StreamChannelDebugInitializer = { stream in
            stream.eventLoop.makeCompletedFuture {
                try GoAwayHandler.add(toStream: stream)
                try EarlyEndHandler.add(to: stream, after: HTTP2FramePayloadToHTTP1ClientCodec.self)
                try reports.add(to: stream, .http2, after: HTTP2FramePayloadToHTTP1ClientCodec.self)
            }
        }
    }

    private static func keepAlive(_ channel: any Channel, ms: Int) {
        #if canImport(Darwin)
        let idle: CInt = TCP_KEEPALIVE
        #else
        let idle: CInt = TCP_KEEPIDLE
        #endif
        let seconds = SocketOptionValue((ms + 999) / 1_000)
        try? channel.syncOptions?.setOption(.socketOption(.so_keepalive), value: 1)
        for (name, value) in [(idle, seconds), (TCP_KEEPINTVL, seconds), (TCP_KEEPCNT, 4)] {
            try? channel.syncOptions?.setOption(.tcpOption(.init(rawValue: name)), value: value)
        }
    }

    private func loading<Value>(
        _ name: String, code: String, _ load: () throws -> Value
    ) throws(FetchError) -> Value {
        do {
            return try load()
        } catch {
            throw .final(.config, code, "\(name) could not be used: \(error)")
        }
    }
}

extension TLSConfiguration {
    fileprivate mutating func present(_ chain: [NIOSSLCertificate], _ key: NIOSSLPrivateKey) throws {
        certificateChain = chain.map { .certificate($0) }
        privateKey = .privateKey(key)
        // Only a context finds out whether the key belongs to the certificate.
        var trial: TLSConfiguration = self
        trial.trustRoots = .certificates([])
        _ = try NIOSSLContext(configuration: trial)
    }
}

extension StringProtocol {
    /// A host as the socket API takes it.
    var withoutBrackets: String { String(self).filter { $0 != "[" && $0 != "]" } }
}
#endif
