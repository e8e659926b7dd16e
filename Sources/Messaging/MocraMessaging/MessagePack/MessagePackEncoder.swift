/// Encodes values of any `Encodable` type.
///
/// Shape: structs, and dictionaries keyed by `String` or `Int`, become maps with string keys, even if the
/// `CodingKey` has an integer. Enums use their synthesized encoding. `[UInt8]` becomes a binary,
/// `MessagePackTimestamp` a timestamp, and a 128-bit integer a binary of 16 big-endian bytes. A key that is
/// encoded twice is written twice, which the decoder rejects.
///
/// Without a mode, Foundation's `Date` becomes a timestamp. `Data`, `URL` and `Decimal` keep Swift's forms:
/// to exchange these with other languages, use the interoperable mode of `MocraMessagingFoundation`.
///
/// On hot paths, conform to `MessagePackCodable`.
public struct MessagePackEncoder: Sendable {
    /// Context that is passed to the values being encoded. It is not written.
    public var userInfo: [CodingUserInfoKey: any Sendable] = [:]
    /// Whether structs become arrays of their fields, in the order of their `CodingKeys`.
    ///
    /// An absent field is written as nil. Classes, enums and dictionaries remain maps.
    public var writesStructsAsArrays = false
    /// Whether the integer of a field's `CodingKey`, if any, is its key in a map or its position in an array.
    public var usesFieldNumbers = false
    /// Whether every dictionary is a map. Codable writes most types of keys in an array, with their values.
    /// The default is true only in the serde mode.
    public var writesDictionariesAsMaps = false
    /// Whether an optional field that is nil keeps its key, so that the reader does not apply a default.
    public var writesExplicitNil: Bool = false
    /// Whether bytes that would be a binary are a string instead, for peers that have no binary type.
    ///
    /// Such a string need not be UTF-8. Read it with the decoder's `readsBytesFromStrings`.
    public var writesBytesAsStrings: Bool = false
    /// Whether a type may write a lone `Double` that it does not store, as one that keeps only a closure
    /// does. The number may be a `Date`, as seconds since 2001.
    ///
    /// In the serde mode this also covers a `Duration`'s two integers. The standard mode ignores it.
    /// The default is false in the interoperable and serde modes.
    public var allowsOpaqueWrappers: Bool

    let mode: MessagePackMode

    /// Creates an encoder without a mode, which writes a `Date` as a timestamp.
    public init() {
        self.init(.unnamed)
    }

    /// Creates an encoder in the given mode.
    public init(_ mode: MessagePackMode) {
        self.mode = mode
        writesDictionariesAsMaps = mode.isSerde
        allowsOpaqueWrappers = !mode.isInteroperable
    }

    /// Encodes `value` as MessagePack.
    ///
    /// Errors: `EncodingError`, or any error from the value's `encode(to:)`.
    public func encode(_ value: some Encodable) throws -> [UInt8] {
        guard let direct = DirectTypes.find(staticType(of: value)) else {
            return try encodeWithContainers(value, isNested: false)
        }
        return unsafe try withStackMemory(of: UInt8.self) { memory in
            var output = unsafe EncodingOutput(settings: self, bytes: Scratch(in: memory))
            try output.write { try $0.write(value, as: direct) }
            return unsafe Array(UnsafeBufferPointer(start: output.bytes.base, count: output.bytes.count))
        }
    }

    func encodeWithContainers(_ value: some Encodable, isNested: Bool) throws -> [UInt8] {
        try EncodingBuffer.collect(self) { buffer in
            let encoder = ValueEncoder(buffer, head: 0)
            try encoder.encodeOnly(value, mayBeDirect: isNested)
            guard isNested || encoder.shape != .nothing else {
                throw EncodingError.invalidValue(
                    value,
                    EncodingError.Context(codingPath: [], debugDescription: "the value encodes nothing"))
            }
        }
    }
}

/// Unlike `type(of:)`, this makes no call into the runtime.
private func staticType<Value>(of value: Value) -> Any.Type { Value.self }
