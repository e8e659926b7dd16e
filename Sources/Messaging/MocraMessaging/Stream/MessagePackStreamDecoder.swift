/// Decodes consecutive MessagePack values from bytes that arrive in pieces.
///
/// After each `append`, call `next` until it returns nil. At the end of the stream, call `finish`.
///
/// Errors: a `MessagePackError` means that the stream cannot continue, and gives an offset in the stream. Any
/// other error concerns one message, which is consumed, so the caller may go on to the next.
///
/// Complexity: O(bytes), however they are split. It holds one incomplete message and the latest piece.
public struct MessagePackStreamDecoder: Sendable {
    private let decoder: MessagePackDecoder
    private let messageBytesMax: Int
    private var buffer: [UInt8] = []
    /// The number of bytes in the stream before `buffer`.
    private var discarded = 0
    /// Where the current message starts in `buffer`.
    private var start = 0
    /// Where its next header is, which may be past the end of `buffer`.
    private var scanned = 0
    /// The number of its values that have not been scanned.
    private var left = 1

    /// Creates a decoder that throws `tooLong` as soon as a message is known to exceed `messageBytesMax`.
    public init(_ decoder: MessagePackDecoder = MessagePackDecoder(), messageBytesMax: Int = 16 << 20) {
        self.decoder = decoder
        // No memory holds more, and the clamp keeps sums of counts from overflowing.
        self.messageBytesMax = min(messageBytesMax, .max / 4)
    }

    /// Adds the stream's next bytes. For SwiftNIO's `ByteBuffer`, pass its `readableBytesView`.
    public mutating func append(_ bytes: some Sequence<UInt8>) {
        if start > 0, start >= buffer.count / 2 {
            buffer = Array(buffer[start...])
            discardConsumed()
        }
        // A header has announced a long value. Make room for it in one step, but only after part of it has
        // arrived, so that a false length reserves little. The margin is for what follows the value.
        if scanned > buffer.capacity, buffer.count >= scanned / 32 {
            buffer.reserveCapacity(max(scanned + scanned / 8, 2 * buffer.capacity))
        }
        let copied: Void? = bytes.withContiguousStorageIfAvailable { unsafe buffer.append(contentsOf: $0) }
        if copied == nil { buffer.append(contentsOf: bytes) }
    }

    /// Decodes the next message, or returns nil if it is not complete yet.
    public mutating func next<Value: Decodable>(_ type: Value.Type) throws -> Value? {
        guard let message = try nextFrame() else { return nil }
        return try decoder.decode(type, from: message)
    }

    /// Returns the next message as it was encoded, or nil if it is not complete yet.
    ///
    /// Its structure and size are checked, but not its depth or its UTF-8.
    public mutating func nextFrame() throws(MessagePackError) -> [UInt8]? {
        try scan()
        guard left == 0, scanned <= buffer.count else { return nil }
        var message: [UInt8]
        if start == 0, scanned >= buffer.count / 2 {
            // Copies the smaller part, which is what follows the message.
            message = Array(buffer[scanned...])
            swap(&message, &buffer)
            message.removeLast(buffer.count)
            start = scanned
            discardConsumed()
        } else {
            message = Array(buffer[start..<scanned])
            start = scanned
        }
        left = 1
        return message
    }

    /// Throws `truncated` if any bytes have not been decoded.
    public func finish() throws(MessagePackError) {
        guard start == buffer.count else { throw MessagePackError(.truncated, at: discarded + start) }
    }

    private mutating func discardConsumed() {
        discarded += start
        scanned -= start
        start = 0
    }

    private mutating func scan() throws(MessagePackError) {
        guard scanned < buffer.count else { return }
        let bytes = buffer
        var reader = MessagePackReader(bytes.span, limits: decoder.limits)
        reader.position = scanned
        var values = left
        let limit = start + messageBytesMax
        do throws(MessagePackError) {
            while values > 0 {
                let extent = try reader.extent()
                reader.position &+= extent.bytes
                values &+= extent.values &- 1
                // Each value to come takes a byte at least.
                if reader.position &+ values > limit { throw MessagePackError(.tooLong, at: start) }
            }
        } catch {
            guard error.kind == .truncated else {
                throw MessagePackError(error.kind, at: discarded + error.offset)
            }
        }
        scanned = reader.position
        left = values
    }
}
