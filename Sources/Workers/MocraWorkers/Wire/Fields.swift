#if canImport(MocraFastPath)
import MocraFastPath
#endif

/// Typed access to a map of a message. Unknown keys are ignored, and nil is the same as a missing key.
struct Fields {
    private let pairs: [MessagePackValue.Pair]

    init(_ value: MessagePackValue) throws(ProtocolError) {
        guard case .map(let pairs) = value else { throw ProtocolError("expected a map") }
        self.pairs = pairs
    }

    func required<Value>(_ key: String, _ value: Value?) throws(ProtocolError) -> Value {
        guard let value else { throw ProtocolError("\(key) is missing") }
        return value
    }

    func text(_ key: String) throws(ProtocolError) -> String? {
        try read(key, "a string") { if case .string(let text) = $0 { text } else { nil } }
    }

    func integer(_ key: String) throws(ProtocolError) -> Int? {
        try read(key, "an integer") { if case .integer(let number) = $0 { Int(number) } else { nil } }
    }

    func flag(_ key: String) throws(ProtocolError) -> Bool? {
        try read(key, "a Boolean") { if case .boolean(let flag) = $0 { flag } else { nil } }
    }

    func bytes(_ key: String) throws(ProtocolError) -> [UInt8]? {
        try read(key, "binary") { if case .binary(let bytes) = $0 { bytes } else { nil } }
    }

    func texts(_ key: String) throws(ProtocolError) -> [String] {
        try array(key).map { value throws(ProtocolError) in
            guard case .string(let text) = value else { throw ProtocolError("\(key): expected strings") }
            return text
        }
    }

    /// An array in which names and values alternate.
    func namedTexts(_ key: String) throws(ProtocolError) -> [NamedText] {
        let texts = try texts(key)
        guard texts.count.isMultiple(of: 2) else { throw ProtocolError("\(key): a name has no value") }
        return stride(from: 0, to: texts.count, by: 2).map {
            NamedText(name: texts[$0], value: texts[$0 + 1])
        }
    }

    func maps(_ key: String) throws(ProtocolError) -> [Fields] {
        try array(key).map { value throws(ProtocolError) in try Fields(value) }
    }

    private func array(_ key: String) throws(ProtocolError) -> [MessagePackValue] {
        try read(key, "an array") { if case .array(let values) = $0 { values } else { nil } } ?? []
    }

    private func read<Value>(
        _ key: String, _ expected: String, _ convert: (MessagePackValue) -> Value?
    ) throws(ProtocolError) -> Value? {
        for pair in pairs {
            guard case .string(let name) = pair.key, name == key else { continue }
            if case .nil = pair.value { return nil }
            guard let value = convert(pair.value) else { throw ProtocolError("\(key): expected \(expected)") }
            return value
        }
        return nil
    }
}

/// A header field, a cookie or a setting.
struct NamedText: Sendable, Equatable {
    var name: String
    var value: String
}
