import MocraFastPath

/// Writes one WARC file, which starts with a `warcinfo` record, and its index.
///
/// Isolation: one thread at a time.
package struct WARCFiles: ~Copyable {
    package struct Options: Sendable {
        /// Extra fields for each file's `warcinfo` record.
        package var facts: [(name: String, value: String)] = []
        /// Whether the file stays in the page cache, because it is about to be read.
        package var keepsPageCache: Bool = false

        package init(facts: [(name: String, value: String)] = []) { self.facts = facts }
    }

    /// The longest torn tail that a crash can leave, besides a spooled body. Recovery never truncates more.
    static let tornBytesMax = 64 << 20
    /// About the most of an index that a stop sorts, or a resume reads.
    static let quickIndexBytes: Int = 4 << 20
    /// How many appended bytes wait for a commit, at most.
    private static let bufferBytes: Int = 1 << 20

    private let path: String
    private var options: Options
    private let file: JSONLinesFile
    private let index: JSONLinesFile
    private let indexedFile: WARCIndex.File
    private let committer: WARCCommitter
    /// Length of the file, with the records that are not written yet.
    private var offset: Int
    private var unwritten: [[UInt8]] = []
    private var unwrittenBytes: Int = 0
    /// Those of the records since the last commit.
    private var indexLines: [UInt8] = []

    /// Opens the archive. With `appending`, it is truncated after its last complete record. Otherwise the
    /// first page replaces it.
    ///
    /// Errors: `SinkError`; `unfit` if the file is not WARC or is corrupt before its tail.
    package init(path: String, appending: Bool, _ options: Options, after stored: IndexCheckpoint? = nil)
        throws(SinkError)
    {
        let file = try JSONLinesFile(path: path, appending: appending, takesFrames: true)
        let index = try JSONLinesFile(path: Self.indexPath(path), appending: appending)
        let valid = try stored?.matches(ExistingFile(index.path)) == true ? stored : nil
        offset = appending ? try Self.recover(path, file, index, after: valid) : 0
        self.path = path
        self.options = options
        self.file = file
        self.index = index
        indexedFile = WARCIndex.File(name: Self.name(path))
        committer = WARCCommitter(file, index: index, keepsPageCache: options.keepsPageCache)
    }

    /// `pages.cdxj` for `pages.warc.gz`.
    package static func indexPath(_ path: String) -> String {
        var path = Substring(path.dropLast(OutputCompression(path: path).suffix.count))
        if path.lowercased().hasSuffix(".warc") { path.removeLast(5) }
        return path + ".cdxj"
    }

    /// The length of the current file.
    package var byteCount: Int { offset }

    var indexByteCount: Int { index.length }
    var checkpoint: IndexCheckpoint? { committer.checkpoint }

    /// Adds `warcinfo` fields for files that have not been started yet.
    mutating func tell(_ facts: [(name: String, value: String)]) {
        options.facts += facts
    }

    /// False for a pipe.
    var isRegular: Bool { file.isRegular }

    /// The `FileEnd.digest` of the appended records.
    mutating func endDigest() throws(SinkError) -> UInt64 {
        try flush()
        return try file.endDigest()
    }

    // MARK: Writing

    /// Appends the `warcinfo` record to an empty file.
    mutating func start(with encoder: ArchiveEncoder) throws(SinkError) {
        if offset == 0 { try write(encoder.bytes(of: info(id: encoder.nextID()))) }
    }

    /// Appends the records of a page; they reach the file with the next `commit`.
    package mutating func append(_ page: EncodedPage, from encoder: ArchiveEncoder) throws(SinkError) {
        try start(with: encoder)
        if let failure = page.response.failure { throw .unreadableSpool(failure, for: path) }
        let page = encoder.confirm(page)
        let start = offset
        if let spooled = page.spooled {
            try spooled.write(path: path) { piece throws(SinkError) in if !piece.isEmpty { try write(piece) }
            }
        } else {
            try write(page.bytes?.answer)
        }
        if let entry = page.indexEntry {
            indexLines += entry.line(offset: start, length: offset - start, file: indexedFile)
        }
        try write(page.bytes?.others)
    }

    /// Writes the appended records. Another thread then syncs them if `isDurable`, and indexes them.
    ///
    /// - Parameter record: As in `WARCCommitter.Batch`.
    /// - Parameter onEnd: Gets the result on that thread, unless this call throws.
    package mutating func startCommit(
        isDurable: Bool, record: (@Sendable (IndexCheckpoint?) -> SinkError?)? = nil,
        onEnd: (@Sendable (SinkError?) -> Void)? = nil
    ) throws(SinkError) {
        try flush()
        let lines = exchange(&indexLines, with: [])
        committer.submit(
            .init(indexLines: lines, length: offset, isDurable: isDurable, record: record, onEnd: onEnd))
    }

    /// As `startCommit`, but waits for the end of this commit and all earlier ones.
    mutating func commit(isDurable: Bool) throws(SinkError) {
        do throws(SinkError) {
            try startCommit(isDurable: isDurable)
        } catch {
            try committer.wait()
            throw error
        }
        try committer.wait()
    }

    /// Renews `checkpoint` if it is due. Call it after `commit`.
    func advanceCheckpoint() throws(SinkError) { try committer.advanceCheckpoint(length: offset) }

    package mutating func close(sortingIndex: Bool = true) throws(SinkError) {
        try commit(isDurable: false)
        try file.close()
        if !sortingIndex { _ = try index.commit() }
        try index.close()
        if sortingIndex { try LineSorter().sort(index.path) }
        try committer.setCheckpoint(length: offset)
    }

    private mutating func write(_ bytes: [UInt8]?) throws(SinkError) {
        guard let bytes else { throw .cannotWrite(path: path, reason: "out of memory for compression") }
        unwritten.append(bytes)
        unwrittenBytes += bytes.count
        offset += bytes.count
        if unwrittenBytes >= Self.bufferBytes || unwritten.count == GatheredWrite.piecesMax { try flush() }
    }

    private mutating func flush() throws(SinkError) {
        unwrittenBytes = 0
        try file.write(frames: exchange(&unwritten, with: []))
    }

    private func info(id: UUIDv7) -> WARCRecord {
        let block = WARCRecord.block(
            [
                ("software", "mocra/\(Release.version)"), ("format", "WARC File Format 1.1"),
                (
                    "conformsTo",
                    "http://iipc.github.io/warc-specifications/specifications/warc-format/warc-1.1/"
                ),
            ] + options.facts)
        var record = WARCRecord(.warcinfo, id: id, date: .now(), block: block)
        record.fields += [
            ("WARC-Filename", Self.name(file.path)), ("Content-Type", "application/warc-fields"),
        ]
        return record
    }

    private static func name(_ path: String) -> String {
        path.split(separator: "/").last.map(String.init) ?? path
    }

    // MARK: After a crash

    /// Truncates a torn last record and completes the index, reading only unindexed records. Returns the
    /// file's length.
    private static func recover(
        _ path: String, _ file: JSONLinesFile, _ index: JSONLinesFile, after checkpoint: IndexCheckpoint?
    ) throws(SinkError) -> Int {
        let indexedFile = WARCIndex.File(name: name(path))
        let known = try WARCIndex.end(ofFile: index.path, for: indexedFile, after: checkpoint)
        let length = file.length
        // An index that points past the end belongs to another file, and is rebuilt.
        let isRight = known.offset <= length
        try index.rewind(to: UInt64(isRight ? known.bytes : 0))
        var end = isRight ? known.offset : 0
        do throws(WARCError) {
            // The index needs only each record's headers.
            var reader = try WARCReader(path: path, from: end, blockBytesMax: 64 << 10)
            while let entry = try reader.next() {
                guard let length = entry.length else { break }
                end = entry.offset + length
                let line = WARCIndex.Entry(entry.record)?
                    .line(offset: entry.offset, length: length, file: indexedFile)
                if let line {
                    do throws(SinkError) { try index.write(line) } catch {
                        throw .cannotRead(path: index.path, reason: "\(error)")
                    }
                }
            }
        } catch {
            // Never truncate a file that is not WARC at all.
            let isTorn = if case .truncated = error { true } else { end > 0 }
            let start = try ExistingFile(path).read(end..<min(length, end + SpooledRecord.headsBytesMax))
            guard isTorn, length - end <= tornBytesMax + SpooledRecord.storedBytesMax(ofRecordAt: start)
            else {
                throw .unfit(path: path, reason: "\(error)")
            }
        }
        try file.rewind(to: UInt64(end))
        return end
    }
}
