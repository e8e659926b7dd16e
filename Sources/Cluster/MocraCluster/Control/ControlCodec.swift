import FoundationEssentials
import MocraEngine

/// The format of log entries and snapshots of the control state. Integers are big-endian.
///
/// ```
/// entry     version (1 byte), kind (1), cluster time in ms (8), term (8), generation (8), payload
/// snapshot  version (1 byte), length of the JSON (8), ControlMachine as JSON, CacheMachine
/// ```
///
/// The version is the oldest `CommandVersion` that can read the entry or snapshot.
enum ControlCodec {
    struct Entry: Equatable {
        enum Kind: UInt8 {
            /// A `ControlCommand` as JSON.
            case control = 0
            /// A `CacheOperation`.
            case cache = 1
        }

        var kind: Kind
        var timeMs: Int64
        /// The Raft term that the proposer knew.
        var term: UInt64
        var generation: UInt64
        var payload: [UInt8]
        var version: UInt8 = CommandVersion.initial
    }

    static func bytes(of entry: Entry) -> [UInt8] {
        [entry.version, entry.kind.rawValue] + bytes(of: UInt64(entry.timeMs)) + bytes(of: entry.term)
            + bytes(of: entry.generation)
            + entry.payload
    }

    static func entry(from bytes: [UInt8]) throws(ClusterError) -> Entry {
        try checkVersion(bytes)
        // The bound keeps sums of times from overflowing.
        guard bytes.count >= 26, let kind = Entry.Kind(rawValue: bytes[1]),
            case let timeMs = number(bytes[2..<10]), timeMs < 1 << 60
        else { throw malformed }
        return Entry(
            kind: kind, timeMs: Int64(timeMs), term: number(bytes[10..<18]),
            generation: number(bytes[18..<26]),
            payload: Array(bytes[26...]), version: bytes[0])
    }

    static func snapshot(_ control: ControlMachine, _ cache: CacheMachine) -> [UInt8] {
        let json = json(control)
        return [control.commandVersion] + bytes(of: UInt64(json.count)) + json + cache.bytes
    }

    static func state(from bytes: [UInt8]) throws(ClusterError) -> (ControlMachine, CacheMachine) {
        try checkVersion(bytes)
        guard bytes.count >= 9, case let length = number(bytes[1..<9]), length <= bytes.count - 9,
            let cache = CacheMachine(bytes: Array(bytes[(9 + Int(length))...]))
        else { throw malformed }
        return (try decode(Array(bytes[9..<9 + Int(length)])), cache)
    }

    static func json(_ value: some Encodable) -> [UInt8] {
        do {
            return Array(try JSONEncoder().encode(value))
        } catch {
            preconditionFailure("strings and integers always encode: \(error)")
        }
    }

    static func decode<Value: Decodable>(_ json: [UInt8]) throws(ClusterError) -> Value {
        do {
            return try JSONDecoder().decode(Value.self, from: Data(json))
        } catch {
            throw malformed
        }
    }

    static let malformed = ClusterError.storage(
        "the Raft log has control state that this version of mocra cannot decode: run the same version as the"
            + " other members")

    private static func checkVersion(_ bytes: [UInt8]) throws(ClusterError) {
        guard let found = bytes.first else { throw malformed }
        guard CommandVersion.initial...CommandVersion.supported ~= found else {
            throw .storage(
                "the Raft log has control state of version \(found), but this mocra supports"
                    + " \(CommandVersion.supported): upgrade mocra on this node")
        }
    }

    private static func bytes(of number: UInt64) -> [UInt8] {
        (0..<8).map { UInt8(truncatingIfNeeded: number >> (56 - 8 * UInt64($0))) }
    }

    private static func number(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        bytes.reduce(0) { $0 << 8 | UInt64($1) }
    }
}
