/// A rectangle in points, from the top left corner of a page.
struct PDFArea {
    var left: Float = 0
    var top: Float = 0
    var right: Float = 0
    var bottom: Float = 0

    var width: Float { right - left }
    var height: Float { bottom - top }

    /// These two are negative if the areas are apart.
    func horizontalOverlap(with other: PDFArea) -> Float { min(right, other.right) - max(left, other.left) }
    func verticalOverlap(with other: PDFArea) -> Float { min(bottom, other.bottom) - max(top, other.top) }
}

/// A line or block, with the key to sort it by.
struct PDFPlace: Comparable {
    var position: Float
    let index: Int

    static func < (left: PDFPlace, right: PDFPlace) -> Bool {
        (left.position, left.index) < (right.position, right.index)
    }
}

/// One page of a PDF as poppler reads it: blocks of lines, in reading order.
struct PDFPage {
    struct Line {
        let area: PDFArea
        let block: Int
        /// Its HTML.
        var text: [UInt8] = []
        var words = 0
        var firstWordWidth: Float = 0
    }

    struct Block {
        let area: PDFArea
        let firstLine: Int
        var lines = 0
        var words = 0
    }

    /// Some searches are quadratic, so a page with more lines or blocks than this stays as poppler read it.
    static let partsMax = 6000

    private(set) var width: Float = 0
    /// None is empty.
    private(set) var lines: [Line] = []
    private(set) var blocks: [Block] = []
    private var lastWord = PDFArea()

    /// Reads the next page from the output of `pdftotext -bbox-layout`, which has one tag or word per line.
    static func take(from input: inout Bytes, compounds: inout CompoundWords) -> PDFPage? {
        var page = PDFPage()
        var isOpen = false
        while !input.isEmpty {
            let length = input.firstIndex(of: "\n") ?? input.count
            var tag = input.prefix(length).trimmed()
            input = input.dropFirst(length + 1)
            if tag.hasPrefix("<word ") {
                let area = tag.takeArea()
                if tag.take(">") { page.add(word: tag.prefix { $0 != "<" }, at: area, compounds: &compounds) }
            } else if tag.hasPrefix("<line "), let block = page.blocks.indices.last {
                page.dropEmptyLine()
                page.lines.append(Line(area: tag.takeArea(), block: block))
                page.blocks[block].lines += 1
            } else if tag.hasPrefix("<block ") {
                page.dropEmptyLine()
                page.blocks.append(Block(area: tag.takeArea(), firstLine: page.lines.count))
            } else if tag.hasPrefix("<page ") {
                page.width = tag.takeQuotedNumber()
                isOpen = true
            } else if isOpen, tag.hasPrefix("</page>") {
                break
            }
        }
        page.dropEmptyLine()
        return isOpen ? page : nil
    }

    func isProse(block index: Int, linesMin: Int) -> Bool {
        let block = blocks[index]
        return block.lines >= linesMin && block.words >= 4 * block.lines && block.area.width > width / 5
    }

    private mutating func dropEmptyLine() {
        if lines.last?.words == 0 { lines.removeLast() }
    }

    /// Poppler also ends a word where the font or the baseline changes, so only a gap is a space.
    private mutating func add(word: Bytes, at area: PDFArea, compounds: inout CompoundWords) {
        guard let line = lines.indices.last, !word.droppingBlanks().isEmpty else { return }
        let isFirst = lines[line].words == 0
        let height = lastWord.height
        let gap = area.left - lastWord.right
        let touches = !isFirst && gap < height / 12 && gap > -height / 2
        let isSmall = touches && area.height < 0.85 * height
        let isRaised = isSmall && area.bottom < lastWord.bottom - height / 5
        let isLowered = isSmall && area.top > lastWord.top + height / 3
        let joinsNumbers = lines[line].text.last?.isDigit == true && word.first.isDigit
        if isRaised || isLowered {
            lines[line].text += (isRaised ? "<sup>" : "<sub>").utf8
            lines[line].text.append(word)
            lines[line].text += (isRaised ? "</sup>" : "</sub>").utf8
        } else {
            if !isFirst, !touches || joinsNumbers { lines[line].text.append(UInt8(ascii: " ")) }
            lines[line].text.append(word)
        }
        if isFirst { lines[line].firstWordWidth = area.width }
        lines[line].words += 1
        blocks[lines[line].block].words += 1
        lastWord = area
        if word.dropLast().contains(byte: "-") { compounds.insert(word) }
    }
}

/// The words with a hyphen that a document has had so far, as a bit for each hash.
struct CompoundWords {
    private static let hashStart: UInt32 = 2_166_136_261

    private var bits = [UInt64](repeating: 0, count: 1 << 10)

    mutating func insert(_ word: Bytes) {
        let bit = Self.hash(word, after: Self.hashStart) >> 16
        bits[Int(bit / 64)] |= 1 << (bit % 64)
    }

    /// `head` ends in a hyphen.
    func contains(head: Bytes, tail: Bytes) -> Bool {
        let bit = Self.hash(tail, after: Self.hash(head, after: Self.hashStart)) >> 16
        return bits[Int(bit / 64)] >> (bit % 64) & 1 != 0
    }

    /// FNV-1a, ignoring case and all punctuation but hyphens.
    private static func hash(_ word: Bytes, after start: UInt32) -> UInt32 {
        var hash = start
        for at in word.indices where word[at].isLetter || word[at] == "-" || word[at] >= 0x80 {
            hash = (hash ^ UInt32(word[at].lowercased)) &* 16_777_619
        }
        return hash
    }
}

extension Span<UInt8> {
    /// Whether text starts with the marker of a list item or a section, such as "2.", "(b)" or a bullet.
    var startsWithListMarker: Bool {
        var rest = self
        let word = rest.takeWord()
        if word.equals(anyOf: ["•", "◦", "▪", "■", "●", "○", "‣", "·", "–", "-", "*", "\u{f0b7}"]) {
            return true
        }
        guard (2...8).contains(word.count), word.last.isOne(of: ".)]") else { return false }
        let label = word.dropLast().dropFirst(word.first.isOne(of: "([") ? 1 : 0)
        if label.count == 1, label.first.isLetter { return true }
        // A sentence may end with a year.
        var digits = 0
        for at in label.indices {
            digits = label[at].isDigit ? digits + 1 : 0
            if digits > 3 || (digits == 0 && label[at] != ".") { return false }
        }
        return digits > 0
    }

    fileprivate mutating func takeArea() -> PDFArea {
        PDFArea(
            left: takeQuotedNumber(), top: takeQuotedNumber(), right: takeQuotedNumber(),
            bottom: takeQuotedNumber())
    }

    /// Only the first ten characters of a number count, so it is finite.
    fileprivate mutating func takeQuotedNumber() -> Float {
        guard let quote = firstIndex(where: { $0 == "\"" }) else { return 0 }
        let text = dropFirst(quote + 1).prefix { $0 != "\"" }
        var value: Float = 0
        var scale: Float = text.first == "-" ? -1 : 1
        var isFraction = false
        for at in text.indices.prefix(10) {
            if text[at] == "." { isFraction = true }
            guard text[at].isDigit else { continue }
            value = value * 10 + Float(text[at] & 15)
            if isFraction { scale /= 10 }
        }
        self = dropFirst(quote + text.count + 2)
        return value * scale
    }
}
