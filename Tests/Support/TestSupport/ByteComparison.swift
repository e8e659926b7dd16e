import Glibc

// In an unoptimized build, the standard library compares arrays element by element, a hundred times slower.
extension [UInt8] {
    public func hasPrefix(bytes prefix: [UInt8]) -> Bool {
        guard prefix.count <= count else { return false }
        return unsafe prefix.isEmpty || memcmp(self, prefix, prefix.count) == 0
    }

    public func equals(_ other: [UInt8]) -> Bool { count == other.count && hasPrefix(bytes: other) }
}
