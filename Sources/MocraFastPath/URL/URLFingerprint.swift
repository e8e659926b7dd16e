// The 128-bit URL identity used in seen-sets and request keys. This is the only file that imports xxHash.

import CXXHash

/// A 128-bit XXH3 hash. Two different URLs share one with a probability of about n² / 2¹²⁹ among n URLs.
///
/// Not a cryptographic hash: whoever chooses the input can make collisions.
///
/// Source: xxHash 0.8, `XXH3_128bits`, seed 0; the value is stable across versions and machines.
public struct URLFingerprint: Sendable, Hashable {
    /// The upper 64 bits.
    public let high: UInt64
    /// The lower 64 bits.
    public let low: UInt64

    /// A fingerprint read back from where it was stored.
    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// The fingerprint of `bytes`. Complexity: O(n), no allocation.
    public init(_ bytes: Span<UInt8>) {
        let hash = unsafe bytes.withUnsafeBufferPointer { buffer in
            unsafe XXH3_128bits(buffer.baseAddress, buffer.count)
        }
        self.init(high: hash.high64, low: hash.low64)
    }
}

extension URLFingerprint {
    /// Per-process random keys, so that chosen URLs cannot force hash table collisions.
    private static let secrets = (UInt64.random(in: 0 ... .max), UInt64.random(in: 0 ... .max))

    /// The hash that `Dictionary` and `Set` use. The bits are already well mixed, so one multiplication
    /// replaces `Hasher`, which takes ten times as long.
    public func _rawHashValue(seed: Int) -> Int {
        let product = (low ^ Self.secrets.0).multipliedFullWidth(
            by: high ^ Self.secrets.1 ^ UInt64(truncatingIfNeeded: seed))
        return Int(truncatingIfNeeded: product.high ^ product.low)
    }
}

extension URLFingerprint: CustomStringConvertible {
    /// 32 hexadecimal digits, the high word first.
    public var description: String { high.hexadecimal + low.hexadecimal }
}

extension WebURL {
    /// The fingerprint of `href`. Complexity: O(n), no allocation.
    public var fingerprint: URLFingerprint { URLFingerprint(href.utf8.span) }
}
