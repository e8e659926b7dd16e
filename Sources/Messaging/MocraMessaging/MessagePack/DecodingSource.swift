/// One value of the input, with an index of its contents for Codable's containers.
final class DecodingSource {
    struct Value: BitwiseCopyable {
        /// The offset of the value's first byte.
        let offset: Int
        /// The index of the value that follows this one and its contents.
        var next: Int
    }

    let input: DecodingInput
    /// Every value in input order, so a container's contents follow it.
    let values: Scratch<Value>
    /// An error from `allKeys`, which cannot throw. It is thrown when the type's initializer returns.
    var failure: (any Error)?
    /// By index, whether a value is Rust's duration, where a first attempt has assumed the opposite.
    private(set) var durations: [Int: Bool]?

    /// Checks that `range` of the input is exactly one complete value.
    init(_ input: DecodingInput, _ range: Range<Int>) throws(MessagePackError) {
        let bytes = input.bytes
        var reader = MessagePackReader(
            bytes.span.extracting(first: range.upperBound), limits: input.settings.limits)
        reader.position = range.lowerBound
        var values = Scratch<Value>()
        // The innermost open container, with the number of values that are left when it ends.
        var open = (index: 0, left: -1)
        var outer: [(index: Int, left: Int)] = []
        var left = 1
        while left > 0 {
            values.append(Value(offset: reader.offset, next: values.count &+ 1))
            let count = try reader.skipOne()
            left &-= 1
            if count > 0 {
                if open.left >= 0 { outer.append(open) }
                open = (values.count - 1, left)
                left += count
            }
            // Each value to come takes a byte at least.
            if left > range.upperBound &- reader.offset {
                throw MessagePackError(.truncated, at: reader.offset)
            }
            while open.left == left {
                values[open.index].next = values.count
                open = outer.popLast() ?? (0, -1)
            }
        }
        try reader.finish()
        self.input = input
        self.values = values
    }

    var bytes: [UInt8] { @inline(__always) _read { yield input.bytes } }
    var settings: MessagePackDecoder { @inline(__always) _read { yield input.settings } }

    func marker(_ index: Int) -> UInt8 { bytes[values[index].offset] }
    @inline(__always)
    func kind(_ index: Int) -> MessagePackKind { MessagePackKind(marker: marker(index)) }
    func isNil(_ index: Int) -> Bool { marker(index) == MessagePackMarker.nil }

    /// Returns false if the value was settled before, so that no wrapper is decoded again without end.
    func settle(_ index: Int, isDuration: Bool) -> Bool {
        var known = durations.take() ?? [:]
        defer { durations = known }
        return known.updateValue(isDuration, forKey: index) == nil
    }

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
