internal import COpenSSL
internal import FoundationEssentials

/// Computes a `Content-MD5` header, without which a bucket with Object Lock retention refuses uploads.
///
/// S3 also accepts `x-amz-checksum-*` headers there, but compatible stores differ in which of them they know.
@safe struct MD5Hasher: ~Copyable {
    private let context: OpaquePointer?
    /// OpenSSL has no MD5 in FIPS mode.
    private let isAvailable: Bool

    init() {
        let created = unsafe EVP_MD_CTX_new()
        let status = unsafe created == nil ? 0 : EVP_DigestInit_ex(created, EVP_md5(), nil)
        // A stale error would confuse the next TLS call on this thread.
        if status != 1 { ERR_clear_error() }
        unsafe context = created
        isAvailable = status == 1
    }

    deinit { unsafe EVP_MD_CTX_free(context) }

    static func base64(of bytes: [UInt8]) -> String? {
        var hasher = MD5Hasher()
        hasher.update(bytes)
        return hasher.finish()
    }

    mutating func update(_ piece: [UInt8]) {
        if isAvailable { _ = unsafe EVP_DigestUpdate(context, piece, piece.count) }
    }

    /// The digest in Base64, or nil if MD5 is not available.
    mutating func finish() -> String? {
        guard isAvailable else { return nil }
        var digest = [UInt8](repeating: 0, count: 16)
        let status = unsafe EVP_DigestFinal_ex(context, &digest, nil)
        return status == 1 ? Data(digest).base64EncodedString() : nil
    }
}
