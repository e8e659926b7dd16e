// The one reader for text files that users save: seed lists, cookies, proxies, keys and secrets.

import Glibc

/// Why a text file cannot be used. Never quotes the file's content.
package struct TextFileError: Error, Sendable, Equatable, CustomStringConvertible {
    package let path: String
    package let reason: String
    package var isMissing = false

    package var description: String { "\(Redaction.path(path)): \(reason)" }
}

/// Text in UTF-8 or UTF-16, with or without a byte order mark, and with any line ending.
package struct TextFile: Sendable {
    package struct Line: Sendable {
        /// Starts at 1.
        package let number: Int
        package var text: String
        /// The line is not valid UTF-8 and was decoded as Windows-1252.
        var hasGuessedEncoding = false

        var isBlankOrComment: Bool { text.first { !$0.isWhitespace } ?? "#" == "#" }

        /// The trimmed text before any `#` that follows white space.
        var withoutComment: Substring {
            var rest = text[...]
            while let mark = rest.utf8.firstIndex(of: UInt8(ascii: "#")) {
                rest = text[text.utf8.index(after: mark)...]
                if text[..<mark].last?.isWhitespace == true {
                    return text[..<mark].trimmed
                }
            }
            return text[...].trimmed
        }
    }

    let path: String
    /// Every line, without its line ending.
    let lines: [Line]

    /// Reads a file or pipe.
    package init(path: String, bytesMax: Int = 16 << 20) throws(TextFileError) {
        guard !path.utf8.contains(0) else { throw Self.systemError(EINVAL, path) }
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw Self.systemError(errno, path) }
        defer { close(descriptor) }
        try self.init(descriptor: descriptor, name: path, bytesMax: bytesMax)
    }

    /// Reads a descriptor to its end and leaves it open.
    package init(descriptor: Int32, name: String, bytesMax: Int) throws(TextFileError) {
        let tooLarge = TextFileError(path: name, reason: "the file is larger than \(bytesMax >> 20) MiB")
        var status = stat()
        if unsafe fstat(descriptor, &status) == 0, status.st_size > bytesMax { throw tooLarge }
        var bytes: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 1 << 14)
        while true {
            let count = unsafe read(descriptor, &buffer, buffer.count)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw Self.systemError(errno, name) }
            if count == 0 { break }
            guard bytes.count + count <= bytesMax else { throw tooLarge }
            bytes += buffer[..<count]
        }
        try self.init(bytes, name: name)
    }

    init(_ bytes: [UInt8], name: String) throws(TextFileError) {
        let text = Self.transcodingUTF16(bytes)
        guard !text.contains(0) else {
            throw TextFileError(
                path: name, reason: "not UTF-8 or UTF-16 text; decompress the file or export it as plain text"
            )
        }
        path = name
        // DOS tools end a file with Ctrl-Z.
        lines = Self.lines(of: text.last == 0x1A ? text.dropLast() : text)
    }

    /// All lines, joined by line feeds.
    package var text: String { lines.map(\.text).joined(separator: "\n") }

    /// The lines that are neither blank nor comments.
    package var entries: [Line] { lines.filter { !$0.isBlankOrComment } }

    /// The content without leading comments and surrounding blank lines. A comment needs a space after its
    /// `#` here, and is never the last line, because a password may start with that character.
    func secret() throws(TextFileError) -> String {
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

    /// Rejects lines whose encoding was guessed, for values that must be exact.
    func requireUnicode(_ lines: some Sequence<Line>) throws(TextFileError) {
        guard let line = lines.first(where: \.hasGuessedEncoding) else { return }
        throw TextFileError(path: path, reason: "line \(line.number) is not UTF-8; save the file as UTF-8")
    }

    /// Splits at LF, CRLF and CR. Concatenated files can have a byte order mark on any line.
    static func lines(of bytes: [UInt8]) -> [Line] {
        var lines: [Line] = []
        var start = 0
        while start <= bytes.count {
            var end = start
            while end < bytes.count, bytes[end] != 0x0A, bytes[end] != 0x0D { end += 1 }
            var line = bytes[start..<end]
            while line.starts(with: [0xEF, 0xBB, 0xBF]) { line.removeFirst(3) }
            let text = String(validating: line, as: UTF8.self)
            lines.append(
                Line(
                    number: lines.count + 1,
                    text: text ?? String(decoding: decode(Array(line), from: .windows1252), as: UTF8.self),
                    hasGuessedEncoding: text == nil))
            start = end + (end + 1 < bytes.count && bytes[end] == 0x0D && bytes[end + 1] == 0x0A ? 2 : 1)
        }
        return lines
    }

    /// Converts UTF-16 to UTF-8 and returns anything else unchanged.
    private static func transcodingUTF16(_ bytes: [UInt8]) -> [UInt8] {
        // Without a byte order mark, ASCII in UTF-16 shows as a NUL in every other byte.
        let zeros = bytes.prefix(4).map { $0 == 0 }
        if bytes.starts(with: [0xFF, 0xFE, 0, 0]) { return bytes }
        if bytes.starts(with: [0xFF, 0xFE]) || zeros == [false, true, false, true] {
            return decode(bytes, from: .utf16LittleEndian)
        }
        if bytes.starts(with: [0xFE, 0xFF]) || zeros == [true, false, true, false] {
            return decode(bytes, from: .utf16BigEndian)
        }
        return bytes
    }

    private static func decode(_ bytes: [UInt8], from encoding: CharacterEncoding) -> [UInt8] {
        TextDecoder.decode(bytes.span, from: encoding)
    }

    private static func systemError(_ code: Int32, _ path: String) -> TextFileError {
        TextFileError(
            path: path, reason: "the file cannot be read: \(SmallFile.Failure(code: code).reason)",
            isMissing: code == ENOENT)
    }
}
