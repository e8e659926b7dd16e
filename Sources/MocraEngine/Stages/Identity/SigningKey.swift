internal import COpenSSL
import MocraFastPath

/// An Ed25519 key pair. Printing or reflecting it shows nothing private, since OpenSSL holds that part.
///
/// Guard of `@unchecked Sendable`: signing does not change an `EVP_PKEY`.
@safe final class SigningKey: @unchecked Sendable {
    static let bytesCount: Int = 32

    /// The public key, as the member `x` of a JWK.
    let publicText: String
    /// The JWK thumbprint (RFC 8037, appendix A.3).
    let id: String
    private let key: OpaquePointer

    /// Nil for a seed of another length, or if OpenSSL has no Ed25519, as in some FIPS modes.
    init?(seed: [UInt8]) {
        guard let created = unsafe EVP_PKEY_new_raw_private_key(NID_ED25519, nil, seed, seed.count) else {
            // A stale error would confuse the next TLS call on this thread.
            ERR_clear_error()
            return nil
        }
        var (bytes, count) = ([UInt8](repeating: 0, count: Self.bytesCount), Self.bytesCount)
        let status = unsafe EVP_PKEY_get_raw_public_key(created, &bytes, &count)
        precondition(status == 1, "an Ed25519 key has no public part")
        let text = Base64.encodeURLSafe(bytes)
        let members = Array(#"{"crv":"Ed25519","kty":"OKP","x":"\#(text)"}"#.utf8)
        unsafe key = created
        (publicText, id) = (text, Base64.encodeURLSafe(ContentHash(of: members.span).bytes))
    }

    deinit { unsafe EVP_PKEY_free(key) }

    /// The private key, as the member `d` of a JWK. It belongs only in the identity file.
    func privateText() -> String {
        var (bytes, count) = ([UInt8](repeating: 0, count: Self.bytesCount), Self.bytesCount)
        let status = unsafe EVP_PKEY_get_raw_private_key(key, &bytes, &count)
        precondition(status == 1, "an Ed25519 key has no private part")
        return Base64.encodeURLSafe(bytes)
    }

    func sign(_ text: String) -> [UInt8] {
        let (message, context) = unsafe (Array(text.utf8), EVP_MD_CTX_new())
        defer { unsafe EVP_MD_CTX_free(context) }
        var (signature, count) = ([UInt8](repeating: 0, count: 64), 64)
        guard unsafe EVP_DigestSignInit(context, nil, nil, nil, key) == 1,
            unsafe EVP_DigestSign(context, &signature, &count, message, message.count) == 1
        else { preconditionFailure("OpenSSL cannot sign with a key that it has loaded") }
        return signature
    }
}

/// The URL-safe alphabet without padding (RFC 7515 §2).
extension Base64 {
    static func encodeURLSafe(_ bytes: [UInt8]) -> String {
        String(encode(bytes).filter { $0 != "=" }.map { $0 == "+" ? "-" : $0 == "/" ? "_" : $0 })
    }

    static func decodeURLSafe(_ text: String) -> [UInt8]? {
        let digits = String(text.map { $0 == "-" ? "+" : $0 == "_" ? "/" : $0 })
        return decode(digits + String(repeating: "=", count: (4 - digits.utf8.count % 4) % 4))
    }
}
