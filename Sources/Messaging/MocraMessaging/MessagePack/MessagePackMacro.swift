#if Macros
/// Conforms a struct or an enum to `MessagePackCodable`, and so to `Codable`. It needs the trait `Macros`.
///
/// `CodingKeys` in the type's body rename, number, order or leave out fields, as they do for `Codable`. A
/// missing field keeps its property's initial value, except that a missing optional is nil unless the type
/// has the option `explicitNil`. A `let` with an initial value is written but never read.
@attached(member, conformances: RawRepresentable, names: arbitrary)
@attached(
    extension, conformances: MessagePackCodable, Decodable, Encodable, names: named(init(messagePack:)),
    named(write(messagePack:)), named(init(from:)), named(encode(to:)))
public macro MessagePack(_ options: MessagePackOptions...) =
    #externalMacro(module: "MocraMacros", type: "MessagePackMacro")

/// Conforms an enum to `MessagePackCodable`, as a union whose field `tag` names the case.
///
/// With the tag "type", `case ban(userID: Int)` is `{"type": "Ban", "user_id": 1}`, or `["Ban", 1]` with the
/// option `array`. A case with one unlabelled value has that value's fields.
@attached(member, conformances: RawRepresentable, names: arbitrary)
@attached(
    extension, conformances: MessagePackCodable, Decodable, Encodable, names: named(init(messagePack:)),
    named(write(messagePack:)), named(init(from:)), named(encode(to:)))
public macro MessagePack(tag: StaticString, _ options: MessagePackOptions...) =
    #externalMacro(module: "MocraMacros", type: "MessagePackMacro")

/// Reads and writes Codable's containers, for code that `@MessagePack` generates.
///
/// A macro cannot tell whether a field is optional, so overloads decide.
public enum MessagePackContainers {
    /// Whether the decoder belongs to a `MessagePackDecoder`.
    public static func isMessagePack(decoder: any Decoder) -> Bool { decoder is ValueDecoder }

    /// Whether the encoder belongs to a `MessagePackEncoder`.
    public static func isMessagePack(encoder: any Encoder) -> Bool { encoder is ValueEncoder }

    /// Reads a required field.
    @_disfavoredOverload
    public static func read<Key, Value: Decodable>(_ fields: KeyedDecodingContainer<Key>, _ key: Key) throws
        -> Value
    {
        try fields.decode(Value.self, forKey: key)
    }

    /// Reads an optional field.
    public static func read<Key, Value: Decodable>(_ fields: KeyedDecodingContainer<Key>, _ key: Key) throws
        -> Value?
    {
        try fields.decodeIfPresent(Value.self, forKey: key)
    }

    /// Reads a field that has a default.
    public static func read<Key, Value: Decodable>(
        _ fields: KeyedDecodingContainer<Key>, _ key: Key, default value: Value
    ) throws -> Value {
        try fields.contains(key) ? fields.decode(Value.self, forKey: key) : value
    }

    /// An absent optional is nil whatever its default, because that is how nil is written.
    public static func read<Key, Value: Decodable>(
        _ fields: KeyedDecodingContainer<Key>, _ key: Key, default value: Value?
    ) throws -> Value? {
        try fields.decodeIfPresent(Value.self, forKey: key)
    }

    /// Throws, because the field is not `Decodable`. `MessagePackFieldWriter.require` reports that earlier.
    @_disfavoredOverload
    public static func read<Key, Value>(
        _ fields: KeyedDecodingContainer<Key>, _ key: Key, default value: Value? = nil
    ) throws -> Value {
        throw undecodable(Value.self)
    }

    /// Reads an associated value from the key `alias` if the case has it, and otherwise with `body`.
    ///
    /// It is an error if the case has both that key and the usual one, as `hasKey` tells.
    public static func read<Key, Value>(
        _ cases: KeyedDecodingContainer<Key>, _ key: Key, alias: String, hasKey: Bool,
        _ body: () throws -> Value
    ) throws -> Value {
        let name = NameKey(stringValue: alias)
        guard let fields = try? cases.nestedContainer(keyedBy: NameKey.self, forKey: key),
            fields.contains(name), let type = Value.self as? any Decodable.Type
        else { return try body() }
        guard !hasKey, let value = try fields.decode(type, forKey: name) as? Value else {
            let text = "the value has two keys, of which one is in snake case"
            throw DecodingError.dataCorruptedError(forKey: name, in: fields, debugDescription: text)
        }
        return value
    }

    /// Throws, because the field is not `Encodable`. `MessagePackFieldWriter.require` reports that earlier.
    @_disfavoredOverload
    public static func write<Key, Value>(
        _ value: Value, _ fields: inout KeyedEncodingContainer<Key>, _ key: Key
    ) throws {
        throw unencodable(Value.self, "\(Value.self) is not Encodable")
    }

    /// Writes a required field.
    public static func write<Key, Value: Encodable>(
        _ value: Value, _ fields: inout KeyedEncodingContainer<Key>, _ key: Key
    ) throws {
        try fields.encode(value, forKey: key)
    }

    /// Writes an optional field, unless it is nil.
    public static func write<Key, Value: Encodable>(
        _ value: Value?, _ fields: inout KeyedEncodingContainer<Key>, _ key: Key
    ) throws {
        try fields.encodeIfPresent(value, forKey: key)
    }

    /// The key of an enum's case.
    public static func onlyKey<Key>(of cases: KeyedDecodingContainer<Key>) throws -> Key {
        let keys = cases.allKeys
        guard keys.count == 1 else {
            let text = "an enum needs exactly one key that names a case"
            throw DecodingError.dataCorrupted(.init(codingPath: cases.codingPath, debugDescription: text))
        }
        return keys[0]
    }

    /// Reads an enum from its raw value.
    public static func readRaw<Value: RawRepresentable>(from decoder: any Decoder) throws -> Value
    where Value.RawValue: Decodable {
        let container = try decoder.singleValueContainer()
        let raw = try container.decode(Value.RawValue.self)
        guard let value = Value(rawValue: raw) else {
            let text = "\(raw) is no \(Value.self)"
            throw DecodingError.dataCorruptedError(in: container, debugDescription: text)
        }
        return value
    }
}
#else
// These only name the missing trait. They are never expanded, so any built-in macro serves as a definition.

/// Conforms a struct or an enum to `MessagePackCodable`. It needs the trait `Macros`.
@available(*, unavailable, message: "it needs mocra's package trait Macros: add it to `traits:`")
@attached(peer)
public macro MessagePack(_ options: MessagePackOptions...) = #isolation

/// Conforms an enum to `MessagePackCodable`, as a tagged union. It needs the trait `Macros`.
@available(*, unavailable, message: "it needs mocra's package trait Macros: add it to `traits:`")
@attached(peer)
public macro MessagePack(tag: StaticString, _ options: MessagePackOptions...) = #isolation
#endif
