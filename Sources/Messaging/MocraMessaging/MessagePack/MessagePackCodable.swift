/// A `Codable` type that reads and writes MessagePack directly, without Codable's containers.
///
/// `MessagePackEncoder` and `MessagePackDecoder` use this conformance wherever the type appears in a message.
/// The `@MessagePack` macro writes it for you. By hand, read and write exactly one value, and pass nested
/// ones to `MessagePackReader.decode` and `MessagePackWriter.encode`.
public protocol MessagePackCodable: Codable {
    /// Reads one value.
    init(messagePack reader: inout MessagePackReader) throws

    /// Writes one value.
    func write(messagePack writer: inout MessagePackWriter) throws

    /// Reads an array of this type. The default is a loop that the compiler specializes for it.
    static func readArray(messagePack reader: inout MessagePackReader) throws -> [Self]

    /// Writes an array of this type. The default is a loop that the compiler specializes for it.
    static func writeArray(_ values: [Self], messagePack writer: inout MessagePackWriter) throws
}

extension MessagePackCodable {
    /// Reads an array, element by element.
    @inlinable
    public static func readArray(messagePack reader: inout MessagePackReader) throws -> [Self] {
        try reader.readElements()
    }

    /// Writes an array, element by element.
    @inlinable
    public static func writeArray(_ values: [Self], messagePack writer: inout MessagePackWriter) throws {
        try writer.writeElements(values)
    }
}

extension MessagePackCodable where Self: RawRepresentable, RawValue: MessagePackCodable {
    /// Reads the raw value, and throws if the type has no such value.
    @inlinable
    public init(messagePack reader: inout MessagePackReader) throws {
        let offset = reader.offset
        let raw = try RawValue(messagePack: &reader)
        guard let value = Self(rawValue: raw) else {
            throw corrupted("\(raw) is no \(Self.self)", at: offset)
        }
        self = value
    }

    /// Writes the raw value.
    @inlinable
    public func write(messagePack writer: inout MessagePackWriter) throws {
        try rawValue.write(messagePack: &writer)
    }
}
