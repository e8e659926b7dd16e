import MocraCluster
import MocraEngine
import NIOCore
import Synchronization

/// The API's certificate, which a reload replaces.
///
/// Isolation: any thread.
final class APICertificate: Sendable {
    private let current: Mutex<(context: TLSContext, expiries: [CertificateExpiry])>
    /// Changing these keys needs a restart.
    private let trust: TLSContext.Trust?
    private let authorityPath: String?

    /// Returns nil if the API does not use TLS.
    ///
    /// Errors: `configuration` for an unusable file, or a certificate without its key or the reverse.
    init?(_ settings: APIConfiguration) throws(NodeError) {
        trust = settings.tlsClientCA.map { .init(path: $0, requiresCertificate: settings.requireClientCert) }
        guard let context = try Self.read(settings, trust) else { return nil }
        authorityPath = settings.tlsClientCA
        current = Mutex((context, Self.expiries(settings.tlsCert, settings.tlsClientCA)))
    }

    /// The expiry dates of the files as they were last read.
    var expiries: [CertificateExpiry] { current.withLock { $0.expiries } }

    var expiryWarnings: [String] {
        expiries.compactMap { $0.warning(remedy: "replace it and reload the node") }
    }

    private static func expiries(_ certificate: String?, _ authority: String?) -> [CertificateExpiry] {
        [
            CertificateExpiry("api.tls_cert", path: certificate),
            CertificateExpiry("api.tls_client_ca", path: authority),
        ].compactMap(\.self)
    }

    func makeHandler() -> TLSHandler {
        TLSHandler(current.withLock { $0.context }, isClient: false, closeTimeout: .seconds(5))
    }

    /// Reads the files again, for new connections.
    ///
    /// Errors: as for `init`. The old certificate then stays in use.
    func read(again settings: APIConfiguration) throws(NodeError) {
        guard let context = try Self.read(settings, trust) else { return }
        let expiries = Self.expiries(settings.tlsCert, authorityPath)
        current.withLock { $0 = (context, expiries) }
    }

    private static func read(
        _ settings: APIConfiguration, _ trust: TLSContext.Trust?
    ) throws(NodeError) -> TLSContext? {
        guard let certificate = settings.tlsCert, let key = settings.tlsKey else {
            if settings.tlsCert == nil, settings.tlsKey == nil, settings.tlsClientCA == nil { return nil }
            throw .configuration("api.tls_cert and api.tls_key must be set together")
        }
        guard settings.tlsClientCA != nil || !settings.requireClientCert else {
            throw .configuration("api.require_client_cert needs api.tls_client_ca to verify clients")
        }
        do {
            return try TLSContext(
                chain: TextFile(path: certificate).text, key: TextFile(path: key).text, trust: trust,
                minimumVersion: .tls12)
        } catch TLSContext.Failure.authorities(let reason) {
            throw .configuration("api.tls_client_ca \(Redaction.path(settings.tlsClientCA ?? "")): \(reason)")
        } catch {
            let reason =
                switch error as? TLSContext.Failure {
                case .certificate(let reason): "the certificate is not valid (\(reason))"
                case .key(let reason): "the key is not a valid, unencrypted PEM key (\(reason))"
                case .mismatch: "the key does not match the certificate"
                case .authorities, nil: "\(error)"
                }
            throw .configuration("api.tls_cert \(certificate), api.tls_key \(Redaction.path(key)): \(reason)")
        }
    }
}
