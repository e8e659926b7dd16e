import Foundation
import MocraMessagingFoundation
import TestSupport
import Testing

private typealias AnyType = any (Codable & Hashable).Type

private struct Pair<First: Codable & Hashable, Second: Codable & Hashable>: Codable, Hashable {
    let first: First
    let second: Second
}

/// Builds the Swift type of a schema in prefix notation.
private func makeType(_ words: inout [Substring]) -> AnyType {
    let word = words.removeFirst()
    func wrap<A: Codable & Hashable>(_ inner: A.Type) -> AnyType { word == "list" ? [A].self : A?.self }
    func join<A: Codable & Hashable, B: Codable & Hashable>(_ first: A.Type, _ second: B.Type) -> AnyType {
        word == "dict" ? [A: B].self : Pair<A, B>.self
    }
    let scalars: [Substring: AnyType] = [
        "int": Int.self, "uint64": UInt64.self, "string": String.self, "uuid": UUID.self, "bool": Bool.self,
        "double": Double.self, "float": Float.self, "data": Data.self, "date": Date.self,
    ]
    if let scalar = scalars[word] { return scalar }
    let first = makeType(&words)
    if ["list", "optional"].contains(word) { return wrap(first) }
    let second = makeType(&words)
    return join(first, second)
}

/// The sum of a value's integers, so that a misreading cannot cancel out when it is written again.
private func total(_ value: Any) -> Int128 {
    if let number = value as? any BinaryInteger { return Int128(number) }
    return value is Data ? 0 : Mirror(reflecting: value).children.reduce(0) { $0 + total($1.value) }
}

@Suite("MessagePack: random schemas")
struct MessagePackSchemaTests {
    @Test("values of random types travel from msgspec and msgpack, and back", arguments: ["map", "array"])
    func bothDirections(form: String) async throws {
        let peer = PythonPeer("Tests/Messaging/MocraMessagingTests/support/schemas_peer.py")
        let lines = try await peer.exchange(["make", form, "11", "400"])
        try #require(lines.count == 800)
        var encoder = MessagePackEncoder(.interoperable)
        encoder.writesStructsAsArrays = form == "array"
        encoder.writesDictionariesAsMaps = true
        let written = try stride(from: 0, to: lines.count, by: 2).map { index in
            var words = String(decoding: lines[index], as: UTF8.self).split(separator: " ")
            let type = makeType(&words)
            let value = try MessagePackDecoder(.interoperable).decode(type, from: lines[index + 1])
            #expect(words == ["\(total(value))"], "\(type)")
            return try encoder.encode(value)
        }
        _ = try await peer.exchange(["check", form, "11", "400"], written)
    }
}
