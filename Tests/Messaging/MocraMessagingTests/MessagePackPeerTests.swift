// Exchanges random values with Python's MessagePack libraries, in both directions.

import MocraMessaging
import TestSupport
import Testing

@Suite("MessagePack beside Python's libraries")
struct MessagePackPeerTests {
    private static let libraries = ["msgpack", "ormsgpack"]

    @Test("MessagePack values that Python encodes are re-encoded to the same bytes", arguments: libraries)
    func theirs(library: String) async throws {
        let seed = UInt32.random(in: 0 ... .max)
        let trees = try await PythonPeer.messagePack.exchange([library, "make", "\(seed)", "500"])
        #expect(trees.count == 500)
        for (index, tree) in trees.enumerated() {
            var reader = MessagePackReader(tree.span)
            let value = try reader.readValue()
            try reader.finish()
            #expect(encoded { $0.write(value) } == tree, "seed \(seed), tree \(index)")
        }
    }

    @Test("Python re-encodes our MessagePack values to the same bytes", arguments: libraries)
    func ours(library: String) async throws {
        let seed = UInt64.random(in: 0 ... .max)
        var random = SeededRandom(seed: seed)
        let trees = (0..<500).map { _ in
            let value = pythonic(randomValue(&random, depth: 4), library)
            return encoded { $0.write(value) }
        }
        let back = try await PythonPeer.messagePack.exchange([library, "echo"], trees)
        #expect(back.count == trees.count)
        for (index, (tree, back)) in zip(trees, back).enumerated() {
            #expect(back == tree, "seed \(seed), tree \(index)")
        }
    }

    /// Limits a value to what Python preserves: 64-bit floats and unique keys. ormsgpack has no timestamps.
    private func pythonic(_ value: MessagePackValue, _ library: String) -> MessagePackValue {
        switch value {
        case .timestamp(let moment) where library == "ormsgpack": return .integer(moment.seconds)
        case .float(let number): return .double(Double(number))
        case .array(let values): return .array(values.map { pythonic($0, library) })
        case .map(let pairs):
            var seen: Set<MessagePackValue> = []
            return .map(
                pairs.enumerated().compactMap { index, pair in
                    let key: MessagePackValue
                    if case .string = pair.key { key = pair.key } else { key = .integer(Int64(index)) }
                    guard seen.insert(key).inserted else { return nil }
                    return MessagePackValue.Pair(key, pythonic(pair.value, library))
                })
        default: return value
        }
    }
}
