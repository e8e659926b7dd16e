package import MocraEngine
package import MocraRaft

/// The IP addresses that a node uses, of those in another node's `AddressDirectoryMachine`.
///
/// ```
/// claim:    member | fingerprint …          8 bytes each, big-endian
/// response: rank | count - 1 …              1 byte each, for each fingerprint
/// ```
package struct AddressClaim: Sendable, Equatable {
    package let member: MemberID
    package let fingerprints: [UInt64]

    package init(member: MemberID, fingerprints: [UInt64]) {
        (self.member, self.fingerprints) = (member, fingerprints)
    }

    /// Nil for bytes that are not a claim.
    package init?(_ bytes: [UInt8]) {
        guard !bytes.isEmpty, bytes.count.isMultiple(of: 8) else { return nil }
        let numbers = stride(from: 0, to: bytes.count, by: 8).map { start in
            bytes[start..<start + 8].reduce(0 as UInt64) { $0 << 8 | UInt64($1) }
        }
        self.init(member: numbers[0], fingerprints: Array(numbers.dropFirst()))
    }

    package var bytes: [UInt8] {
        var bytes: [UInt8] = []
        for number in [member] + fingerprints {
            for byte in (0..<8).reversed() { bytes.append(UInt8(truncatingIfNeeded: number >> (8 * byte))) }
        }
        return bytes
    }

    package static func response(_ shares: [NodeShare]) -> [UInt8] {
        var bytes: [UInt8] = []
        for share in shares {
            bytes.append(UInt8(clamping: share.rank))
            bytes.append(UInt8(clamping: share.count - 1))
        }
        return bytes
    }

    /// One share for each fingerprint. Nil if the bytes are not a response to this claim.
    package func shares(in response: [UInt8]) -> [NodeShare]? {
        guard response.count == 2 * fingerprints.count else { return nil }
        var shares: [NodeShare] = []
        for start in stride(from: 0, to: response.count, by: 2) {
            guard response[start] <= response[start + 1] else { return nil }
            shares.append(NodeShare(rank: Int(response[start]), count: Int(response[start + 1]) + 1))
        }
        return shares
    }
}
