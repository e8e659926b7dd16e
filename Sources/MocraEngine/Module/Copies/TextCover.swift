/// Decides whether some pages have all of one page's text.
///
/// That each block stands somewhere is not enough, since another product may have this one's price. Each
/// test also needs the blocks to stand in the same context.
struct TextCover {
    private typealias Block = DocumentText.Block

    /// The places that are tried for one block of a list.
    private static let placesMax: Int = 64
    /// The most blocks that one line of a source may become, as a table's row does.
    private static let cellsMax: Int = 16

    private let text: DocumentText
    private let sources: [DocumentText]
    /// Where the sources have each block of the text.
    private var places: [UInt64: [(source: Int, index: Int)]] = [:]

    init(of text: DocumentText, by sources: [DocumentText]) {
        self.text = text
        self.sources = sources
        guard !sources.isEmpty else { return }
        let own: Set<UInt64> = Set(text.blocks.map(\.hash))
        for (number, source) in sources.enumerated() {
            for (index, block) in source.blocks.enumerated() where own.contains(block.hash) {
                guard places[block.hash]?.count ?? 0 < Self.placesMax else { continue }
                places[block.hash, default: []].append((number, index))
            }
        }
    }

    /// The length of the blocks that no source has.
    var newByteCount: Int {
        let lines: [Block] = text.details?.isPlain == true ? unrendered(by: sources) : text.blocks
        return Self.length(of: lines.lazy.filter { places[$0.hash] == nil && !$0.traits.contains(.count) })
    }

    /// Whether the text is that of `original` with other controls, which other pages have too. A new form
    /// may take the place of up to two thirds of it.
    ///
    /// - Parameter mayBePart: Whether any stretch of it will do, if that has no gap.
    func isView(of original: DocumentText, mayBePart: Bool = false) -> Bool {
        let known: Set<UInt64> = Set(original.blocks.map(\.hash))
        var rest: ArraySlice<Block> = original.blocks[...]
        var sharedBytes: Int = 0
        var addsForm: Bool = false
        for block in text.blocks {
            if block.traits.contains(.control) {
                let isTemplate: Bool = !block.traits.contains(.number) && places[block.hash] != nil
                guard isTemplate || known.contains(block.hash) else { return false }
                if !known.contains(block.hash), !block.leads { addsForm = true }
                continue
            }
            guard let index = rest.firstIndex(where: { $0.hash == block.hash }) else { return false }
            if mayBePart, sharedBytes > 0, rest[..<index].contains(where: { !$0.traits.contains(.control) }) {
                return false
            }
            rest = rest[(index + 1)...]
            sharedBytes += Int(block.byteCount)
        }
        let prose: Int = Self.length(of: original.blocks.lazy.filter { !$0.traits.contains(.control) })
        return sharedBytes >= DocumentText.proseBytesMin
            && (mayBePart || (addsForm ? 3 : 1) * sharedBytes >= prose)
            && Set(text.details?.media ?? []).isSubset(of: original.details?.media ?? [])
    }

    /// Whether the text is plain, and `original` is rendered from it.
    func isSource(of original: DocumentText) -> Bool {
        // A home page or a longer page only quotes it.
        guard let details = original.details, !details.isPlain, details.standing.parent != nil,
            2 * text.byteCount > original.byteCount
        else { return false }
        let rest: [Block] = unrendered(by: [original])
        // Markup, such as a directive, stands in other sources too.
        return rest.allSatisfy { !$0.traits.contains(.number) && places[$0.hash] != nil }
            && 2 * Self.length(of: rest) < Self.length(of: text.blocks)
    }

    /// Whether the text is a list, and a source has each of its entries. An entry runs from link to link.
    var isList: Bool {
        let blocks: [Block] = text.blocks
        guard blocks.contains(where: \.leads) ? !sources.contains(where: isVariant(of:)) : isEmptyList,
            Set(text.details?.media ?? []).isSubset(of: sources.lazy.flatMap { $0.details?.media ?? [] })
        else { return false }
        guard !blocks.indices.contains(where: isContradicted) else { return false }
        var start: Int = 0
        while start < blocks.count {
            if blocks[start].traits.contains(.count) {
                start += 1
                continue
            }
            let lengths: [Int] = (places[blocks[start].hash] ?? []).map { run(from: start, at: $0) }
            guard let length = lengths.max(), length > 0, !isQuoted(blocks[start..<start + length]) else {
                return false
            }
            start += length
        }
        return true
    }

    /// Whether an entry begins here that the pages with its title have too, each once and with other details.
    private func isContradicted(at index: Int) -> Bool {
        guard text.blocks[index].leads else { return false }
        let found = (places[text.blocks[index].hash] ?? []).filter {
            sources[$0.source].details?.title.whole == text.details?.title.whole
        }
        return !found.isEmpty && Set(found.map(\.source)).count == found.count
            && found.allSatisfy { run(from: index, at: $0) == 0 }
    }

    /// Whether it counts no entries, where a source with its title counts some.
    private var isEmptyList: Bool {
        text.countsEntries
            && sources.contains {
                $0.details?.title.whole == text.details?.title.whole && $0.countsEntries
                    && $0.blocks.count(where: \.leads) > 1
            }
    }

    /// How many blocks agree with a source's, up to where an entry ends in either.
    private func run(from start: Int, at place: (source: Int, index: Int)) -> Int {
        let own: ArraySlice<Block> = text.blocks[start...]
        let other: ArraySlice<Block> = sources[place.source].blocks[place.index...]
        func endsEntry(_ blocks: ArraySlice<Block>, after count: Int) -> Bool {
            count == blocks.count
                || !blocks[blocks.startIndex + count].traits.isDisjoint(with: [.leads, .count])
        }
        var (count, length): (Int, Int) = (0, 0)
        for (one, another) in zip(own, other) {
            guard one.hash == another.hash else { break }
            count += 1
            if endsEntry(own, after: count) || endsEntry(other, after: count) { length = count }
        }
        return length
    }

    /// Whether the page is about this run, which another page only quotes.
    private func isQuoted(_ run: ArraySlice<Block>) -> Bool {
        // A menu for sorting may be longer than a list's only entry.
        let length: Int = Self.length(of: run.lazy.filter { !$0.traits.contains(.control) })
        return 2 * length > text.byteCount
            && length >= DocumentText.proseBytesMin * max(1, run.count(where: \.leads))
    }

    /// Whether it has the title and the links of `other`, but says something else about them.
    private func isVariant(of other: DocumentText) -> Bool {
        guard text.details?.title.whole == other.details?.title.whole,
            text.blocks.filter(\.leads).map(\.hash) == other.blocks.filter(\.leads).map(\.hash)
        else { return false }
        return !text.hasSameBlocks(as: other)
    }

    /// The lines with words that are in no HTML page of `pages`, alone or with their paragraph.
    private func unrendered(by pages: [DocumentText]) -> [Block] {
        var sums: Set<UInt32> = [0]
        for page in pages where page.details?.isPlain == false {
            for start in page.blocks.indices {
                var sum: UInt32 = 0
                for block in page.blocks[start...].prefix(Self.cellsMax) {
                    sum &+= block.words
                    sums.insert(sum)
                }
            }
        }
        var lines: [Block] = []
        var rest: ArraySlice<Block> = text.blocks[...]
        while !rest.isEmpty {
            let paragraph = rest[..<(rest.dropFirst().firstIndex(where: \.leads) ?? rest.endIndex)]
            rest = rest[paragraph.endIndex...]
            guard !sums.contains(paragraph.reduce(0) { $0 &+ $1.words }) else { continue }
            lines += paragraph.filter { !sums.contains($0.words) }
        }
        return lines
    }

    private static func length(of blocks: some Sequence<Block>) -> Int {
        blocks.reduce(0) { $0 + Int($1.byteCount) }
    }
}
