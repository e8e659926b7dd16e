extension Substring {
    /// Without white space at its ends.
    package var trimmed: Substring {
        // Looking up a character's Unicode properties takes a thousand instructions.
        if utf8.span.hasVisibleEnds { return self }
        var text = self
        while let first = text.first, first.isWhitespace { text.removeFirst() }
        while let last = text.last, last.isWhitespace { text.removeLast() }
        return text
    }
}

extension String {
    /// Removes white space at its ends.
    package mutating func trim() {
        if !utf8.span.hasVisibleEnds { self = String(self[...].trimmed) }
    }
}

extension Span<UInt8> {
    /// Whether neither end can be white space, because it is empty or has printable ASCII there.
    fileprivate var hasVisibleEnds: Bool {
        let visible: ClosedRange<UInt8> = 0x21...0x7E
        return isEmpty || visible.contains(self[0]) && visible.contains(self[count - 1])
    }
}
