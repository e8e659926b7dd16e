// Writes WARC files, with an index beside each file.

import MocraFastPath

/// Writes an archive as one file or as rotated files, each starting with a `warcinfo` record.
///
/// Isolation: one thread at a time.
package struct WARCFiles: ~Copyable {
    package struct Options: Sendable {
        /// The size at which to rotate; nil for a single, unnumbered file.
        var rotateBytes: Int?
        /// Extra fields for each file's `warcinfo` record.
        package var facts: [(name: String, value: String)] = []

        package init(rotateBytes: Int? = nil, facts: [(name: String, value: String)] = []) {
            (self.rotateBytes, self.facts) = (rotateBytes, facts)
        }
    }

    /// The longest torn tail that a crash can leave. Recovery never truncates more.
    static let tornBytesMax = 64 << 20

    private let path: String
    private var options: Options
    private let numbered: NumberedFiles?
    private var number: Int
    private var file: JSONLinesFile
    private var index: JSONLinesFile
    private var indexedFile: WARCIndex.File
    /// Length of the file.
    private var offset: Int
    private var hasOldFiles: Bool

    /// Opens the archive. With `appending`, it is truncated after its last complete record. Otherwise the
    /// first page replaces it.
    ///
    /// Errors: `SinkError`; `unfit` if the file is not WARC or is corrupt before its tail.
    package init(path: String, appending: Bool, _ options: Options) throws(SinkError) {
        let numbered = options.rotateBytes.map { _ in NumberedFiles(path) }
        try numbered?.requireNoOtherWriter()
        let number = numbered.map { appending ? $0.numbers().last ?? 1 : 1 } ?? 0
        let place = numbered?.path(number) ?? path
        let file = try Self.open(place, appending: appending)
        let index = try JSONLinesFile(path: Self.indexPath(place), appending: appending)
        let offset = appending ? try Self.recover(place, file, index) : 0
        (self.path, self.options, self.numbered, self.number) = (path, options, numbered, number)
        (self.file, self.index, self.offset) = (file, index, offset)
        indexedFile = WARCIndex.File(name: Self.name(place))
        hasOldFiles = numbered != nil && !appending
    }

    private static func open(_ path: String, appending: Bool) throws(SinkError) -> JSONLinesFile {
        try JSONLinesFile(path: path, appending: appending, bufferBytes: 1 << 20, takesFrames: true)
    }

    /// `pages.cdxj` for `pages.warc.gz`.
    package static func indexPath(_ path: String) -> String {
        var path = Substring(path.dropLast(OutputCompression(path: path).suffix.count))
        if path.lowercased().hasSuffix(".warc") { path.removeLast(5) }
        return path + ".cdxj"
    }

    /// The length of the current file.
    package var byteCount: Int { offset }

    /// Adds `warcinfo` fields for files that have not been started yet.
    mutating func tell(_ facts: [(name: String, value: String)]) {
        options.facts += facts
    }

    // MARK: Writing

    /// Appends the records of a page; they reach the file with the next `commit`.
    package mutating func append(_ page: EncodedPage, from encoder: ArchiveEncoder) throws(SinkError) {
        if let limit = options.rotateBytes, offset >= limit { try beginNext() }
        if hasOldFiles, let numbered {
            hasOldFiles = false
            for files in [numbered, NumberedFiles(Self.indexPath(path))] {
                guard files.remove(after: number) == nil else {
                    throw .cannotWrite(
                        path: path, reason: "a file from an earlier crawl could not be removed")
                }
            }
        }
        if offset == 0 { try write(encoder.bytes(of: info(id: encoder.nextID()))) }
        let page = encoder.confirm(page)
        let start = offset
        try write(page.bytes?.answer)
        if let entry = page.indexEntry {
            try index.write(entry.line(offset: start, length: offset - start, file: indexedFile))
        }
        try write(page.bytes?.others)
    }

    /// Writes the appended records, and syncs them if `isDurable`.
    package mutating func commit(isDurable: Bool) throws(SinkError) {
        if isDurable { _ = try file.commit() } else { try file.flush() }
        // Write the index second, so that it never refers to a missing record.
        try index.flush()
    }

    /// Closes the archive and sorts its index.
    package mutating func close() throws(SinkError) {
        try file.close()
        try index.close()
        try LineSorter().sort(index.path)
    }

    private mutating func beginNext() throws(SinkError) {
        guard let numbered else { preconditionFailure("a file without a number has no next one") }
        // Sync first, because the next file's revisit records may refer to this one.
        _ = try file.commit()
        try close()
        number += 1
        file = try Self.open(numbered.path(number), appending: false)
        index = try JSONLinesFile(path: Self.indexPath(numbered.path(number)))
        indexedFile = WARCIndex.File(name: Self.name(file.path))
        offset = 0
    }

    private mutating func write(_ bytes: [UInt8]?) throws(SinkError) {
        guard let bytes else { throw .cannotWrite(path: path, reason: "out of memory for compression") }
        try file.write(bytes)
        offset += bytes.count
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
        _ path: String, _ file: JSONLinesFile, _ index: JSONLinesFile
    ) throws(SinkError) -> Int {
        let known = try WARCIndex.end(ofFile: index.path)
        let length = file.length
        // An index that points past the end belongs to another file, and is rebuilt.
        let isRight = known.offset <= length
        try index.rewind(to: UInt64(isRight ? known.bytes : 0))
        let indexedFile = WARCIndex.File(name: name(path))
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
            guard isTorn, length - end <= tornBytesMax else {
                throw .unfit(path: path, reason: "\(error)")
            }
        }
        try file.rewind(to: UInt64(end))
        return end
    }
}
