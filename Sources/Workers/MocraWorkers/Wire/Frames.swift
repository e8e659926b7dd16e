// The fuzzer compiles this folder and the MessagePack codec as one module.
#if canImport(MocraFastPath)
import MocraFastPath
#endif

/// A worker has sent something that the protocol does not allow.
struct ProtocolError: Error, Equatable, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
}

/// A frame is one MessagePack map, after its length as four big-endian bytes.
enum Frame {
    static let headerBytes: Int = 4
    /// The size limit of frames from a worker. The response size limit bounds frames to a worker.
    static let bytesMax: Int = 32 << 20

    /// - Parameter sizeHint: The expected size in bytes. If it is too small, the value is encoded twice.
    static func encoded(_ value: MessagePackValue, sizeHint: Int = 0) -> [UInt8] {
        let capacity = sizeHint + 2_048
        var needed = 0
        var bytes = unsafe [UInt8](unsafeUninitializedCapacity: capacity) { buffer, count in
            var writer = MessagePackWriter(unsafe buffer.mutableSpan)
            for _ in 0..<headerBytes { writer.writeNil() }
            writer.write(value)
            needed = writer.count
            count = needed <= capacity ? needed : 0
        }
        guard needed <= capacity else { return encoded(value, sizeHint: needed) }
        for index in 0..<headerBytes {
            bytes[index] = UInt8(truncatingIfNeeded: (needed - headerBytes) >> (24 - 8 * index))
        }
        return bytes
    }
}

/// Splits a worker's byte stream into frames.
struct FrameReader {
    private static let limits = MessagePackLimits(depthMax: 8, countMax: 100_000)

    private var bytes: [UInt8] = []
    private var start: Int = 0

    mutating func append(_ more: ArraySlice<UInt8>) {
        if start > 0 { bytes.removeFirst(start) }
        start = 0
        bytes += more
    }

    /// Nil until a whole frame has arrived. A frame that is too long is refused by its header.
    mutating func next() throws(ProtocolError) -> MessagePackValue? {
        let body = start + Frame.headerBytes
        guard bytes.count >= body else { return nil }
        let length = bytes[start..<body].reduce(0) { $0 << 8 | Int($1) }
        guard length <= Frame.bytesMax else {
            throw ProtocolError("a frame has \(length) bytes, accepted: at most \(Frame.bytesMax)")
        }
        guard bytes.count >= body + length else { return nil }
        start = body + length
        do throws(MessagePackError) {
            return try Self.value(bytes.span.extracting(body..<body + length))
        } catch {
            throw ProtocolError("a frame is not MessagePack: \(error)")
        }
    }

    private static func value(_ frame: Span<UInt8>) throws(MessagePackError) -> MessagePackValue {
        var reader = MessagePackReader(frame, limits: limits)
        let value = try reader.readValue()
        try reader.finish()
        return value
    }
}

extension MessagePackValue {
    /// A map of the fields that have a value.
    static func fields(_ fields: KeyValuePairs<String, MessagePackValue?>) -> MessagePackValue {
        .map(fields.compactMap { name, value in value.map { Pair(.string(name), $0) } })
    }
}
