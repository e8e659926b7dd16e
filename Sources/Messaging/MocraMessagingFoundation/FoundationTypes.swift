#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The encodings of Foundation's types in the interoperable mode.
final class FoundationTypes: MessagePackForeignTypes {
    private let uuids: MessagePackMode.UUIDForm
    private let isSerde: Bool

    init(uuids: MessagePackMode.UUIDForm, isSerde: Bool = false) {
        self.uuids = uuids
        self.isSerde = isSerde
    }

    func handles(_ type: Any.Type) -> Bool {
        type == Date.self || type == Data.self || type == URL.self || type == UUID.self
            || type == Decimal.self
    }

    func dateSeconds(of value: Any) -> Double? {
        type(of: value) == Date.self ? (value as? Date)?.timeIntervalSinceReferenceDate : nil
    }

    func dateSeconds(_ reader: inout MessagePackReader) -> Double? {
        try? Date(reading: &reader, allowsNumbers: false).timeIntervalSinceReferenceDate
    }

    func scalar<Value>(for value: Value) throws(MessagePackValueError) -> MessagePackScalar? {
        if let date = exactCast(value, to: Date.self) {
            return isSerde ? .string(try date.rfc3339()) : .timestamp(try date.timestamp())
        }
        if let data = exactCast(value, to: Data.self) {
            return isSerde ? nil : .binary(DataBytes(data: data))
        }
        if let url = exactCast(value, to: URL.self) { return .string(url.absoluteString) }
        if let number = exactCast(value, to: Decimal.self) { return .string(number.description) }
        guard let uuid = exactCast(value, to: UUID.self) else { return nil }
        return uuids == .string ? .string(uuid.lowercaseText) : .binary(uuid.bytes)
    }

    @_lifetime(reader: copy reader)
    func read<Value>(_ type: Value.Type, from reader: inout MessagePackReader, _ settings: MessagePackDecoder)
        throws -> Value?
    {
        if type == Date.self {
            return exactCast(
                try Date(reading: &reader, allowsNumbers: settings.readsDatesFromNumbers), to: type)
        }
        if type == UUID.self {
            let uuid = try UUID(reading: &reader, allowsRawStrings: settings.readsBytesFromStrings)
            return exactCast(uuid, to: type)
        }
        if type == Decimal.self { return exactCast(try Decimal(reading: &reader), to: type) }
        if type == URL.self {
            guard let url = URL(string: try reader.readString()) else {
                throw MessagePackValueError("the string is not a URL")
            }
            return exactCast(url, to: type)
        }
        // `Data` itself decodes an array of numbers, which is how serde writes a `Vec<u8>`.
        guard type == Data.self, try reader.peek() != .array else { return nil }
        let bytes = try settings.readsBytesFromStrings ? reader.readBytes() : reader.readBinary()
        return exactCast(unsafe bytes.withUnsafeBufferPointer { unsafe Data(buffer: $0) }, to: type)
    }
}

private struct DataBytes: MessagePackBytes {
    let data: Data

    var count: Int { data.count }

    @_lifetime(writer: copy writer)
    func append(to writer: inout MessagePackWriter) {
        unsafe data.withUnsafeBytes { unsafe writer.append($0.assumingMemoryBound(to: UInt8.self).span) }
    }
}
