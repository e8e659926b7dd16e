/// Parquet's hybrid of run-length encoding and bit packing, for levels and dictionary indexes.
enum Runs {
    /// Values are packed in groups of this many.
    private static let groupCount: Int = 8
    /// Shorter runs are packed: they would break the byte patterns that zstd finds.
    private static let runMin: Int = 32

    /// - Parameter width: The number of bits in a value, from 1 to 16.
    static func write(_ values: Span<UInt16>, width: Int, to output: inout ByteBuffer) {
        var written = 0
        var start = 0
        while start < values.count {
            var end = start + 1
            while end < values.count, values[end] == values[start] { end += 1 }
            guard end - start >= runMin else {
                start += groupCount
                continue
            }
            writeGroups(values.extracting(written..<start), width: width, to: &output)
            output.append(varint: (end - start) << 1)
            if width > 8 { output.append(number: values[start]) } else { output.append(UInt8(values[start])) }
            written = end
            start = end
        }
        writeGroups(values.extracting(written..<values.count), width: width, to: &output)
    }

    private static func writeGroups(_ values: Span<UInt16>, width: Int, to output: inout ByteBuffer) {
        guard !values.isEmpty else { return }
        let groups = (values.count + groupCount - 1) / groupCount
        output.append(varint: groups << 1 | 1)
        output.append(atMost: groups * width) { space in
            var bits = 0
            var filled = 0
            var next = 0
            for index in space.indices {
                while filled < 8, next < values.count {
                    bits |= Int(values[next]) &<< filled
                    filled += width
                    next += 1
                }
                space[index] = UInt8(truncatingIfNeeded: bits)
                bits >>= 8
                filled -= 8
            }
            return space.count
        }
    }

    static func read(from input: inout ByteReader, count: Int, width: Int) throws(ParquetError) -> [UInt16] {
        guard 1...16 ~= width else { throw .damaged }
        let mask = 1 << width - 1
        var values: [UInt16] = []
        while values.count < count {
            let header = try input.varint()
            let length = min(header >> 1, Int(UInt32.max))
            guard header & 1 == 1 else {
                let value = UInt16(try input.number(width: (width + 7) / 8) & mask)
                values += repeatElement(value, count: min(length, count - values.count))
                continue
            }
            let packed = try input.take(length * width)
            var bits = 0
            var filled = 0
            for index in packed.indices {
                bits |= Int(packed[index]) << filled
                filled += 8
                while filled >= width {
                    if values.count < count { values.append(UInt16(bits & mask)) }
                    bits >>= width
                    filled -= width
                }
            }
        }
        return values
    }
}
