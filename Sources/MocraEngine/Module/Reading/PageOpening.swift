import MocraFastPath

/// What the first bytes of a body suggest. It spares nearly all pages a closer look for a stand-in.
///
/// Complexity: two calls of `memchr` for each underscore and each tag before the title, in a bounded prefix.
struct PageOpening {
    static let bytesMax: Int = 16 << 10
    private static let titleBytesMax: Int = 64
    private static let startLettersMax: Int = 17

    /// Hashes of the title's ASCII letters, and of the first few. Case and character references do not count.
    private(set) var title: UInt64 = 0
    private(set) var titleStart: UInt64 = 0
    /// Whether it has a name from the markup of a bot check.
    private(set) var hasChallengeName: Bool = false

    init(_ response: borrowing Response) {
        self = response.download.withBodyStart(count: Self.bytesMax) { body in
            unsafe body.withUnsafeBytes { unsafe PageOpening($0.bindMemory(to: UInt8.self).span) }
        }
    }

    /// The opening of a page that has only this title.
    init(title: String) {
        let bytes: [UInt8] = Array(title.utf8)
        readTitle(bytes.span, from: 0)
    }

    init(_ whole: Span<UInt8>) {
        let body = whole.extracting(first: Self.bytesMax)
        var index: Int = body.position(ofTag: "<title", from: 0)
        guard index < body.count || body.hasMarkupStart else { return }
        readTitle(body, from: body.position(of: ">", from: index) + 1)
        index = body.position(of: "_", from: 0)
        while index < body.count, !Self.isChallengeName(body, at: index + 1) {
            index = body.position(of: "_", from: index + 1)
        }
        hasChallengeName = index < body.count
    }

    private mutating func readTitle(_ body: Span<UInt8>, from start: Int) {
        var letterCount: Int = 0
        var isInReference: Bool = false
        for index in min(start, body.count)..<min(start + Self.titleBytesMax, body.count) {
            let byte: UInt8 = body[index]
            if byte == UInt8(ascii: "<") { return }
            if byte == UInt8(ascii: "&") { isInReference = true }
            if byte == UInt8(ascii: ";") || byte == UInt8(ascii: " ") { isInReference = false }
            guard !isInReference, UInt8(ascii: "a")...UInt8(ascii: "z") ~= byte | 0x20 else { continue }
            title = (title ^ UInt64(byte | 0x20)) &* 0x100_0000_01B3
            letterCount += 1
            if letterCount <= Self.startLettersMax { titleStart = title }
        }
    }

    /// The services' names all have an underscore, which is rare enough to search for. This checks the rest.
    private static func isChallengeName(_ body: Span<UInt8>, at index: Int) -> Bool {
        guard index < body.count else { return false }
        func has(_ rest: StaticString) -> Bool { body.hasPrefix(ignoringCase: rest, at: index) }
        switch body[index] {
        case UInt8(ascii: "c"): return has("challenge") || has("cf_chl") || has("cloudproxy_js")
        case UInt8(ascii: "I"): return has("incapsula_resource")
        case UInt8(ascii: "f"): return has("fs-ch-")
        case UInt8(ascii: "p"): return has("pxappid") || has("page/validatecaptcha")
        case UInt8(ascii: "s"): return has("sec/")
        default: return false
        }
    }
}

extension Span<UInt8> {
    /// The position of a text in lower case that begins with no letter, or the end.
    func position(ofTag text: StaticString, from start: Int) -> Int {
        let first = Unicode.Scalar(unsafe text.utf8Start.pointee)
        var index: Int = position(of: first, from: start)
        while index < count, !hasPrefix(ignoringCase: text, at: index) {
            index = position(of: first, from: index + 1)
        }
        return index
    }

    /// Whether a tag comes first, which spares JSON and media the search.
    fileprivate var hasMarkupStart: Bool {
        for index in indices where !ASCII.isWhitespace(self[index]) {
            return self[index] == UInt8(ascii: "<")
        }
        return false
    }
}

extension StubPage {
    init?(_ response: borrowing Response, textBytesMax: Int = noticeBytesMax) {
        guard let page = response.withBytes({ StubPage($0, textBytesMax: textBytesMax) }) else { return nil }
        self = page
    }
}
