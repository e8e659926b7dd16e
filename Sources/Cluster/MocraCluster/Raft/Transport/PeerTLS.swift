import MocraEngine
import NIOCore

/// Mutual TLS between nodes. A certificate must chain to `raft.tls_ca` and have the node's name as a DNS
/// subject alternative name. Addresses are not checked, so a node can move without a new certificate.
struct PeerTLS: Sendable {
    private let context: TLSContext
    /// The certificates' expiry dates, as of when the files were read.
    let expiries: [CertificateExpiry]

    /// Returns nil if TLS is not configured.
    init?(_ options: RaftOptions) throws(ClusterError) {
        guard let certificate = options.tlsCert, let key = options.tlsKey, let authority = options.tlsCA
        else {
            if options.tlsCert == nil, options.tlsKey == nil, options.tlsCA == nil { return nil }
            throw .configuration("raft.tls_cert, raft.tls_key and raft.tls_ca must be set together")
        }
        let chain = try Self.read("raft.tls_cert", certificate)
        _ = try Self.read("raft.tls_ca", authority)
        let privateKey = try Self.read("raft.tls_key", key)
        do throws(TLSContext.Failure) {
            context = try TLSContext(
                chain: chain, key: privateKey, trust: .init(path: authority, requiresCertificate: true),
                minimumVersion: .tls13)
        } catch {
            let invalid = "is not a valid, unencrypted PEM file"
            switch error {
            case .certificate(let reason):
                throw .configuration("raft.tls_cert \(certificate) \(invalid) (\(reason))")
            case .authorities(let reason):
                throw .configuration("raft.tls_ca \(authority) \(invalid) (\(reason))")
            case .key(let reason): throw .configuration("raft.tls_key \(key) \(invalid) (\(reason))")
            case .mismatch: throw .configuration("raft.tls_key does not match raft.tls_cert \(certificate)")
            }
        }
        expiries = [
            CertificateExpiry("raft.tls_cert", path: certificate),
            CertificateExpiry("raft.tls_ca", path: authority),
        ].compactMap(\.self)
        guard context.isNamed(options.nodeName) else {
            throw .configuration(
                "raft.tls_cert \(certificate) is not for the node \"\(options.nodeName)\": correct"
                    + " crawler.node_id, or issue a certificate with `mocra cluster certs`")
        }
        guard context.secondsUntilExpiry > 0 else {
            throw .configuration(
                "raft.tls_cert \(certificate) has expired: issue a new one with `mocra cluster certs`")
        }
    }

    var expiryWarnings: [String] {
        expiries.compactMap { expiry in
            expiry.warning(
                remedy: expiry.key == "raft.tls_ca"
                    ? "move every node to a new CA" : "issue a new one and restart the node")
        }
    }

    func handler(isClient: Bool) -> TLSHandler {
        TLSHandler(context, isClient: isClient, closeTimeout: .milliseconds(100))
    }

    /// Whether the verified certificate of a channel's peer has the given name.
    static func peer(of channel: any Channel, isNamed name: String) -> Bool {
        (try? channel.pipeline.syncOperations.handler(type: TLSHandler.self))?.isPeerNamed(name) ?? false
    }

    private static func read(_ key: String, _ path: String) throws(ClusterError) -> String {
        do throws(TextFileError) {
            return try TextFile(path: path).text
        } catch {
            // A key pasted in place of its path must not reach the log.
            throw .configuration(
                "\(key)\(path.contains("\n") ? "" : " " + path) cannot be read: \(error.reason)")
        }
    }
}
