import MocraFastPath

/// Hashes by which the pages of different URLs compare as one page.
///
/// They cover the visible text, the addresses of links and pictures, and the words of scripts. Other markup
/// is left out, because it often has a token for each request.
struct PageLikeness: Sendable, Equatable {
    enum Relation: Sendable {
        case same
        /// Both are short, and differ only in numbers, one of which is long enough to be a support number.
        case apartFromNumbers
        case different
    }

    struct Digest: Sendable, Equatable {
        /// One hash of the words without a digit.
        var words: UInt64 = 0
        /// A hash of each other word, which is odd for a long one. The last also covers all later ones.
        var numbers: [UInt32] = []

        /// The positions of the numbers in which it differs from a digest of the same words.
        fileprivate func positions(unlike other: Digest) -> [Int] {
            guard words == other.words, numbers.count == other.numbers.count else { return [] }
            return numbers.indices.filter { numbers[$0] != other.numbers[$0] }
        }

        fileprivate func isLong(_ position: Int) -> Bool { numbers[position] & 1 == 1 }
    }

    /// The numbers in which two URLs' pages differ, and which do not change with each request.
    enum Figures: Sendable {
        case absent
        /// Such as a price. By chance it may also be the number of the server that has answered.
        case short
        case long
    }

    /// A number with this many characters may identify a request.
    static let longNumberMin: Int = 5
    static let numbersMax: Int = 32
    /// A page with more visible bytes is not short.
    private static let shortBytesMax: Int = 1_000
    /// A page with more links has its site's menu.
    private static let noticeLinksMax: Int = 3
    /// A page with fewer different words outside its links says nothing, not even that it is missing.
    fileprivate static let wordsMin: Int = 3

    var plain: Digest
    /// Without the places where it names its own URL, or the one that redirected to it.
    var echoless: Digest
    /// One hash of the visible words without a digit. It is not stored.
    var text: UInt64 = 0
    var isShort: Bool
    /// Whether it is short, and lacks its site's links.
    var isNotice: Bool
    var saysEnough: Bool

    /// Complexity: O(n).
    init(_ body: Span<UInt8>, at url: WebURL, source: WebURL? = nil) {
        let whole = LikenessScan(body)
        let rest: [UInt8]? = Self.removing(Self.echoes(of: url) + (source.map(Self.echoes) ?? []), from: body)
        let own: LikenessScan = if let rest { LikenessScan(rest.span) } else { whole }
        plain = whole.digest
        echoless = own.digest
        text = whole.text
        isShort = own.textBytes <= Self.shortBytesMax
        isNotice = isShort && own.linkCount <= Self.noticeLinksMax
        saysEnough = own.firstWords.count >= Self.wordsMin
    }

    init(_ response: borrowing Response) {
        let (url, source) = (response.url, response.redirectChain.first)
        self = response.withBytes { PageLikeness($0, at: url, source: source) }
    }

    func relation(to other: PageLikeness) -> Relation {
        if plain == other.plain || echoless == other.echoless { return .same }
        let isNumbered: Bool =
            isShort && other.isShort
            && echoless.positions(unlike: other.echoless).contains(where: echoless.isLong)
        return isNumbered ? .apartFromNumbers : .different
    }

    /// - Parameter again: That of a second response from the same URL.
    func figures(unlike other: PageLikeness, again: PageLikeness) -> Figures {
        let steady: Set<Int> = Set(echoless.positions(unlike: other.echoless))
            .subtracting(echoless.positions(unlike: again.echoless))
        return steady.isEmpty ? .absent : steady.contains(where: echoless.isLong) ? .long : .short
    }

    /// The ways in which a page may name a URL of its own host.
    static func echoes(of url: WebURL) -> [[UInt8]] {
        let (target, path) = (String(url.requestTarget), String(url.path))
        let forms: [String] = [
            target, target.replacing("&", with: "&amp;"), path, PercentEncoding.decoded(url.path),
            path.replacing("/", with: "%2F"), path.replacing("/", with: "\\/"),
        ]
        // The root's path is a part of every link.
        let own: [String] = path != "/" ? forms : url.query == nil ? [] : Array(forms.prefix(2))
        return Set(own).map { Array($0.utf8) }
    }

    /// Nil if the body has none of them.
    static func removing(_ echoes: [[UInt8]], from body: Span<UInt8>) -> [UInt8]? {
        let echoes: [[UInt8]] = echoes.sorted { $0.count > $1.count }
        var rest: [UInt8] = []
        var (copied, index): (Int, Int) = (0, 0)
        while index < body.count, !echoes.isEmpty {
            let start: Int = index
            index += 1
            guard
                body[start] == UInt8(ascii: "/") || body[start] == UInt8(ascii: "%")
                    || body[start] == UInt8(ascii: "\\"),
                let echo = echoes.first(where: { body.hasWhole($0, at: start) })
            else { continue }
            for position in copied..<start { rest.append(body[position]) }
            copied = start + echo.count
            index = copied
        }
        guard copied > 0 else { return nil }
        for position in copied..<body.count { rest.append(body[position]) }
        return rest
    }

    /// A hash of a page's title, without a path or a long number in it. Only pages with one such hash and
    /// nearly one size are compared, which spares almost all pages a `PageLikeness`.
    static func titleKey(of response: borrowing Response) -> UInt64 {
        response.download.withBodyStart(count: PageOpening.bytesMax) { start in
            unsafe start.withUnsafeBytes { unsafe titleKey(of: Span<UInt8>(_unsafeBytes: $0)) }
        }
    }

    private static func titleKey(of body: Span<UInt8>) -> UInt64 {
        var index: Int = body.position(of: ">", from: body.position(ofTag: "<title", from: 0)) + 1
        let end: Int = min(body.position(of: "<", from: index), index + 128)
        var (all, own): (UInt64, UInt64) = (0, 0)
        while index < end {
            var (token, digits, isPath): (UInt64, Int, Bool) = (0, 0, false)
            while index < end, body[index] > UInt8(ascii: " ") {
                token = LikenessScan.mixed(token, UInt64(body[index]))
                if ASCII.isDigit(body[index]) { digits += 1 }
                if body[index] == UInt8(ascii: "/") { isPath = true }
                index += 1
            }
            index += 1
            guard token != 0 else { continue }
            all = LikenessScan.mixed(all, token)
            if !isPath, digits < longNumberMin { own = LikenessScan.mixed(own, token) }
        }
        return own == 0 ? all : own
    }
}

/// Reads the words of a page in one pass.
private struct LikenessScan {
    private enum Place {
        case text, linkText, address, script
    }

    /// A word in a script without spaces: two characters in UTF-8.
    private static let unspacedWordBytes: Int = 6

    private(set) var digest: PageLikeness.Digest = PageLikeness.Digest()
    private(set) var text: UInt64 = 0
    private(set) var textBytes: Int = 0
    private(set) var linkCount: Int = 0
    /// The first few different words outside links.
    private(set) var firstWords: [UInt64] = []

    init(_ body: Span<UInt8>) {
        var (index, place): (Int, Place) = (0, .text)
        while index < body.count {
            let open: Int = body.position(of: "<", from: index)
            read(body.extracting(index..<open), in: place)
            let close: Int = body.position(of: ">", from: open)
            let tag: Span<UInt8> = body.extracting(open..<close)
            index = min(close + 1, body.count)
            readAddresses(in: tag)
            if tag.hasPrefix(ignoringCase: "<!--") {
                index = body.position(ofTag: "-->", from: open) + 3
            } else if tag.hasPrefix(ignoringCase: "<style") {
                index = body.position(ofTag: "</style", from: index)
            } else if tag.hasPrefix(ignoringCase: "<script") {
                let end: Int = body.position(ofTag: "</script", from: index)
                read(body.extracting(index..<end), in: .script)
                index = end
            } else if tag.hasPrefix(ignoringCase: "<a ") {
                linkCount += 1
                place = .linkText
            } else if tag.hasPrefix(ignoringCase: "</a") {
                place = .text
            }
        }
    }

    @inline(__always)
    static func mixed(_ hash: UInt64, _ part: UInt64) -> UInt64 {
        ((hash << 5 | hash >> 59) ^ part) &* 0x9E37_79B9_7F4A_7C15
    }

    private mutating func readAddresses(in tag: Span<UInt8>) {
        var index: Int = tag.position(of: "=", from: 0)
        while index < tag.count {
            let isAddress: Bool =
                index > 4
                && (tag.hasPrefix(ignoringCase: "href", at: index - 4)
                    || tag.hasPrefix(ignoringCase: "src", at: index - 3))
            var end: Int = index + 1
            while isAddress, end < tag.count, tag[end] > UInt8(ascii: " ") { end += 1 }
            read(tag.extracting(index..<end), in: .address)
            index = tag.position(of: "=", from: end)
        }
    }

    private mutating func read(_ text: Span<UInt8>, in place: Place) {
        var index: Int = 0
        while index < text.count {
            let start: Int = index
            var (hash, hasDigit): (UInt64, Bool) = (0, false)
            while index < text.count, text[index].isInWord {
                if ASCII.isDigit(text[index]) { hasDigit = true }
                hash = Self.mixed(hash, UInt64(text[index]))
                index += 1
                if text[index - 1] >= 0x80, index - start >= Self.unspacedWordBytes { break }
            }
            if index == start { index += 1 } else { take(hash, bytes: index - start, hasDigit, in: place) }
        }
    }

    private mutating func take(_ hash: UInt64, bytes: Int, _ hasDigit: Bool, in place: Place) {
        if place == .text || place == .linkText {
            textBytes += bytes
            if !hasDigit { text = Self.mixed(text, hash) }
        }
        guard hasDigit else {
            digest.words = Self.mixed(digest.words, hash)
            if place == .text, firstWords.count < PageLikeness.wordsMin, !firstWords.contains(hash) {
                firstWords.append(hash)
            }
            return
        }
        // Scripts have timings and tokens.
        guard place != .script else { return }
        let earlier: UInt32 =
            digest.numbers.count == PageLikeness.numbersMax ? digest.numbers.removeLast() : 0
        let number = UInt32(truncatingIfNeeded: Self.mixed(UInt64(earlier), hash) >> 32)
        digest.numbers.append(number & ~1 | (bytes >= PageLikeness.longNumberMin ? 1 : 0))
    }
}

extension UInt8 {
    fileprivate var isInWord: Bool { ASCII.isLetter(self) || ASCII.isDigit(self) || self >= 0x80 }
}

extension Span<UInt8> {
    /// Whether the text stands at this position, and does not end within a word.
    fileprivate func hasWhole(_ text: [UInt8], at start: Int) -> Bool {
        let end: Int = start + text.count
        guard end <= count, end == count || !self[end].isInWord else { return false }
        for offset in text.indices where self[start + offset] != text[offset] { return false }
        return true
    }
}

extension PageLikeness {
    init(_ reader: inout RowReader) throws(RowError) {
        plain = try Digest(&reader)
        echoless = try Digest(&reader)
        isShort = try reader.byte() != 0
        isNotice = try reader.byte() != 0
        saysEnough = true
    }

    func write(to writer: inout RowWriter) {
        for digest in [plain, echoless] {
            writer.sortable(digest.words)
            writer.number(digest.numbers.count)
            for number in digest.numbers { writer.number(Int(number)) }
        }
        writer.byte(isShort ? 1 : 0)
        writer.byte(isNotice ? 1 : 0)
    }
}

extension PageLikeness.Digest {
    fileprivate init(_ reader: inout RowReader) throws(RowError) {
        words = try reader.sortable64()
        for _ in 0..<(try reader.count()) { numbers.append(UInt32(truncatingIfNeeded: try reader.count())) }
    }
}
