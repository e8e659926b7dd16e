import MocraFastPath

/// The form of `ItemRow.digest`: 48 bits of an item's hash, above 16 bits that name the version of mocra that
/// read it. Version 0.2 used all 64 bits for the hash.
enum ItemDigest {
    private static let versionMask: UInt64 = 0xFFFF
    private static let version: UInt64 = HistoryKeys.hash(Release.version).low & versionMask

    static func of(hash: UInt64) -> UInt64 { hash & ~versionMask | version }

    static func haveSameHash(_ first: UInt64, _ second: UInt64) -> Bool { (first ^ second) <= versionMask }

    /// Whether another version of mocra wrote a digest. False for 0, which a temporary redirect always has.
    static func isFromOtherVersion(_ digest: UInt64) -> Bool {
        digest != 0 && digest & versionMask != version
    }
}
