import Glibc
package import MocraFastPath

/// Hashes of a page's text, for detecting repeated content. They ignore what varies between the pages of a
/// trap: numbers, dates and tokens.
///
/// A *piece* is the text between two tags, or what names an image. A piece that has only words from the
/// page's own URL is left out. Scripts count as text, because some pages consist of them.
package struct PageText: Sendable, Equatable {
    /// The hashes of one piece, or of several on a page with many.
    package struct Piece: Sendable, Equatable {
        /// The hash of all its words.
        package var whole: UInt32
        /// The hash without the URL's words, which titles often repeat. Equals `whole` if it has none.
        var bare: UInt32
    }

    /// A page with fewer words, such as a gallery or an empty script shell, is too short to compare.
    static let wordsMin = 16
    /// A page with more pieces has adjacent ones merged. None is dropped.
    static let piecesMax = 256

    package private(set) var pieces: [Piece] = []
    private(set) var words = 0
    /// One hash of the numbers and short codes that are not in the page's URL.
    package private(set) var figures: UInt32 = 0

    /// The text of an empty page.
    package init() {}

    var saysEnough: Bool { words >= Self.wordsMin }

    /// Complexity: O(n).
    package init(_ body: Span<UInt8>, of url: WebURL) {
        var scan = TextScan(leavingOut: Self.words(of: url))
        scan.read(body)
        words = scan.words
        figures = UInt32(truncatingIfNeeded: scan.figures >> 32)
        pieces = Self.condensed(scan.pieces)
    }

    /// The words of a URL, after percent-decoding.
    private static func words(of url: WebURL) -> WordSet {
        let target = url.requestTarget.utf8
        let bytes = target.span
        var decoded: [UInt8] = []
        decoded.reserveCapacity(bytes.count)
        var index = 0
        while index < bytes.count {
            var byte = bytes[index]
            if byte == UInt8(ascii: "%"), index + 2 < bytes.count, let high = bytes[index + 1].hexDigitValue,
                let low = bytes[index + 2].hexDigitValue
            {
                byte = high << 4 | low
                index += 2
            }
            decoded.append(byte)
            index += 1
        }
        var set = WordSet()
        index = 0
        while index < decoded.count {
            set.insert(TextWord.read(decoded.span, at: &index))
            index += 1
        }
        return set
    }

    /// Merges pieces into groups with content-defined boundaries, so that a new piece changes only one group.
    private static func condensed(_ pieces: [TextPiece]) -> [Piece] {
        var perRow: UInt64 = 1
        while pieces.count > piecesMax * Int(perRow) { perRow *= 2 }
        var rows: [Piece] = []
        rows.reserveCapacity(min(pieces.count, 2 * piecesMax))
        var row = TextPiece()
        for (index, piece) in pieces.enumerated() {
            row.take(whole: piece.whole, bare: piece.bare)
            guard (piece.bare >> 40) & (perRow - 1) == 0 || index == pieces.count - 1 else { continue }
            rows.append(
                Piece(
                    whole: UInt32(truncatingIfNeeded: row.whole >> 32),
                    bare: UInt32(truncatingIfNeeded: row.bare >> 32)))
            row = TextPiece()
        }
        return rows
    }
}

/// The running hash of one word.
private struct TextWord {
    struct Hashes {
        /// Nil for a number or a token.
        var text: UInt64?
        /// The hash of a number or a short code. Nil for a token, or a word without digits.
        var figure: UInt64?
        /// The number of words that it counts as.
        var count = 1
    }

    /// A longer ASCII word is a token.
    private static let bytesMax = 20
    /// A longer mix of ASCII letters and digits is a token rather than a part number.
    private static let codeBytesMax = 7
    /// A word in a script without spaces: two characters in UTF-8.
    private static let unspacedWordBytes = 6

    private var hash: UInt64
    private var letters: Int
    private var number: UInt64 = 0
    private var digits = 0
    private var letterBits: UInt8 = 0

    private init(hash: UInt64, letters: Int) {
        self.hash = hash
        self.letters = letters
    }

    @inline(__always)
    static func has(_ byte: UInt8) -> Bool {
        // The first test settles white space and most punctuation.
        guard byte >= UInt8(ascii: "0") else { return false }
        return ASCII.isLetter(byte) || byte <= UInt8(ascii: "9") || byte >= 0x80
    }

    /// Reads the word at `index`, which may be empty, and moves `index` to its end.
    ///
    /// Most words are a few ASCII letters, so those that it begins with are taken in one step.
    @inline(__always)
    static func read(_ text: Span<UInt8>, at index: inout Int) -> Hashes {
        let ones: UInt64 = 0x0101_0101_0101_0101
        let lowered: UInt64 = eightBytes(of: text, at: index) | 0x20 * ones
        // Borrows and carries only spoil the bytes after the first that is no letter.
        let others: UInt64 = ((lowered &- 0x61 * ones) | (lowered &+ 5 * ones)) & (0x80 * ones) | 1 << 63
        let letters: Int = others.trailingZeroBitCount / 8
        var word = TextWord(hash: lowered & ((others &- 1) ^ others) >> 8, letters: letters)
        index &+= letters
        if index < text.count, !has(text[index]) { return word.hashes }
        while index < text.count, word.take(text[index]) { index += 1 }
        return word.hashes
    }

    /// The first byte is the lowest, and those beyond the end are 0.
    @inline(__always)
    private static func eightBytes(of text: Span<UInt8>, at index: Int) -> UInt64 {
        guard index >= 0, text.count &- index >= 8 else {
            var bytes: UInt64 = 0
            for position in (index..<text.count).reversed() { bytes = bytes << 8 | UInt64(text[position]) }
            return bytes
        }
        return unsafe UInt64(
            littleEndian: text.bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: index, as: UInt64.self))
    }

    /// Returns false for a byte that ends the word. Only ASCII letters are case-folded.
    @inline(__always)
    private mutating func take(_ byte: UInt8) -> Bool {
        if ASCII.isLetter(byte) || byte >= 0x80 {
            hash = (hash << 5 | hash >> 59) ^ UInt64(byte >= 0x80 ? byte : byte | 0x20)
            letterBits |= byte
            letters &+= 1
        } else if ASCII.isDigit(byte) {
            number = number &* 10 &+ UInt64(byte - 0x30)
            digits &+= 1
        } else {
            return false
        }
        return true
    }

    /// Tokens are ASCII: Chinese, Japanese and Thai put whole clauses between two spaces.
    @inline(__always)
    private var hashes: Hashes {
        var hashes = Hashes()
        let isASCII = letterBits < 0x80
        if letters > 0, !isASCII || digits == 0 && letters <= Self.bytesMax {
            hashes.text = Self.joined(UInt64(letters), hash)
            if letters > Self.bytesMax { hashes.count = letters / Self.unspacedWordBytes }
        }
        if digits > 0, !isASCII || letters == 0 || letters + digits <= Self.codeBytesMax {
            hashes.figure = Self.joined(~number, hash)
        }
        return hashes
    }

    @inline(__always)
    static func joined(_ sum: UInt64, _ part: UInt64) -> UInt64 {
        let mixed = (sum << 7 | sum >> 57) ^ part
        return (mixed ^ mixed >> 29) &* 0x9E37_79B9_7F4A_7C15
    }
}

/// The running hashes of one piece; 0 while it has no words.
private struct TextPiece {
    var whole: UInt64 = 0
    var bare: UInt64 = 0

    @inline(__always)
    mutating func take(whole word: UInt64, bare bareWord: UInt64?) {
        whole = TextWord.joined(whole, word)
        if let bareWord { bare = TextWord.joined(bare, bareWord) }
    }
}

/// A small set of word hashes. A 64-bit mask rejects most non-members without a search.
private struct WordSet {
    private var mask: UInt64 = 0
    private var hashes: [UInt64] = []

    mutating func insert(_ word: TextWord.Hashes) {
        if let text = word.text { insert(text) }
        if let figure = word.figure { insert(figure) }
    }

    private mutating func insert(_ hash: UInt64) {
        mask |= 1 << (hash >> 58)
        hashes.append(hash)
    }

    @inline(__always)
    func contains(_ hash: UInt64) -> Bool {
        mask >> (hash >> 58) & 1 == 1 && hashes.contains(hash)
    }
}

/// Splits a page into pieces, in one pass.
private struct TextScan {
    private(set) var pieces: [TextPiece] = []
    private(set) var words = 0
    private(set) var figures: UInt64 = 0
    private let leftOut: WordSet

    init(leavingOut leftOut: WordSet) { self.leftOut = leftOut }

    mutating func read(_ body: Span<UInt8>) {
        var index = 0
        while index < body.count {
            readPiece(body, at: &index)
            if index < body.count { index = skipTag(body, from: index + 1) }
        }
    }

    /// Moves `index` to the next tag, or to the end.
    @inline(__always)
    private mutating func readPiece(_ body: Span<UInt8>, at index: inout Int) {
        var piece = TextPiece()
        while index < body.count {
            if TextWord.has(body[index]) {
                take(TextWord.read(body, at: &index), into: &piece)
                if index >= body.count { break }
            }
            if body[index] == UInt8(ascii: "<"), index + 1 < body.count, Self.beginsTag(body[index + 1]) {
                break
            }
            index += 1
        }
        if piece.bare != 0 { pieces.append(piece) }
    }

    private static func beginsTag(_ byte: UInt8) -> Bool {
        ASCII.isLetter(byte) || byte == UInt8(ascii: "/") || byte == UInt8(ascii: "!")
            || byte == UInt8(ascii: "?")
    }

    @inline(__always)
    private mutating func take(_ hashes: TextWord.Hashes, into piece: inout TextPiece) {
        if let figure = hashes.figure, !leftOut.contains(figure) {
            figures = TextWord.joined(figures, figure)
        }
        guard let hash = hashes.text else { return }
        let isLeftOut = leftOut.contains(hash)
        piece.take(whole: hash, bare: isLeftOut ? nil : hash)
        if !isLeftOut { words &+= hashes.count }
    }

    /// The position after a tag whose name begins at `start`.
    private mutating func skipTag(_ body: Span<UInt8>, from start: Int) -> Int {
        let end = unsafe body.withUnsafeBufferPointer { bytes -> Int in
            guard let base = unsafe UnsafeRawPointer(bytes.baseAddress) else { return start }
            let found = unsafe memchr(base + start, Int32(UInt8(ascii: ">")), bytes.count - start)
            return unsafe found.map { unsafe UnsafeRawPointer($0) - base } ?? bytes.count
        }
        if body[start] | 0x20 == UInt8(ascii: "i"), body.hasPrefix(ignoringCase: "img", at: start) {
            takePicture(body, start..<end)
        }
        return min(end + 1, body.count)
    }

    /// Adds what names an image as a piece, including its digits: it is the content of a gallery page. The
    /// rest of its URL is only a figure, because a trap may vary that.
    private mutating func takePicture(_ body: Span<UInt8>, _ tag: Range<Int>) {
        let picture = PictureTag(body.extracting(tag))
        if picture.name != 0 { pieces.append(TextPiece(whole: picture.name, bare: picture.name)) }
        if picture.url != 0 { figures = TextWord.joined(figures, picture.url) }
    }
}
