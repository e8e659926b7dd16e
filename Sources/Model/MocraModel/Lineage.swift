package import MocraFastPath

/// Distinguishes work that the seen set does not deduplicate: unfiltered requests, step inputs and joins.
///
/// A lineage hashes the parent's identity and the work's ordinal there. It does not depend on crawl order, so
/// a run that restarts from scratch computes the same values. Item ids depend on these hashes: never change
/// them.
package struct Lineage: Sendable, Hashable {
    private enum Source: UInt64 {
        case request = 1, input, join, row, deadLetter, step
    }

    package var value: UInt64

    package init(value: UInt64) {
        self.value = value
    }

    /// Work without a parent: a filtered request, or a step that starts once per run.
    package static let root = Lineage(value: 0)

    /// The `ordinal`th unfiltered request of a page or of a step input.
    static func request(_ ordinal: Int, of parent: URLFingerprint) -> Lineage {
        hash(.request, parent, UInt64(ordinal))
    }

    /// The `ordinal`th step input or join part of a page.
    package static func input(_ ordinal: Int, of page: URLFingerprint) -> Lineage {
        hash(.input, page, UInt64(ordinal))
    }

    /// A join. `parts` is the sum of its parts' lineages if the key can open several times, otherwise 0.
    package static func join(key: String, parts: UInt64) -> Lineage {
        hash(.join, URLFingerprint(Array(key.utf8).span), parts)
    }

    /// Work that an earlier version stored without a lineage.
    package static func row(_ sequence: UInt64) -> Lineage {
        hash(.row, URLFingerprint(high: 0, low: 0), sequence)
    }

    /// Work that was requeued from a dead letter.
    package static func deadLetter(_ id: UUIDv7) -> Lineage {
        hash(.deadLetter, URLFingerprint(high: id.high, low: id.low), 0)
    }

    private static func hash(_ source: Source, _ parent: URLFingerprint, _ number: UInt64) -> Lineage {
        Lineage(value: parent.mixed(with: URLFingerprint(high: source.rawValue, low: number)).low)
    }

    /// Combines an identity with this lineage.
    package func applied(to identity: URLFingerprint) -> URLFingerprint {
        identity.mixed(with: URLFingerprint(high: Source.step.rawValue, low: value))
    }
}

/// Assigns lineages to the unfiltered requests of one page or step input.
package struct RequestLineages: Sendable {
    private let parent: URLFingerprint
    private let streamOffset: Int?
    private var counts: [URLFingerprint: Int] = [:]

    /// - Parameter streamOffset: How many requests a streaming step has sent before this batch.
    package init(parent: URLFingerprint, streamOffset: Int? = nil) {
        self.parent = parent
        self.streamOffset = streamOffset
    }

    /// The lineage of the request at `index` in its batch.
    ///
    /// The ordinal counts equal requests only, so the order of a step's output does not matter. A stream is
    /// unbounded and uses the position instead.
    package mutating func next(_ identity: URLFingerprint, at index: Int) -> Lineage {
        if let streamOffset { return .request(streamOffset + index, of: parent) }
        counts[identity, default: 0] += 1
        return .request(counts[identity, default: 0], of: parent)
    }
}

extension URLFingerprint {
    /// The hash of both fingerprints, the same on every machine. Does not allocate.
    package func mixed(with other: URLFingerprint) -> URLFingerprint {
        let words = (high.littleEndian, low.littleEndian, other.high.littleEndian, other.low.littleEndian)
        return unsafe withUnsafeBytes(of: words) { bytes in
            unsafe URLFingerprint(bytes.bindMemory(to: UInt8.self).span)
        }
    }
}
