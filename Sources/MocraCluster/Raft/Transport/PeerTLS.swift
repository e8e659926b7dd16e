import Glibc
import NIOCore
import NIOSSL

/// Mutual TLS between nodes. A certificate must chain to `raft.tls_ca` and have the node's name as a DNS
/// subject alternative name. Addresses are not checked, so a node can move without a new certificate.
struct PeerTLS: Sendable {
    private let context: NIOSSLContext
    private let expiry: time_t

    /// Returns nil if TLS is not configured.
    init?(_ options: RaftOptions) throws(ClusterError) {
        guard let certificate = options.tlsCert, let key = options.tlsKey, let authority = options.tlsCA
        else {
            if options.tlsCert == nil, options.tlsKey == nil, options.tlsCA == nil { return nil }
            throw .configuration("raft.tls_cert, raft.tls_key and raft.tls_ca must be set together")
        }
        let chain = try Self.load("raft.tls_cert", certificate, NIOSSLCertificate.fromPEMFile)
        let roots = try Self.load("raft.tls_ca", authority, NIOSSLCertificate.fromPEMFile)
        let privateKey = try Self.load("raft.tls_key", key) { try NIOSSLPrivateKey(file: $0, format: .pem) }
        guard let leaf = chain.first, Self.certificate(leaf, names: options.nodeName) else {
            throw .configuration(
                "raft.tls_cert \(certificate) is not for the node \"\(options.nodeName)\": correct"
                    + " crawler.node_id, or issue a certificate with `mocra cluster certs`")
        }
        expiry = leaf.notValidAfter
        guard expiry > time(nil) else {
            throw .configuration(
                "raft.tls_cert \(certificate) has expired: issue a new one with `mocra cluster certs`")
        }
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: chain.map { .certificate($0) }, privateKey: .privateKey(privateKey))
        configuration.minimumTLSVersion = .tlsv13
        configuration.trustRoots = .certificates(roots)
        configuration.certificateVerification = .noHostnameVerification
        configuration.shutdownTimeout = .milliseconds(100)
        do {
            context = try NIOSSLContext(configuration: configuration)
        } catch {
            throw .configuration("raft.tls_key does not match raft.tls_cert \(certificate) (\(error))")
        }
    }

    var expiryWarning: String? {
        let days = (expiry - time(nil)) / 86_400
        guard days < 30 else { return nil }
        return "raft.tls_cert expires in \(max(0, days)) days: issue a new one and restart the node"
    }

    func handler(isClient: Bool) throws -> NIOSSLHandler {
        isClient
            ? try NIOSSLClientHandler(context: context, serverHostname: nil)
            : NIOSSLServerHandler(context: context)
    }

    /// Whether the verified certificate of a channel's peer has the given name.
    static func peer(of channel: any Channel, isNamed name: String) -> Bool {
        guard let peer = try? channel.pipeline.syncOperations.nioSSL_peerCertificate() else { return false }
        return certificate(peer, names: name)
    }

    static func isTLSError(_ error: any Error) -> Bool {
        if case NIOSSLError.uncleanShutdown = error { return false }
        return error is NIOSSLError || error is BoringSSLError
    }

    private static func certificate(_ certificate: NIOSSLCertificate, names name: String) -> Bool {
        certificate._subjectAlternativeNames().contains {
            $0.nameType == .dnsName && $0.contents.elementsEqual(name.utf8)
        }
    }

    private static func load<Value>(
        _ key: String, _ path: String, _ read: (String) throws -> Value
    ) throws(ClusterError) -> Value {
        // A key pasted in place of its path must not reach the log.
        let shown = path.contains("\n") ? "" : " " + path
        guard unsafe access(path, R_OK) == 0 else {
            throw .configuration("\(key)\(shown) cannot be read: \(unsafe String(cString: strerror(errno)))")
        }
        do {
            return try read(path)
        } catch {
            throw .configuration("\(key)\(shown) is not a valid, unencrypted PEM file (\(error))")
        }
    }
}
