// ASCII comparison and trimming on spans, for the HTML and MIME grammars.

/// Predicates and folding of single ASCII bytes.
@usableFromInline package enum ASCII {
    /// Tab, line feed, form feed, carriage return, space (Infra Standard, "ASCII whitespace").
    @inlinable @inline(__always)
    package static func isWhitespace(_ byte: UInt8) -> Bool {
        byte == 0x20 || byte == 0x0A || byte == 0x09 || byte == 0x0D || byte == 0x0C
    }

    @inlinable @inline(__always)
    package static func isLetter(_ byte: UInt8) -> Bool { (byte | 0x20) &- 0x61 < 26 }

    @inlinable @inline(__always)
    package static func isDigit(_ byte: UInt8) -> Bool { byte &- 0x30 < 10 }

    @inlinable @inline(__always)
    package static func lowercased(_ byte: UInt8) -> UInt8 { byte &- 0x41 < 26 ? byte | 0x20 : byte }
}

extension Span<UInt8> {
    /// True when the bytes from `start` begin with `pattern`, which is lower-case ASCII, letter case ignored.
    @inlinable @inline(__always)
    package func hasPrefix(ignoringCase pattern: StaticString, at start: Int = 0) -> Bool {
        let length = pattern.utf8CodeUnitCount
        guard start >= 0, count - start >= length else { return false }
        for index in 0..<length {
            let expected = unsafe pattern.utf8Start[index]
            guard ASCII.lowercased(self[start + index]) == expected else { return false }
        }
        return true
    }

    /// True when the bytes are `pattern`, which is lower-case ASCII, letter case ignored.
    @inlinable package func equals(ignoringCase pattern: StaticString) -> Bool {
        count == pattern.utf8CodeUnitCount && hasPrefix(ignoringCase: pattern)
    }

    /// Whether the bytes contain the lowercase ASCII `pattern`, ignoring case. Complexity: O(length ×
    /// pattern).
    @inlinable package func contains(ignoringCase pattern: StaticString) -> Bool {
        // This bit is all that the cases of a letter differ in.
        let first: UInt8 = unsafe pattern.utf8Start.pointee | 0x20
        var start: Int = 0
        while case let index = position(of: first, or: first & ~0x20, from: start), index < count {
            if hasPrefix(ignoringCase: pattern, at: index) { return true }
            start = index + 1
        }
        return false
    }

    /// True when one of the words between ASCII white space is `token`, which is lower-case ASCII, letter
    /// case ignored.
    @inlinable package func containsToken(_ token: StaticString) -> Bool {
        var start = 0
        while start < count {
            if ASCII.isWhitespace(self[start]) {
                start += 1
                continue
            }
            var end = start + 1
            while end < count, !ASCII.isWhitespace(self[end]) { end += 1 }
            if end - start == token.utf8CodeUnitCount, hasPrefix(ignoringCase: token, at: start) {
                return true
            }
            start = end
        }
        return false
    }

    /// The first position from `start` whose byte is not ASCII white space; `count` when there is none.
    @inlinable package func skippingWhitespace(from start: Int) -> Int {
        var position = start
        while position < count, ASCII.isWhitespace(self[position]) { position += 1 }
        return position
    }
}
