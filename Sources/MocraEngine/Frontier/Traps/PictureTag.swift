import MocraFastPath

/// Hashes of the picture that an `img` tag shows. Each is 0 if the tag has none.
struct PictureTag {
    /// Parameters that only keep a cache from answering.
    private static let cacheBusters: [StaticString] = [
        "_", "t", "r", "v", "z", "cb", "ts", "ord", "rnd", "rand", "random", "time", "timestamp", "nocache",
        "cachebuster",
    ]

    /// Of the file names in all its sources, lazy ones included.
    private(set) var name: UInt64 = 0
    /// Of their whole URLs.
    private(set) var url: UInt64 = 0

    /// - Parameter tag: From its name to its closing bracket.
    init(_ tag: Span<UInt8>) {
        var index = 0
        var isTiny = false
        var hasOtherSource = false
        while index < tag.count {
            let start = index
            while index < tag.count, tag[index] != UInt8(ascii: "="), !ASCII.isWhitespace(tag[index]) {
                index += 1
            }
            let attribute = tag.extracting(start..<index)
            index += 1
            guard index < tag.count, tag[index - 1] == UInt8(ascii: "=") else { continue }
            let quote: UInt8? = "\"'".utf8.contains(tag[index]) ? tag[index] : nil
            let first = quote == nil ? index : index + 1
            index = first
            while index < tag.count, quote == nil ? !ASCII.isWhitespace(tag[index]) : tag[index] != quote {
                index += 1
            }
            let value = tag.extracting(first..<index)
            index += 1
            if attribute.contains(ignoringCase: "src") || attribute.equals(ignoringCase: "data-original")
                || attribute.hasPrefix(ignoringCase: "data-lazy")
            {
                add(value)
                if !attribute.equals(ignoringCase: "src") { hasOtherSource = true }
            } else if attribute.equals(ignoringCase: "width") || attribute.equals(ignoringCase: "height"),
                value.equals(ignoringCase: "0") || value.equals(ignoringCase: "1")
            {
                isTiny = true
            }
        }
        // A tracking pixel shows nothing. A lazy or responsive picture gets its real size from elsewhere.
        if isTiny, !hasOtherSource { (name, url) = (0, 0) }
    }

    private mutating func add(_ source: Span<UInt8>) {
        var file: UInt64 = 0
        var index = 0
        while index < source.count, source[index] != UInt8(ascii: "?") {
            file = source[index] == UInt8(ascii: "/") ? 0 : Self.joined(file, source[index])
            url = Self.joined(url, source[index])
            index += 1
        }
        name = name &* 31 &+ file
        while index < source.count {
            let start = index + 1
            var equals: Int?
            index = start
            while index < source.count, !"&;".utf8.contains(source[index]) {
                if equals == nil, source[index] == UInt8(ascii: "=") { equals = index }
                index += 1
            }
            guard let equals else { continue }
            let parameter = source.extracting(start..<equals)
            if Self.cacheBusters.contains(where: { parameter.equals(ignoringCase: $0) }) { continue }
            for position in equals..<index { url = Self.joined(url, source[position]) }
        }
    }

    private static func joined(_ sum: UInt64, _ byte: UInt8) -> UInt64 {
        (sum ^ sum >> 32 ^ (UInt64(byte) + 1)) &* 0x9E37_79B9_7F4A_7C15
    }
}
