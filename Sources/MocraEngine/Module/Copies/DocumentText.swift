import MocraFastPath

/// The text of a page's main region as hashes, which tell whether another page is a copy of it.
struct DocumentText: Sendable {
    /// Less text could be an application's shell or an error message, which different pages share.
    private static let bytesMin: Int = 300
    private static let blocksMax: Int = 16_384
    private static let noteBytesMax: Int = 160
    private static let notesMax: Int = 3
    private static let notePunctuation: String = " .,:;!?()'\"-–—’‘“”„«»（）「」、。："
    private static let asciiPunctuation: [UInt8] = notePunctuation.utf8.filter { $0 < 0x80 }

    /// A hash of what must be equal: the title, the images and the selected fields.
    private let facts: UInt64
    private let byteCount: Int
    /// A hash of each block above one byte, which is the block's length if it may be a note, and otherwise 0.
    private let blocks: [UInt64]

    var blockCount: Int { blocks.count }

    /// Nil for a page without substantial text, and for one that is too large to compare.
    init?(_ response: borrowing Response, fields: [SiteFieldValue]) {
        guard response.documentFormat == nil, !response.isTruncated else { return nil }
        let visible = VisibleText(of: response.document, .mainLessNavigation, ignoring: [])
        byteCount = visible.text.utf8.count
        guard byteCount >= Self.bytesMin, visible.blocks.count <= Self.blocksMax else { return nil }
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("title", response.title)
        writer.field("media", visible.media)
        for field in fields { field.write(to: &writer) }
        writer.endObject()
        let json = writer.bytes
        facts = URLFingerprint(json.span).low
        let names = Set(response.url.requestTarget.formDecoded.words)
        blocks = visible.blocks.map { block in
            let text = Array(block.text.drop { $0 == UInt8(ascii: " ") })
            let isNote = text.count <= Self.noteBytesMax && !block.hasCode && Self.isNote(text, names: names)
            return URLFingerprint(text.span).low << 8 | (isNote ? UInt64(text.count) : 0)
        }
    }

    /// Whether it has all blocks of `original` in their order, and adds only a few short notes.
    func isCopy(of original: DocumentText) -> Bool {
        guard facts == original.facts, blocks.count - original.blocks.count <= Self.notesMax else {
            return false
        }
        var missing = original.blocks[...]
        var addedBytes = 0
        for block in blocks {
            if let next = missing.first, next >> 8 == block >> 8 {
                missing.removeFirst()
                continue
            }
            guard block & 0xFF != 0 else { return false }
            addedBytes += Int(block & 0xFF)
        }
        return missing.isEmpty && addedBytes * 10 <= original.byteCount
    }

    /// Whether a block is plain words, such as "Redirected from Apollo 11", without a price or a code.
    ///
    /// - Parameter names: The words of the page's URL. Only they may be a small number, a year or an acronym.
    private static func isNote(_ bytes: [UInt8], names: Set<Substring>) -> Bool {
        if let verdict = isNote(ascii: bytes) { return verdict }
        let text = String(decoding: bytes, as: UTF8.self)
        guard text.allSatisfy({ $0.isLetter || $0.isNumber || notePunctuation.contains($0) }) else {
            return false
        }
        return text.words.allSatisfy { word in
            guard word.contains(where: \.isNumber) else {
                return word.count < 3 || !word.allSatisfy(\.isUppercase) || names.contains(word)
            }
            guard let number = Int(word), names.contains(word) else { return false }
            return word.count <= 3 || (1_500...2_100).contains(number)
        }
    }

    /// The verdict on a text that needs neither Unicode's tables nor the URL's words. Nil for any other.
    private static func isNote(ascii bytes: [UInt8]) -> Bool? {
        guard bytes.span.isWithin(0...0x7F) else { return nil }
        var (capitals, needsNames): (Int, Bool) = (0, false)
        for byte in bytes {
            guard ASCII.isLetter(byte) || ASCII.isDigit(byte) || asciiPunctuation.contains(byte) else {
                return false
            }
            capitals = ASCII.lowercased(byte) == byte ? 0 : capitals + 1
            if capitals == 3 || ASCII.isDigit(byte) { needsNames = true }
        }
        return needsNames ? nil : true
    }

    init(_ reader: inout RowReader) throws(RowError) {
        (facts, byteCount) = (try reader.sortable64(), try reader.count())
        var blocks: [UInt64] = []
        for _ in 0..<(try reader.count()) { blocks.append(try reader.sortable64()) }
        self.blocks = blocks
    }

    func write(to writer: inout RowWriter) {
        writer.sortable(facts)
        writer.number(byteCount)
        writer.number(blocks.count)
        for block in blocks { writer.sortable(block) }
    }
}

extension Note<DocumentText> {
    /// Set in a site crawl that drops copies, for a page with substantial text.
    static let document: Note = Note()
}
