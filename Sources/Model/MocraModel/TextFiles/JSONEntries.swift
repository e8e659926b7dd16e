/// Cuts streamed JSON into the entries of a list: the elements of an array, or values that follow each other
/// as in JSON Lines. It only matches brackets and quotes, and leaves validation to `JSONDocument`.
struct JSONEntries {
    struct Entry {
        /// The line on which the entry starts. Nil for an array element, since all elements may share a line.
        let line: Int?
        let bytes: ArraySlice<UInt8>
        /// Why the entry could not be read. If it is set, `bytes` is empty.
        var problem: String?
    }

    /// The entry that is being scanned.
    private struct Open {
        var start: Int
        let line: Int?
        let isComment: Bool
        var depth: Int = 0
        var isInString: Bool = false
        var isEscaped: Bool = false
        /// Whether its start was dropped, because it is too long.
        var isOversized: Bool = false
    }

    static let bytesMax: Int = 16 << 20

    /// Whether each entry ends with its line, so that a broken one cannot swallow the next.
    private let isLines: Bool
    /// False if each line is a row such as `[1, "example.org"]`.
    private let opensArrays: Bool
    private var bytes: [UInt8]
    private var offset: Int = 0
    private var line: Int = 1
    private var followsReturn: Bool = false
    private var isInArray: Bool = false
    private var open: Open?
    private var isLast: Bool

    init(_ text: [UInt8], isLast: Bool) {
        bytes = text
        self.isLast = isLast
        let lines = text.drop(while: Self.isSpace).split(maxSplits: 2) { $0 == 0x0A || $0 == 0x0D }
        let (first, next) = (lines.first ?? [], lines.dropFirst().first?.first)
        let row = next == UInt8(ascii: "[") ? try? JSONDocument(String(decoding: first, as: UTF8.self)) : nil
        opensArrays =
            row?.root.elements.allSatisfy { $0.kind == .object || SeedList.looksLikeURL($0.text) } ?? true
        isLines =
            !opensArrays || first.last { !Self.isSpace($0) } == UInt8(ascii: "}") || next == UInt8(ascii: "{")
    }

    /// Whether a list that starts with this text is JSON.
    static func isJSON(_ text: [UInt8], name: String) -> Bool {
        var rest = text.drop(while: isSpace)
        let (first, second) = (rest.popFirst(), rest.first { !isSpace($0) })
        switch first {
        case UInt8(ascii: "{"): return second.map("\"}".utf8.contains) ?? false
        case UInt8(ascii: "["):
            let inner = rest.prefix(64).prefix { $0 != UInt8(ascii: "]") && $0 != UInt8(ascii: ",") }
            let isAddress = inner.contains(UInt8(ascii: ":")) && inner.first.map(ASCII.isDigit) == true
            return !isAddress && second.map("\"{[]0123456789".utf8.contains) ?? false
                || inner.drop(while: isSpace).starts(with: "null".utf8)
        // A CSV file can also start with a quote, so the file name decides.
        case UInt8(ascii: "\""):
            return [".json", ".jsonl", ".ndjson"].contains(where: name.lowercased().hasSuffix)
        default: return false
        }
    }

    /// Positive while `next` has work.
    var remainingCount: Int { bytes.count - offset + (isLast && (open != nil || isInArray) ? 1 : 0) }

    mutating func append(_ text: [UInt8], isLast: Bool) {
        if let start = open?.start, offset - start > Self.bytesMax {
            open?.isOversized = true
            open?.start = offset
        }
        let used = open?.start ?? offset
        bytes.removeFirst(used)
        bytes += text
        offset -= used
        open?.start = 0
        self.isLast = isLast
    }

    /// Nil once the text so far is used up.
    mutating func next() -> Entry? {
        while offset < bytes.count {
            guard var entry = open.take() else {
                begin()
                continue
            }
            guard scan(&entry) else {
                open = entry
                break
            }
            if !entry.isComment { return finished(entry) }
        }
        guard isLast else { return nil }
        let entry = open.take()
        if exchange(&isInArray, with: false) {
            return Entry(line: nil, bytes: [], problem: "the JSON array has no end: the file may be cut off")
        }
        return entry.flatMap { $0.isComment ? nil : finished($0) }
    }

    private func finished(_ entry: Open) -> Entry {
        guard entry.isOversized || offset - entry.start > Self.bytesMax else {
            return Entry(line: entry.line, bytes: bytes[entry.start..<offset])
        }
        let problem = "the JSON value is longer than \(Self.bytesMax >> 20) MiB: make its list the whole file"
        return Entry(line: entry.line, bytes: [], problem: problem)
    }

    /// Consumes one byte between entries, which may be the first of one.
    private mutating func begin() {
        let byte = bytes[offset]
        if byte == UInt8(ascii: "["), opensArrays, !isInArray {
            isInArray = true
        } else if byte == UInt8(ascii: "]"), isInArray {
            isInArray = false
        } else if byte != UInt8(ascii: ","), !Self.isSpace(byte) {
            var entry = Open(
                start: offset, line: isInArray ? nil : line, isComment: byte == UInt8(ascii: "#"))
            entry.depth = byte == UInt8(ascii: "{") || byte == UInt8(ascii: "[") ? 1 : 0
            entry.isInString = byte == UInt8(ascii: "\"")
            open = entry
        }
        consume(byte)
    }

    /// Returns whether the entry has ended.
    private mutating func scan(_ entry: inout Open) -> Bool {
        while offset < bytes.count {
            let byte = bytes[offset]
            if byte == 0x0A || byte == 0x0D {
                if entry.isInString || entry.depth == 0 || isLines && !isInArray { return true }
            } else if entry.isInString {
                entry.isInString = entry.isEscaped || byte != UInt8(ascii: "\"")
                entry.isEscaped = !entry.isEscaped && byte == UInt8(ascii: "\\")
                if !entry.isInString, entry.depth == 0 {
                    consume(byte)
                    return true
                }
            } else if entry.depth == 0 {
                // A number, a word or a comment.
                if isInArray, !entry.isComment, byte == UInt8(ascii: ",") || byte == UInt8(ascii: "]") {
                    return true
                }
            } else if byte == UInt8(ascii: "\"") {
                entry.isInString = true
            } else if byte == UInt8(ascii: "{") || byte == UInt8(ascii: "[") {
                entry.depth += 1
            } else if byte == UInt8(ascii: "}") || byte == UInt8(ascii: "]") {
                entry.depth -= 1
                if entry.depth == 0 {
                    consume(byte)
                    return true
                }
            }
            consume(byte)
        }
        return false
    }

    private mutating func consume(_ byte: UInt8) {
        if byte == 0x0D || byte == 0x0A && !followsReturn { line += 1 }
        followsReturn = byte == 0x0D
        offset += 1
    }

    /// White space, the record separator of RFC 7464, and the bytes of a byte order mark.
    private static func isSpace(_ byte: UInt8) -> Bool {
        byte <= 0x20 || byte == 0xEF || byte == 0xBB || byte == 0xBF
    }
}
