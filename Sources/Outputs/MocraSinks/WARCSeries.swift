import MocraFastPath

/// Writes a local archive, as one file or as numbered parts, and keeps the run's record of it current.
///
/// A file gets no page before the record has its `warcinfo`, so a resume can tell it from any other archive.
///
/// Isolation: one thread at a time.
struct WARCSeries: ~Copyable {
    let files: OutputFiles
    private var options: WARCFiles.Options
    /// Nil between two parts.
    private var part: WARCFiles?
    private var number: Int = 0
    private var hasBegun: Bool = false
    private(set) var hasSkippedSort: Bool = false

    /// Changes no existing file before the first page, or `resume`.
    init(_ files: OutputFiles, _ options: WARCFiles.Options) throws(SinkError) {
        try files.requireNoOtherWriter()
        let isPostponed = files.canOpenLater || files.isAppending && OutputFiles.exists(files.path)
        var first: WARCFiles?
        if !isPostponed { first = try WARCFiles(path: files.path(1), appending: files.isAppending, options) }
        self.files = files
        self.options = options
        part = first
    }

    /// Adds `warcinfo` fields for files that have not been started yet.
    mutating func tell(_ facts: [(name: String, value: String)]) {
        options.facts += facts
        part?.tell(facts)
    }

    // MARK: Resuming

    /// As `FileSink.check`. Whole records after the recorded end stay, so only a torn one is cut.
    static func check(_ claim: OutputClaim, of files: OutputFiles) throws(SinkError) {
        let file = try ExistingFile(files.path(claim.end.number))
        try file.require(claim.end)
        guard !claim.mayBeAhead else { return }
        if let last = files.numbered?.numbers().last, last > claim.end.number {
            throw .foreign(files.path(last))
        }
        var end = claim.end.length
        guard file.size > end else { return }
        var records = 0
        do throws(WARCError) {
            var reader = try WARCReader(path: file.path, from: end, blockBytesMax: 64 << 10)
            while claim.end.length > 0 || records < 2, let entry = try reader.next(),
                let length = entry.length
            {
                end = entry.offset + length
                records += 1
            }
        } catch {
            // The bytes from `end` on are judged below.
        }
        if claim.end.length == 0, records > 1 { throw .foreign(file.path) }
        let isGzip = OutputCompression(path: file.path) == .gzip
        let magic: [UInt8] = isGzip ? [0x1F, 0x8B, 0x08] : Array("WARC/".utf8)
        // After a power cut, the blocks that were never written read as zeros.
        let rest = try file.read(end..<end + magic.count).prefix { $0 != 0 }
        guard magic.starts(with: rest) else { throw .foreign(file.path, after: end) }
    }

    mutating func resume(at end: FileEnd) throws(SinkError) {
        part = nil
        try begin(at: max(end.number, files.numbered?.numbers().last ?? 0))
    }

    private mutating func begin(at number: Int) throws(SinkError) {
        self.number = number
        if number > 1 { part = nil }
        if part == nil, number <= 1 || OutputFiles.exists(files.path(number)) {
            part = try WARCFiles(path: files.path(number), appending: true, options, after: files.end?.index)
        }
        if part?.byteCount ?? 0 > 0 { files.noteContent() }
        try files.begin(at: number)
        if let numbered = files.numbered {
            for series in [numbered, NumberedFiles(WARCFiles.indexPath(files.path))] {
                guard series.remove(after: number) == nil else {
                    throw .cannotWrite(
                        path: files.path, reason: "a file from an earlier crawl could not be removed")
                }
            }
        }
        try recordBoundary(isDurable: true)
        hasBegun = true
    }

    // MARK: Writing

    mutating func append(_ page: EncodedPage, from encoder: ArchiveEncoder) throws(SinkError) {
        if !hasBegun { try begin(at: files.firstNumber()) }
        try finishPartIfFull()
        if part == nil {
            guard try ExistingFile(files.path(number)).size == 0 else { throw .foreign(files.path(number)) }
            part = try WARCFiles(path: files.path(number), appending: false, options)
        }
        if part?.byteCount == 0 {
            try part?.start(with: encoder)
            try recordBoundary(isDurable: true)
        }
        files.noteContent()
        try part?.append(page, from: encoder)
    }

    /// As `WARCFiles.startCommit`. The run's record has the new end before `onEnd` is called.
    mutating func startCommit(isDurable: Bool, onEnd: @escaping @Sendable (SinkError?) -> Void)
        throws(SinkError)
    {
        guard part != nil else { return onEnd(nil) }
        guard let end = try recordedEnd() else {
            try part?.startCommit(isDurable: isDurable, onEnd: onEnd)
            return
        }
        let record: @Sendable (IndexCheckpoint?) -> SinkError? = { [files] checkpoint in
            var end = end
            end.index = checkpoint
            files.committed(end)
            return files.onUpdate.callback?(.progress)
        }
        try part?.startCommit(isDurable: isDurable, record: record, onEnd: onEnd)
    }

    /// - Parameter hasFailed: Whether the open part may end in a torn record, and so is not finished.
    /// - Parameter isInterrupted: Whether a large index may stay unsorted until a resume ends.
    mutating func close(hasFailed: Bool, isInterrupted: Bool = false) throws(SinkError) {
        guard !hasFailed else {
            if hasBegun { try part?.close() }
            return
        }
        if !hasBegun { try begin(at: files.firstNumber()) }
        if files.endPart() { try finishPartIfFull() } else { try recordBoundary(isDurable: false) }
        let isLarge = files.end != nil && part?.indexByteCount ?? 0 > WARCFiles.quickIndexBytes
        let skipsSort = isLarge && isInterrupted
        try part?.close(sortingIndex: !skipsSort)
        hasSkippedSort = skipsSort
        if isLarge, var end = files.end {
            end.index = part?.checkpoint
            files.committed(end)
            try files.store(.boundary)
        }
        try files.close()
    }

    mutating func finishPartIfFull() throws(SinkError) {
        guard let bytes = part?.byteCount, files.isFull(bytes: bytes) else { return }
        // The next part's revisit records may refer to this one.
        try part?.commit(isDurable: true)
        try part?.close()
        part = nil
        var index = try LineBlocks(path: WARCFiles.indexPath(files.path(number)), blockBytes: 1 << 20)
        var responses = 0
        while let block = try index.next() { responses += block.count { $0 == UInt8(ascii: "\n") } }
        files.finished(FinishedPart(number: number, items: responses, bytes: bytes))
        number += 1
        try recordBoundary(isDurable: true)
        try files.announce()
    }

    private mutating func recordBoundary(isDurable: Bool) throws(SinkError) {
        try part?.commit(isDurable: isDurable)
        guard var end = try recordedEnd() else { return }
        try part?.advanceCheckpoint()
        end.index = part?.checkpoint
        files.committed(end)
        try files.store(.boundary)
    }

    /// The end of the appended records. Nil if no run keeps a record of it.
    private mutating func recordedEnd() throws(SinkError) -> FileEnd? {
        guard files.onUpdate.callback != nil, part?.isRegular != false else { return nil }
        var end = FileEnd(number: number, length: part?.byteCount ?? 0)
        end.digest = try part?.endDigest() ?? 0
        return end
    }
}
