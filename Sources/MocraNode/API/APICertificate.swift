// The API's certificate, which is read again while the API goes on. Must not know routes.

import MocraEngine
import NIOCore
import NIOSSL
import Synchronization

/// Isolation: any thread.
final class APICertificate: Sendable {
    private let current: Mutex<NIOSSLContextConfigurationOverride>
    private let configuration: TLSConfiguration

    /// Nil where the API speaks without TLS.
    ///
    /// Errors: `configuration`, for a file that cannot be used, or one without the other.
    init?(_ settings: APIConfiguration) throws(NodeError) {
        guard let (configuration, override) = try Self.read(settings) else { return nil }
        self.configuration = configuration
        current = Mutex(override)
    }

    /// What a listener is given.
    var listening: TLSConfiguration {
        var configuration = configuration
        configuration.sslContextCallback = { [self] _, promise in
            promise.succeed(current.withLock { $0 })
        }
        return configuration
    }

    /// Connections from now on see what the files have now.
    ///
    /// Errors: as `init`; the API then keeps what it has.
    func read(again settings: APIConfiguration) throws(NodeError) {
        guard let (_, override) = try Self.read(settings) else { return }
        current.withLock { $0 = override }
    }

    private static func read(
        _ settings: APIConfiguration
    ) throws(NodeError) -> (TLSConfiguration, NIOSSLContextConfigurationOverride)? {
        guard let certificate = settings.tlsCert, let key = settings.tlsKey else {
            if settings.tlsCert == nil, settings.tlsKey == nil, settings.tlsClientCA == nil { return nil }
            throw .configuration("api.tls_cert and api.tls_key must be set together")
        }
        guard settings.tlsClientCA != nil || !settings.requireClientCert else {
            throw .configuration("api.require_client_cert needs api.tls_client_ca to verify clients")
        }
        do {
            var override = NIOSSLContextConfigurationOverride()
            let pem = try [certificate, key].map { Array(try TextFile(path: $0).text.utf8) }
            let chain = try NIOSSLCertificate.fromPEMBytes(pem[0]).map {
                NIOSSLCertificateSource.certificate($0)
            }
            let source = NIOSSLPrivateKeySource.privateKey(try NIOSSLPrivateKey(bytes: pem[1], format: .pem))
            override.certificateChain = chain
            override.privateKey = source
            var configuration = TLSConfiguration.makeServerConfiguration(
                certificateChain: chain, privateKey: source)
            configuration.minimumTLSVersion = .tlsv12
            configuration.applicationProtocols = ["http/1.1"]
            if let authorities = settings.tlsClientCA {
                configuration.trustRoots = .file(authorities)
                configuration.certificateVerification =
                    settings.requireClientCert ? .noHostnameVerification : .optionalVerification
            }
            // Says now what each handshake would fail with, such as a key of another certificate.
            _ = try NIOSSLContext(configuration: configuration)
            return (configuration, override)
        } catch {
            throw .configuration("api.tls_cert \(certificate), api.tls_key \(Redaction.path(key)): \(error)")
        }
    }
}
