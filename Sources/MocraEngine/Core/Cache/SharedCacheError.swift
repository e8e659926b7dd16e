/// A failed operation of `SharedCache`. Only `unavailable` can follow a change to the cache.
public enum SharedCacheError: Error, Sendable, Equatable, CustomStringConvertible {
    /// A key or lock name is empty or longer than `SharedCache.keyBytesMax`.
    case invalidKey(bytes: Int)
    /// A value is larger than `SharedCache.valueBytesMax`.
    case valueTooLarge(key: String, bytes: Int)
    /// A lifetime is not positive, or is longer than ten years.
    case invalidLifetime(Duration)
    /// The write would exceed `SharedCache.totalBytesMax`, or its account's share.
    case full(key: String)
    /// `increment` found a value that is not a decimal integer.
    case notAnInteger(key: String)
    /// The result of `increment` does not fit in 64 bits.
    case overflow(key: String)
    /// A value cannot be converted to or from the caller's type.
    case coding(key: String, reason: String)
    /// The cluster has no quorum, the disk failed or the cache is closed. A write may still take effect.
    case unavailable(String)

    public var description: String {
        switch self {
        case .invalidKey(let bytes):
            "a cache key must have 1 to \(SharedCache.keyBytesMax) bytes, found \(bytes)"
        case .valueTooLarge(let key, let bytes):
            "the value for the cache key \(key.debugDescription) has \(bytes) bytes, more than the limit of"
                + " \(SharedCache.valueBytesMax): store it elsewhere and cache a reference"
        case .invalidLifetime(let lifetime):
            "a lifetime in the cache must be positive and at most ten years, found \(lifetime)"
        case .full(let key):
            "cannot write \(key.debugDescription), because the shared cache is full"
                + " (\(SharedCache.totalBytesMax >> 20) MiB, or the account's cache_bytes_max): delete keys"
                + " or use shorter lifetimes"
        case .notAnInteger(let key):
            "cannot increment the cache key \(key.debugDescription): its value is not a decimal integer"
        case .overflow(let key):
            "cannot increment the cache key \(key.debugDescription): the result does not fit in 64 bits"
        case .coding(let key, let reason):
            "cannot convert the value of the cache key \(key.debugDescription): \(reason)"
        case .unavailable(let reason): "the shared cache is unavailable: \(reason)"
        }
    }
}
