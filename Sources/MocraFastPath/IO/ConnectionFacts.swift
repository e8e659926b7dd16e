internal import CMocraIO

/// What is known about the connection over which a response arrived.
package struct ConnectionFacts: Sendable {
    package let isHTTP2: Bool
    /// Nil behind a proxy.
    package let address: InternetAddress?
    /// As `FetchTLS.version`.
    package let tlsVersion: String?
    package let certificate: ServerCertificate?

    init(_ response: UnsafePointer<mocra_response>) {
        isHTTP2 = unsafe response.pointee.flags & UInt32(MOCRA_RESPONSE_HTTP2) != 0
        address = unsafe InternetAddress(response.pointee.address)
        let version = unsafe response.pointee.tls_version
        tlsVersion = version == 0 ? nil : version == 0x0304 ? "1.3" : "1.2"
        certificate = unsafe response.pointee.certificate.map { unsafe ServerCertificate($0) }
    }
}

/// A reference to a server's certificate, which is decoded only on request.
///
/// Guard of `@unchecked Sendable`: OpenSSL counts the references atomically, and nothing changes it.
@safe package final class ServerCertificate: @unchecked Sendable {
    private let certificate: OpaquePointer

    fileprivate init(_ certificate: OpaquePointer) {
        unsafe mocra_certificate_retain(certificate)
        unsafe self.certificate = certificate
    }

    deinit { unsafe mocra_certificate_release(certificate) }

    /// `subject`, `issuer`, `not_before`, `not_after`, and one `name` for each DNS name and IP address.
    package var fields: [(name: String, value: String)] {
        var text = unsafe mocra_bytes()
        defer { unsafe mocra_bytes_free(&text) }
        guard unsafe mocra_certificate_describe(certificate, &text) == 0 else { return [] }
        let bytes = unsafe Array(UnsafeBufferPointer(start: text.data, count: text.length))
        return bytes.split(separator: 0x0A).map { line in
            let name = line.prefix { $0 != 0x20 }
            let value = line.dropFirst(name.count + 1)
            return (String(decoding: name, as: UTF8.self), String(decoding: value, as: UTF8.self))
        }
    }
}
