import COpenSSL
import Foundation
import MocraEngine

/// Creates the CA and the node certificates for mutual TLS between nodes.
package enum ClusterCertificates {
    /// Writes NODE.pem and NODE.key for each node, and ca.pem and ca.key unless the directory has them.
    /// It never overwrites a file. Keys are ECDSA P-256 and readable only by their owner.
    ///
    /// - Parameter days: The lifetime of the node certificates. A new CA lasts at least ten years.
    /// - Returns: A warning if the existing CA expires before the new certificates.
    @discardableResult
    package static func make(directory: String, cluster: String, nodes: [String], days: Int)
        throws(ClusterError) -> String?
    {
        try check(directory: directory, nodes: nodes, days: days)
        do {
            try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        } catch {
            throw .storage("\(directory) cannot be created: \(error.localizedDescription)")
        }
        let authority: Credential
        let base = directory + "/ca"
        let secondsLeft = CertificateExpiry("ca", path: base + ".pem")?.secondsLeft ?? .max
        guard secondsLeft > 0 else {
            throw .configuration("\(base).pem has expired: use an empty directory for a new CA")
        }
        if exists(base + ".pem") || exists(base + ".key") {
            authority = try Credential(reading: base)
        } else {
            authority = try Credential(name: "mocra \(cluster) CA", issuer: nil, days: max(days, 3_650))
            try authority.write(to: base)
        }
        for node in nodes {
            try Credential(name: node, issuer: authority, days: days).write(to: directory + "/" + node)
        }
        guard secondsLeft / 86_400 < days - 1 else { return nil }
        return
            "\(base).pem expires in \(HumanText.count(Int(secondsLeft / 86_400), "day")), and these"
            + " certificates stop working then:"
            + " use an empty directory for a new CA"
    }

    private static func check(directory: String, nodes: [String], days: Int) throws(ClusterError) {
        guard 1...36_500 ~= days else { throw .configuration("a certificate must last 1 to 36500 days") }
        guard Set(nodes).count == nodes.count else { throw .configuration("a node name is given twice") }
        for node in nodes {
            guard node != "ca", node.wholeMatch(of: /[A-Za-z0-9][A-Za-z0-9._-]{0,249}/) != nil else {
                throw .configuration(
                    "\(node.debugDescription) cannot name a certificate: use letters, digits, dots, hyphens"
                        + " and underscores, and not \"ca\"")
            }
            for path in ["pem", "key"].map({ "\(directory)/\(node).\($0)" }) where exists(path) {
                throw .configuration("\(path) already exists: remove it to issue a new certificate")
            }
        }
    }

    private static func exists(_ path: String) -> Bool { FileManager.default.fileExists(atPath: path) }
}

/// A certificate with its private key.
@safe private final class Credential {
    private var certificate: OpaquePointer?
    private var key: OpaquePointer?

    deinit {
        unsafe X509_free(certificate)
        unsafe EVP_PKEY_free(key)
    }

    /// Reads BASE.pem and BASE.key.
    init(reading base: String) throws(ClusterError) {
        let (pem, keyPEM) = unsafe (BIO_new_file(base + ".pem", "r"), BIO_new_file(base + ".key", "r"))
        defer {
            unsafe BIO_free(pem)
            unsafe BIO_free(keyPEM)
            ERR_clear_error()
        }
        if unsafe pem != nil && keyPEM != nil {
            unsafe certificate = PEM_read_bio_X509(pem, nil, nil, nil)
            // Without a callback, OpenSSL would prompt for the passphrase of an encrypted key.
            unsafe key = PEM_read_bio_PrivateKey(keyPEM, nil, { _, _, _, _ in -1 }, nil)
        }
        guard unsafe certificate != nil && key != nil && X509_check_private_key(certificate, key) == 1,
            unsafe X509_check_ca(certificate) != 0
        else {
            throw .configuration(
                "\(base).pem and \(base).key must be a CA certificate and its unencrypted key: restore both,"
                    + " or use an empty directory for a new CA")
        }
    }

    /// Generates a key and certifies it. Without an issuer, the result is a self-signed CA.
    init(name: String, issuer: Credential?, days: Int) throws(ClusterError) {
        let generator = unsafe EVP_PKEY_CTX_new_from_name(nil, "EC", nil)
        defer { unsafe EVP_PKEY_CTX_free(generator) }
        try Self.require(unsafe EVP_PKEY_keygen_init(generator) == 1)
        try Self.require(unsafe EVP_PKEY_CTX_set_group_name(generator, "P-256") == 1)
        try Self.require(unsafe EVP_PKEY_generate(generator, &key) == 1)
        unsafe certificate = X509_new()
        try Self.require(unsafe certificate != nil && X509_set_version(certificate, 2) == 1)
        let serial = UInt64.random(in: 1..<1 << 63)
        try Self.require(unsafe ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), serial) == 1)
        // Backdating tolerates nodes whose clocks are behind.
        try Self.require(unsafe X509_gmtime_adj(X509_getm_notBefore(certificate), -86_400) != nil)
        try Self.require(unsafe X509_gmtime_adj(X509_getm_notAfter(certificate), days * 86_400) != nil)
        try Self.require(unsafe X509_set_pubkey(certificate, key) == 1)
        // RFC 5280 limits a common name to 64 characters. Nodes check the alternative name.
        let commonName = String(name.prefix(64))
        try Self.require(
            unsafe X509_NAME_add_entry_by_txt(
                X509_get_subject_name(certificate), "CN", MBSTRING_UTF8, commonName, -1, -1, 0) == 1)
        let signer = issuer ?? self
        try Self.require(
            unsafe X509_set_issuer_name(certificate, X509_get_subject_name(signer.certificate)) == 1)
        try extend(NID_subject_key_identifier, "hash", signer)
        if issuer == nil {
            try extend(NID_basic_constraints, "critical,CA:TRUE,pathlen:0", signer)
            try extend(NID_key_usage, "critical,keyCertSign,cRLSign", signer)
        } else {
            try extend(NID_authority_key_identifier, "keyid,issuer", signer)
            try extend(NID_basic_constraints, "critical,CA:FALSE", signer)
            try extend(NID_key_usage, "critical,digitalSignature", signer)
            try extend(NID_ext_key_usage, "serverAuth,clientAuth", signer)
            try extend(NID_subject_alt_name, "DNS:\(name)", signer)
        }
        try Self.require(unsafe X509_sign(certificate, signer.key, EVP_sha256()) > 0)
    }

    /// Creates BASE.key and BASE.pem.
    func write(to base: String) throws(ClusterError) {
        try unsafe Self.create(base + ".key", mode: 0o600) {
            unsafe PEM_write_bio_PrivateKey($0, key, nil, nil, 0, nil, nil)
        }
        do throws(ClusterError) {
            try unsafe Self.create(base + ".pem", mode: 0o644) { unsafe PEM_write_bio_X509($0, certificate) }
        } catch {
            unsafe unlink(base + ".key")
            throw error
        }
    }

    private func extend(_ identifier: Int32, _ value: String, _ signer: Credential) throws(ClusterError) {
        var context = unsafe X509V3_CTX()
        unsafe X509V3_set_ctx(&context, signer.certificate, certificate, nil, nil, 0)
        let field = unsafe X509V3_EXT_conf_nid(nil, &context, identifier, value)
        defer { unsafe X509_EXTENSION_free(field) }
        try Self.require(unsafe field != nil && X509_add_ext(certificate, field, -1) == 1)
    }

    private static func create(_ path: String, mode: mode_t, _ write: (OpaquePointer?) -> Int32)
        throws(ClusterError)
    {
        func failure() -> ClusterError {
            .storage("\(path) cannot be written: \(unsafe String(cString: strerror(errno)))")
        }
        let descriptor = unsafe open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
        guard descriptor >= 0 else { throw failure() }
        let output = unsafe BIO_new_fd(descriptor, BIO_NOCLOSE)
        defer {
            unsafe BIO_free(output)
            close(descriptor)
        }
        guard unsafe write(output) == 1, fsync(descriptor) == 0 else {
            let error = failure()
            unsafe unlink(path)
            throw error
        }
    }

    private static func require(_ succeeded: Bool) throws(ClusterError) {
        guard !succeeded else { return }
        let reason = unsafe ERR_reason_error_string(ERR_get_error()).map { unsafe String(cString: $0) }
        ERR_clear_error()
        throw .configuration("OpenSSL cannot create the certificate: \(reason ?? "unknown error")")
    }
}
