import MocraFastPath

/// The text of a page's main region as hashes, which tell whether other pages have it too.
struct DocumentText: Sendable {
    /// One paragraph, heading or cell, or one line of plain text.
    struct Block: Sendable {
        struct Traits: OptionSet, Sendable {
            /// A link starts in it, and so may an entry of a list. In plain text, it starts a paragraph.
            static let leads: Traits = Traits(rawValue: 1)
            /// It is short or a menu, and all of it is in a link, a button or a form.
            static let control: Traits = Traits(rawValue: 2)
            /// It has a digit outside a menu.
            static let number: Traits = Traits(rawValue: 4)
            /// It precedes the page's links, and says how many there are, as "3 results" does.
            static let count: Traits = Traits(rawValue: 8)

            let rawValue: UInt8
        }

        /// A hash of the text above one byte, which is its length if it may be a note, and otherwise 0.
        var mark: UInt64
        /// The sum of its words' hashes, which markup does not change. It is 0 without a word.
        var words: UInt32 = 0
        var byteCount: UInt16 = 0
        var traits: Traits = []

        var hash: UInt64 { mark >> 8 }
        var leads: Bool { traits.contains(.leads) }
    }

    /// What the rules of `frontier.documents` need besides the blocks. All numbers are hashes.
    struct Details: Sendable {
        var isPlain: Bool = false
        var title: PageTitle = PageTitle(nil)
        var heading: UInt64 = 0
        var language: UInt64 = 0
        var fields: UInt64 = 0
        /// Of the links in a short text, without their return addresses.
        var links: UInt64 = 0
        var media: [UInt64] = []
        var standing: PageStanding = PageStanding()
    }

    /// Less text could be an application's shell or an error message, which different pages share.
    static let bytesMin: Int = 300
    /// With this much text for each link, a text is prose and no list.
    static let proseBytesMin: Int = 100
    private static let blocksMax: Int = 16_384
    private static let controlBytesMax: Int = 60
    private static let noteBytesMax: Int = 160
    private static let notesMax: Int = 3
    private static let notePunctuation: String = " .,:;!?()'\"-–—’‘“”„«»（）「」、。："
    private static let asciiPunctuation: [UInt8] = notePunctuation.utf8.filter { $0 < 0x80 }

    /// A hash of the title, the images and the selected fields.
    let facts: UInt64
    let byteCount: Int
    private(set) var blocks: [Block]
    /// Nil in a row of version 0.8.
    var details: Details?

    /// Whether another page with this text is a copy. A short text needs a link that names it by its title.
    var isDistinctive: Bool {
        byteCount >= Self.bytesMin
            || blocks.count > 1 && details?.standing.isTitled == true && details?.standing.parent != nil
    }

    var isMostlyLinks: Bool {
        details?.isPlain == false && byteCount < blocks.count(where: \.leads) * Self.proseBytesMin
    }

    var countsEntries: Bool { blocks.contains { $0.traits.contains(.count) } }

    /// Whether it is small enough for the caches of recent pages.
    var isSmall: Bool { blocks.count + (details?.media.count ?? 0) <= 512 }

    /// Equal for pages with the same title, text, images and selected fields.
    var digest: UInt64 { blocks.reduce(facts) { ($0 ^ $1.hash).scrambled } }

    /// Nil for a page that is too large to compare.
    init?(_ response: borrowing Response, fields: [SiteFieldValue], isWholePage: Bool = false) {
        guard response.documentFormat == nil, !response.isTruncated else { return nil }
        let visible = VisibleText(
            of: response.document, isWholePage ? .wholePage : .mainLessNavigation, ignoring: [])
        guard visible.blocks.count <= Self.blocksMax else { return nil }
        byteCount = visible.text.utf8.count
        facts = Self.hash(of: fields) { [title = response.title] writer in
            writer.field("title", title)
            writer.field("media", visible.media)
        }
        let names = Set(response.url.requestTarget.formDecoded.words)
        blocks = visible.blocks.map { Self.block($0, names: names) }
        var details = Details(title: PageTitle(response.title), fields: Self.hash(of: fields) { _ in })
        details.media = visible.media.prefix(Self.blocksMax).map { $0[...].stableHash }
        if byteCount < Self.bytesMin { details.links = ReturnAddress.hash(without: visible.references) }
        self.details = details
        markCounts(in: visible)
    }

    /// Reads plain text or Markdown. Nil for a text that is too large to compare.
    init?(plain response: borrowing Response, fields: [SiteFieldValue]) {
        guard !response.isTruncated else { return nil }
        let text: [UInt8] = Array(response.text().utf8)
        let lines = text.split(
            separator: UInt8(ascii: "\n"), maxSplits: Self.blocksMax, omittingEmptySubsequences: false)
        guard lines.count <= Self.blocksMax else { return nil }
        var startsParagraph: Bool = true
        blocks = []
        for line in lines {
            let isBlank: Bool = line.allSatisfy(ASCII.isWhitespace)
            if !isBlank { blocks.append(Block(Array(line), traits: startsParagraph ? .leads : [])) }
            startsParagraph = isBlank
        }
        byteCount = text.count
        facts = Self.hash(of: fields) { _ in }
        details = Details(isPlain: true, fields: facts)
    }

    func hasSameBlocks(as other: DocumentText) -> Bool {
        blocks.elementsEqual(other.blocks) { $0.hash == $1.hash }
    }

    /// Whether it has all blocks of `original` in their order, and adds only a few short notes.
    func repeats(_ original: DocumentText) -> Bool {
        guard original.isDistinctive, blocks.count - original.blocks.count <= Self.notesMax
        else { return false }
        var missing = original.blocks[...]
        var addedBytes = 0
        for block in blocks {
            if missing.first?.hash == block.hash {
                missing.removeFirst()
                continue
            }
            guard block.mark & 0xFF != 0 else { return false }
            addedBytes += Int(block.mark & 0xFF)
        }
        return missing.isEmpty && addedBytes * 10 <= original.byteCount
    }

    private static func hash(of fields: [SiteFieldValue], after first: (inout JSONWriter) -> Void) -> UInt64 {
        var writer = JSONWriter()
        writer.beginObject()
        first(&writer)
        for field in fields { field.write(to: &writer) }
        writer.endObject()
        let json = writer.bytes
        return URLFingerprint(json.span).low
    }

    private static func block(_ visible: VisibleText.Block, names: Set<Substring>) -> Block {
        let text = Array(visible.text.drop { $0 == UInt8(ascii: " ") })
        var block = Block(text, traits: visible.hasLink ? .leads : [])
        if visible.isControl, visible.hasMenu || text.count <= controlBytesMax {
            block.traits.insert(.control)
        }
        if visible.hasMenu { block.traits.remove(.number) }
        if text.count <= noteBytesMax, !visible.hasCode, isNote(text, names: names) {
            block.mark |= UInt64(text.count)
        }
        return block
    }

    private mutating func markCounts(in visible: VisibleText) {
        let digits: [UInt8] = Array(String(blocks.count(where: \.leads)).utf8)
        for index in 0..<(blocks.firstIndex(where: \.leads) ?? blocks.count) {
            let text: ArraySlice<UInt8> = visible.blocks[index].text
            guard text.count <= Self.controlBytesMax, text.filter(ASCII.isDigit) == digits else { continue }
            blocks[index].traits.insert(.count)
        }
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

    /// A length of 0 says that the details follow the marks.
    init(_ reader: inout RowReader) throws(RowError) {
        facts = try reader.sortable64()
        let length: Int = try reader.count()
        blocks = []
        for _ in 0..<(try reader.count()) { blocks.append(Block(mark: try reader.sortable64())) }
        byteCount = length == 0 ? try reader.count() : length
        guard length == 0 else { return }
        for index in blocks.indices {
            let word: UInt64 = try reader.sortable64()
            blocks[index].words = UInt32(word >> 32)
            blocks[index].byteCount = UInt16(truncatingIfNeeded: word >> 8)
            blocks[index].traits = Block.Traits(rawValue: UInt8(truncatingIfNeeded: word))
        }
        var details = Details(
            isPlain: try reader.byte() != 0, title: try PageTitle(&reader), heading: try reader.sortable64(),
            language: try reader.sortable64(), fields: try reader.sortable64(), links: try reader.sortable64()
        )
        for _ in 0..<(try reader.count()) { details.media.append(try reader.sortable64()) }
        details.standing = try PageStanding(&reader)
        self.details = details
    }

    func write(to writer: inout RowWriter) {
        writer.sortable(facts)
        writer.number(details == nil ? byteCount : 0)
        writer.number(blocks.count)
        for block in blocks { writer.sortable(block.mark) }
        guard let details else { return }
        writer.number(byteCount)
        for block in blocks {
            let rest: UInt64 = UInt64(block.byteCount) << 8 | UInt64(block.traits.rawValue)
            writer.sortable(UInt64(block.words) << 32 | rest)
        }
        writer.byte(details.isPlain ? 1 : 0)
        details.title.write(to: &writer)
        for word in [details.heading, details.language, details.fields, details.links] {
            writer.sortable(word)
        }
        writer.number(details.media.count)
        for word in details.media { writer.sortable(word) }
        details.standing.write(to: &writer)
    }
}

extension DocumentText.Block {
    fileprivate init(_ text: [UInt8], traits: Traits) {
        let bytes: Span<UInt8> = text.span
        self.init(mark: URLFingerprint(bytes).low << 8, byteCount: UInt16(clamping: bytes.count))
        self.traits = traits
        var (word, index): (UInt64, Int) = (0, 0)
        while index <= bytes.count {
            let byte: UInt8 = index < bytes.count ? bytes[index] : 0
            // These first bytes are those of the punctuation and the icons that a renderer adds.
            let skipped: Int = byte == 0xC2 ? 2 : byte == 0xE2 || byte == 0xEE || byte == 0xEF ? 3 : 0
            if ASCII.isDigit(byte) { self.traits.insert(.number) }
            if ASCII.isLetter(byte) || ASCII.isDigit(byte) || byte >= 0x80 && skipped == 0 {
                word = (word &+ UInt64(ASCII.lowercased(byte))) &* 0x100_0000_01B3
            } else if word != 0 {
                words &+= UInt32(truncatingIfNeeded: exchange(&word, with: 0).scrambled)
            }
            index += max(1, skipped)
        }
    }
}

extension UInt64 {
    /// A hash of the number. Source: the output function of SplitMix64.
    var scrambled: UInt64 {
        let first: UInt64 = (self ^ self >> 30) &* 0xBF58_476D_1CE4_E5B9
        let second: UInt64 = (first ^ first >> 27) &* 0x94D0_49BB_1331_11EB
        return second ^ second >> 31
    }
}

extension Note<DocumentText> {
    /// Set in a site crawl that drops copies.
    static let document: Note = Note()
}
