import MocraFastPath

/// Iterates over a WARC file's responses, pairing each with its metadata record.
package struct ArchivedAnswers: ~Copyable {
    package struct Answer: Sendable {
        /// `response`, `revisit`, `resource`, or a `conversion` to text, as in a WET file.
        package var record: WARCRecord
        /// Nil in archives that mocra did not write.
        package var facts: ArchivedFacts?
        /// The fields of the file's `warcinfo` record.
        package var crawl: [(name: String, value: String)]
        package var place: Location
        /// As `WARCReader.Entry.length`.
        package var length: Int?
        /// Whether the reader has kept only the start of its block.
        package var isCut: Bool = false
    }

    package struct Location: Sendable, Hashable {
        var path: String
        package var offset: Int
        /// The position among the responses that share a gzip member.
        var index = 0
    }

    /// How much of a record a replay keeps.
    package static let blockBytesMax: Int = min(1 << 30, max(64 << 20, ResourcePlan.process.bodyBytes))
    /// How many of a file's damaged sections are described.
    private static let damageMax: Int = 1_000

    private let path: String
    private var reader: WARCReader
    private var crawl: [(name: String, value: String)] = []
    /// The last response read, held back in case its metadata record follows.
    private var waiting: Answer?
    private var lastPlace: Location?
    /// Set once the file is found to be truncated. Earlier records remain valid.
    package private(set) var truncation: WARCError?
    /// The first damaged sections that were skipped, and the number of all of them.
    package private(set) var damage: [WARCError] = []
    package private(set) var damageCount = 0
    /// Whether it has read an intact record of any type.
    package private(set) var hasRecords: Bool = false

    /// - Parameters:
    ///   - offset: Where a record begins. Nil for a pass over the whole file.
    ///   - skims: As for `WARCReader`.
    package init(path: String, from offset: Int? = nil, blockBytesMax: Int, skims: Bool = false)
        throws(WARCError)
    {
        self.path = path
        reader = try WARCReader(
            path: path, from: offset ?? 0, blockBytesMax: blockBytesMax, readsAhead: offset == nil,
            skims: skims)
    }

    /// For a pass over a whole source.
    package init(_ source: ArchiveSource, _ input: ArchiveSource.Input) throws(WARCError) {
        path = source.path
        reader = try WARCReader(
            path: input.descriptor == nil ? source.path : source.name, blockBytesMax: Self.blockBytesMax,
            readsAhead: true,
            stream: input.descriptor)
    }

    /// Reads a record again.
    static func record(at place: Location) throws(WARCError) -> WARCRecord? {
        var answers = try ArchivedAnswers(path: place.path, from: place.offset, blockBytesMax: blockBytesMax)
        for _ in 0..<place.index { _ = try answers.next() }
        return try answers.next()?.record
    }

    /// Returns the next response, or nil at the end.
    ///
    /// Errors: the file cannot be read, or is not an archive.
    package mutating func next() throws(WARCError) -> Answer? {
        while let entry = try nextEntry() {
            let record = entry.record
            hasRecords = true
            switch record.kind {
            case .conversion where record.field("Content-Type")?.lowercased().hasPrefix("text/") != true:
                break
            case .response, .revisit, .resource, .conversion:
                // Crawlers also store DNS lookups, logs and screenshots under these types.
                guard record.url?.lowercased().hasPrefix("http") ?? !record.isBare else {
                    continue
                }
                var place = Location(path: path, offset: entry.offset)
                if let lastPlace, lastPlace.offset == place.offset { place.index = lastPlace.index + 1 }
                lastPlace = place
                let answer = waiting
                waiting = Answer(
                    record: record, crawl: crawl, place: place, length: entry.length, isCut: entry.isCut)
                if entry.isCut { waiting?.record.fields.append(("WARC-Truncated", "length")) }
                if let answer { return answer }
            case .metadata:
                let id = waiting?.record.field("WARC-Record-ID")
                guard let id, record.field("WARC-Concurrent-To") == id else { continue }
                waiting?.facts = ArchivedFacts(WARCRecord.fields(ofBlock: Array(record.block)))
            case .warcinfo: crawl = WARCRecord.fields(ofBlock: Array(record.block))
            case .request, .continuation, nil: break
            }
        }
        return waiting.take()
    }

    private mutating func nextEntry() throws(WARCError) -> WARCReader.Entry? {
        let (entry, skipped) = try reader.nextIntact()
        if case .truncated = skipped {
            truncation = skipped
        } else if let skipped {
            damageCount += 1
            if damage.count < Self.damageMax { damage.append(skipped) }
        }
        return entry
    }
}
