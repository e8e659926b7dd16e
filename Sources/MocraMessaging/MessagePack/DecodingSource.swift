/// The input of one `MessagePackDecoder.decode` call, with an index of its values.
final class DecodingSource {
    struct Value {
        /// The offset of the value's first byte.
        let offset: Int
        /// The index of the value that follows this one and its contents.
        var next: Int
    }

    let bytes: [UInt8]
    let settings: MessagePackDecoder
    /// Every value in input order, so a container's contents follow it.
    let values: [Value]
    /// An error from `allKeys`, which cannot throw. It is thrown when the type's initializer returns.
    var failure: DecodingError?

    /// Checks that `bytes` is exactly one complete value.
    init(_ bytes: [UInt8], _ settings: MessagePackDecoder) throws(MessagePackError) {
        var reader = MessagePackReader(bytes.span, limits: settings.limits)
        var values: [Value] = []
        values.reserveCapacity(min(bytes.count, 60))
        // Each open container, with the number of values that are left when it ends.
        var open: [(index: Int, left: Int)] = []
        open.reserveCapacity(8)
        var left = 1
        while left > 0 {
            values.append(Value(offset: reader.offset, next: values.count + 1))
            let count = try reader.skipOne()
            if count > 0 { open.append((values.count - 1, left - 1)) }
            left += count - 1
            // Each value to come takes a byte at least.
            if left > bytes.count - reader.offset { throw MessagePackError(.truncated, at: reader.offset) }
            while let last = open.last, last.left == left {
                values[last.index].next = values.count
                open.removeLast()
            }
        }
        try reader.finish()
        self.bytes = bytes
        self.settings = settings
        self.values = values
    }

    func marker(_ index: Int) -> UInt8 { bytes[values[index].offset] }
    func kind(_ index: Int) -> MessagePackKind { MessagePackKind(marker: marker(index)) }
    func isNil(_ index: Int) -> Bool { marker(index) == MessagePackMarker.nil }

    /// Runs `body` on a reader positioned at the value with this index.
    @inline(__always)
    func read<Result, Failure>(
        _ index: Int, _ body: (inout MessagePackReader) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        let bytes = bytes
        var reader = MessagePackReader(bytes.span, limits: settings.limits)
        reader.position = values[index].offset
        return try body(&reader)
    }
}

extension DecodingError {
    init(_ error: MessagePackError, decoding type: Any.Type, at path: [any CodingKey]) {
        let context = Context(codingPath: path, debugDescription: error.description, underlyingError: error)
        switch error.kind {
        case .mismatch(_, .nil): self = .valueNotFound(type, context)
        case .mismatch: self = .typeMismatch(type, context)
        default: self = .dataCorrupted(context)
        }
    }
}
