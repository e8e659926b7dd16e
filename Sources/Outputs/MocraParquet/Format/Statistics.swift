internal import MocraJSON

/// The null count and the bounds of a column chunk, which let a query skip its row group.
enum Statistics {
    private static let boundBytesMax: Int = 128

    /// - Parameter values: Has each of the column's values at least once.
    static func of(_ values: Bytes, type: ValueType, nulls: Int) -> ThriftStruct {
        guard !values.isEmpty, type != .json else { return [3: .i64(nulls)] }
        let (least, most) = bounds(values, type)
        let isExact = most.count <= boundBytesMax
        guard let maximum = isExact ? most : successor(of: shortened(most)) else { return [3: .i64(nulls)] }
        return [
            3: .i64(nulls), 5: .binary(maximum), 6: .binary(shortened(least)), 7: .bool(isExact),
            8: .bool(least.count <= boundBytesMax),
        ]
    }

    /// The bounds in the statistics of a column of integers. None if it has only nulls.
    static func integerBounds(in statistics: ThriftStruct) -> [Int64] {
        [statistics[bytes: 5], statistics[bytes: 6]].filter { $0.count == 8 }.map { $0.span.load(Int64.self) }
    }

    private static func bounds(_ values: Bytes, _ type: ValueType) -> (least: [UInt8], most: [UInt8]) {
        switch type {
        case .int, .time:
            let (least, most) = bounds(values) { Int64(bitPattern: $0) }
            return (bytes(UInt64(bitPattern: least)), bytes(UInt64(bitPattern: most)))
        case .float:
            // The format wants a zero to be negative as the minimum, and positive as the maximum.
            let (least, most) = bounds(values) { Double(bitPattern: $0) }
            return (bytes((least == 0 ? -0.0 : least).bitPattern), bytes((most == 0 ? 0 : most).bitPattern))
        case .bool:
            return (
                [values.offset(of: 0, from: 0) == nil ? 1 : 0], [values.offset(of: 1, from: 0) == nil ? 0 : 1]
            )
        case .string, .json:
            var least = type.content(in: values, at: 0)
            var most = least
            var start = least.upperBound
            while start < values.count {
                let content = type.content(in: values, at: start)
                if values.extracting(content).compared(with: values.extracting(least)) < 0 { least = content }
                if values.extracting(content).compared(with: values.extracting(most)) > 0 { most = content }
                start = content.upperBound
            }
            // One byte beyond the limit shows that a bound is cut, and whether a character is.
            let cut = [least, most].map { values.extracting($0.prefix(boundBytesMax + 1)).array }
            return (cut[0], cut[1])
        }
    }

    private static func bounds<Number: Comparable>(_ values: Bytes, as number: (UInt64) -> Number)
        -> (Number, Number)
    {
        var least = number(values.load(UInt64.self))
        var most = least
        for index in 1..<values.count / 8 {
            let value = number(values.load(UInt64.self, at: 8 * index))
            if value < least { least = value }
            if value > most { most = value }
        }
        return (least, most)
    }

    private static func bytes(_ number: UInt64) -> [UInt8] {
        (0..<8).map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
    }

    /// A prefix that ends with a whole character.
    private static func shortened(_ text: [UInt8]) -> [UInt8] {
        guard text.count > boundBytesMax else { return text }
        return Array(text[..<(text[...boundBytesMax].lastIndex { !UTF8.isContinuation($0) } ?? 0)])
    }

    /// Valid UTF-8 that sorts after all text with this prefix. It increments the last byte of a character,
    /// which is also valid in the longer characters, whose last byte is unrestricted.
    private static func successor(of prefix: [UInt8]) -> [UInt8]? {
        let last = prefix.indices.last { index in
            let endsCharacter = index == prefix.count - 1 || !UTF8.isContinuation(prefix[index + 1])
            return endsCharacter && prefix[index] != 0x7F && prefix[index] < 0xBF
        }
        return last.map { prefix[..<$0] + [prefix[$0] + 1] }
    }
}
