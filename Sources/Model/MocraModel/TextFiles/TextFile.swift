// The one reader for text files that users save: seed lists, cookies, proxies, keys and secrets.
import MocraFastPath

/// Why a text file cannot be used. Never quotes the file's content.
package struct TextFileError: Error, Sendable, Equatable, CustomStringConvertible {
    package let path: String
    package let reason: String
    package var isMissing = false

    package init(path: String, reason: String, isMissing: Bool = false) {
        self.path = path
        self.reason = reason
        self.isMissing = isMissing
    }

    package var description: String { "\(Redaction.path(path)): \(reason)" }
}

/// Text in UTF-8, or in UTF-16 with a byte order mark, with any line ending.
package struct TextFile: Sendable {
    package struct Line: Sendable {
        /// Starts at 1.
        package let number: Int
        package var text: String
        /// False if `text` has U+FFFD in place of invalid bytes.
        package var isUnicode: Bool = true

        var isBlankOrComment: Bool {
            // Looking up a character's Unicode properties is slow.
            if let first = text.utf8.first, (0x21...0x7E).contains(first), first != UInt8(ascii: "#") {
                return false
            }
            return text.first { !$0.isWhitespace } ?? "#" == "#"
        }

        /// Whether a part of the text has none of the line's invalid bytes.
        package func isExact(_ part: String) -> Bool {
            isUnicode || !part.unicodeScalars.contains("\u{FFFD}")
        }

        /// The trimmed text before any `#` that follows white space.
        package var withoutComment: Substring {
            let bytes = text.utf8.span
            var mark: Int = bytes.position(of: UInt8(ascii: "#"))
            while mark < bytes.count {
                let before: Substring = text[..<text.utf8.index(text.startIndex, offsetBy: mark)]
                if before.last?.isWhitespace == true { return before.trimmed }
                mark = bytes.position(of: UInt8(ascii: "#"), from: mark + 1)
            }
            return text[...].trimmed
        }
    }

    /// What is wrong with a line that is not `isUnicode`.
    package static let encodingProblem: String = "the text is not UTF-8; save the file as UTF-8"

    let path: String
    /// As `LineDecoder` returns them.
    let bytes: [UInt8]

    /// Reads a file or pipe. Only its comments may have invalid bytes.
    package init(path: String, bytesMax: Int = 16 << 20) throws(TextFileError) {
        self.path = path
        bytes = try TextReader(path: path, bytesMax: bytesMax).read(countMin: .max)
        if !isUTF8(bytes.span) { try requireUnicode(entries) }
    }

    /// For text from a server, whose invalid bytes become U+FFFD.
    package init(_ bytes: [UInt8], name: String) throws(TextFileError) {
        var decoder = LineDecoder(name: name)
        path = name
        self.bytes = try decoder.decode(bytes, isLast: true)
    }

    /// Every line, without its line ending. Complexity: O(n).
    var lines: [Line] { Self.lines(of: bytes) }

    /// All lines, joined by line feeds.
    package var text: String { lines.map(\.text).joined(separator: "\n") }

    /// The lines that are neither blank nor comments.
    package var entries: [Line] { lines.filter { !$0.isBlankOrComment } }

    /// The content without leading comments and surrounding blank lines. A comment needs a space after its
    /// `#` here, and is never the last line, because a password may start with that character.
    package func secret() throws(TextFileError) -> String {
        var rest = lines[...]
        while rest.last?.text.allSatisfy(\.isWhitespace) == true { rest.removeLast() }
        while rest.count > 1, let first = rest.first?.text[...].trimmed,
            first.isEmpty || first == "#" || first.hasPrefix("# ")
        {
            rest.removeFirst()
        }
        try requireUnicode(rest)
        return rest.map(\.text).joined(separator: "\n")
    }

    private func requireUnicode(_ lines: some Sequence<Line>) throws(TextFileError) {
        guard let line = lines.first(where: { !$0.isUnicode }) else { return }
        throw TextFileError(path: path, reason: "line \(line.number): \(Self.encodingProblem)")
    }

    /// Splits at LF, CRLF and CR. An empty line follows a final line ending.
    package static func lines(of bytes: [UInt8]) -> [Line] {
        var cursor = LineCursor(bytes)
        var lines: [Line] = []
        while let line = cursor.popFirst() { lines.append(line) }
        if [nil, 0x0A, 0x0D].contains(bytes.last) { lines.append(Line(number: cursor.number, text: "")) }
        return lines
    }
}
