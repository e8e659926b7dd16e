import MocraFastPath

/// Hashes of the picture that an `img` tag shows. Each is 0 if the tag has none.
struct PictureTag {
    /// Parameters that only keep a cache from answering.
    private static let cacheBusters: [StaticString] = [
        "_", "t", "r", "v", "z", "cb", "ts", "ord", "rnd", "rand", "random", "time", "timestamp", "nocache",
        "cachebuster",
    ]

    /// Parts of the file names of images that are no content, whatever the rest of their URL.
    private static let accessories: [StaticString] = [
        ".gif", "pixel", "beacon", "track", "count", "stat", "captcha", "spacer", "blank", "logo", "icon",
        "banner", "qr",
    ]
    /// Beginnings of the names of parameters that choose a picture.
    private static let selectors: [StaticString] = [
        "img", "image", "pic", "photo", "file", "media", "scan", "attachment",
    ]
    private static let extensions: [StaticString] = [
        ".jpg", ".jpeg", ".jp2", ".png", ".webp", ".avif", ".tif",
    ]

    /// Of what names the picture in all its sources, lazy ones included: the path, and the parameters that
    /// choose it. Any other parameter may be a cache buster.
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
        var fileStart = 0
        var index = 0
        while index < source.count, source[index] != UInt8(ascii: "?") {
            if source[index] == UInt8(ascii: "/") { fileStart = index + 1 }
            url = Self.joined(url, source[index])
            index += 1
        }
        let file = source.extracting(fileStart..<index)
        let isContent = !Self.accessories.contains { file.contains(ignoringCase: $0) }
        for position in (isContent ? 0 : fileStart)..<index { name = Self.joined(name, source[position]) }
        while index < source.count {
            let start = index + 1
            var equals: Int?
            index = start
            while index < source.count, !"&; ".utf8.contains(source[index]) {
                if equals == nil, source[index] == UInt8(ascii: "=") { equals = index }
                index += 1
            }
            guard let equals else { continue }
            let parameter = source.extracting(start..<equals)
            if Self.cacheBusters.contains(where: { parameter.equals(ignoringCase: $0) }) { continue }
            for position in equals..<index { url = Self.joined(url, source[position]) }
            guard isContent, Self.chooses(parameter, source.extracting(equals..<index), of: file) else {
                continue
            }
            for position in equals..<index { name = Self.joined(name, source[position]) }
        }
    }

    private static func chooses(_ parameter: Span<UInt8>, _ value: Span<UInt8>, of file: Span<UInt8>) -> Bool
    {
        if parameter.equals(ignoringCase: "id") { return true }
        for selector in selectors where parameter.hasPrefix(ignoringCase: selector) { return true }
        for ending in extensions where value.contains(ignoringCase: ending) { return true }
        // A counter has the page's address there.
        return parameter.equals(ignoringCase: "url") && file.contains(ignoringCase: "image")
    }

    private static func joined(_ sum: UInt64, _ byte: UInt8) -> UInt64 {
        (sum ^ sum >> 32 ^ (UInt64(byte) + 1)) &* 0x9E37_79B9_7F4A_7C15
    }
}
