// The streaming sitemap parser. It decompresses, decodes, and detects the format from the first character.

import MocraFastPath

/// Why parsing stopped. The entries that were already reported remain valid.
package enum SitemapError: Error, Sendable, Equatable, CustomStringConvertible {
    /// Its gzip data is damaged.
    case corrupt
    /// Its decompression ratio exceeds the limit.
    case bomb
    /// There is not enough memory to decompress it.
    case memory

    package var description: String {
        switch self {
        case .corrupt: "the sitemap's gzip data is corrupt"
        case .bomb: "the sitemap expands beyond the decompression ratio"
        case .memory: "not enough memory to decompress the sitemap"
        }
    }
}

/// Reads sitemaps, sitemap indexes, RSS, Atom and JSON feeds, and lists of URLs, with or without gzip.
///
/// Whatever the bytes, memory and time are bounded by `SitemapLimits` and the size of the input.
///
/// Ownership: owns the decompressor. Isolation: one thread at a time.
/// Source: the sitemap protocol (sitemaps.org), RSS 2.0, RFC 4287.
package struct SitemapParser: ~Copyable {
    private enum Packing { case unknown, none, gzip }
    private enum Content { case unknown, xml, text, json }

    private let limits: SitemapLimits
    private var packing = Packing.unknown
    private var inflater: GzipInflater?
    private var decoder = SitemapDecoder()
    private var scanner: SitemapScanner
    private var reader: SitemapReader
    private var json: JSONFeed
    private var content = Content.unknown
    /// The first bytes, until two of them tell whether they are gzip.
    private var head: [UInt8] = []
    /// The current line of a text.
    private var line: [UInt8] = []
    private var isLineTooLong = false
    private var decodedBytes = 0
    private var report = SitemapReport()
    /// Set by a limit or an error. Further input is ignored.
    private var isOver = false
    /// Whether one of `SitemapLimits` ended the reading.
    package private(set) var isLimited = false

    /// - Parameter isJSONFeed: Without it, JSON has entries only after a feed's `version`.
    package init(_ limits: SitemapLimits = SitemapLimits(), isJSONFeed: Bool = false) {
        json = JSONFeed(limits, isFeed: isJSONFeed)
        self.limits = limits
        scanner = SitemapScanner(valueBytesMax: limits.locationBytesMax + 1)
        reader = SitemapReader(limits)
    }

    // MARK: Events

    /// Parses the next bytes, and calls `found` with each entry that they complete.
    package mutating func feed(_ piece: Span<UInt8>, _ found: (SitemapEntry) -> Void) throws(SitemapError) {
        // Work in chunks, so that a large compressed input is never decompressed at once.
        var start = 0
        while start < piece.count, !isOver {
            let end = min(start + 16_384, piece.count)
            try take(piece.extracting(start..<end), found)
            start = end
        }
    }

    /// Ends the input, and calls `found` with the remaining entries.
    ///
    /// - Parameter isWhole: False if the download was truncated, so that the last line may be a partial URL.
    package mutating func finish(
        isWhole: Bool = true, _ found: (SitemapEntry) -> Void
    ) throws(SitemapError) -> SitemapReport {
        if !isWhole { report.isTruncated = true }
        if packing == .unknown, !isOver {
            packing = .none
            let all = head
            try unpacked(all.span, found)
        }
        if packing == .gzip, !isOver { try finishInflating(found) }
        if !isOver {
            var text: [UInt8] = []
            decoder.finish(into: &text)
            read(text, found)
            readEnd(found)
        }
        report.skipped += reader.skipped
        report.format = content == .text ? .text : reader.format ?? .unknown
        if content == .json, json.isFeed { report.format = .json }
        return report
    }

    // MARK: Decompression

    private mutating func take(_ piece: Span<UInt8>, _ found: (SitemapEntry) -> Void) throws(SitemapError) {
        switch packing {
        case .none: try unpacked(piece, found)
        case .gzip: try inflate(piece, found)
        case .unknown:
            unsafe piece.withUnsafeBufferPointer { unsafe head.append(contentsOf: $0) }
            guard head.count >= 2 else { return }
            let all = head
            head = []
            if all[0] == 0x1F, all[1] == 0x8B {
                packing = .gzip
                do throws(GzipInflaterError) {
                    inflater = try GzipInflater(
                        decodedBytesMax: limits.decodedBytesMax, ratioMax: limits.ratioMax)
                } catch {
                    throw fail(error)
                }
            } else {
                packing = .none
            }
            try take(all.span, found)
        }
    }

    private mutating func inflate(
        _ piece: Span<UInt8>, _ found: (SitemapEntry) -> Void
    ) throws(SitemapError) {
        // Use smaller chunks here, because 16 KiB can expand to megabytes within the ratio limit.
        var start = 0
        while start < piece.count, !isOver {
            let end = min(start + 1_024, piece.count)
            var bytes: [UInt8] = []
            var failure: GzipInflaterError?
            do throws(GzipInflaterError) {
                try inflater?.feed(piece.extracting(start..<end), into: &bytes)
            } catch {
                failure = error
            }
            try unpacked(bytes.span, found)
            if let failure { throw fail(failure) }
            if inflater?.isCut == true { cut() }
            start = end
        }
    }

    private mutating func finishInflating(_ found: (SitemapEntry) -> Void) throws(SitemapError) {
        var bytes: [UInt8] = []
        do throws(GzipInflaterError) {
            if try inflater?.finish(into: &bytes) == false { report.isTruncated = true }
        } catch {
            throw fail(error)
        }
        try unpacked(bytes.span, found)
    }

    private mutating func fail(_ error: GzipInflaterError) -> SitemapError {
        isOver = true
        report.isTruncated = true
        return switch error {
        case .corrupt: .corrupt
        case .bomb: .bomb
        case .memory: .memory
        }
    }

    /// Stops at a limit. The entries found so far remain valid.
    private mutating func cut() {
        isLimited = true
        isOver = true
        report.isTruncated = true
    }

    // MARK: Content

    private mutating func unpacked(
        _ bytes: Span<UInt8>, _ found: (SitemapEntry) -> Void
    ) throws(SitemapError) {
        let room = limits.decodedBytesMax - decodedBytes
        let isCut = bytes.count > room
        let taken = bytes.extracting(0..<min(bytes.count, room))
        decodedBytes += taken.count
        var text: [UInt8] = []
        decoder.feed(taken, into: &text)
        read(text, found)
        if isCut { cut() }
    }

    private mutating func read(_ text: [UInt8], _ found: (SitemapEntry) -> Void) {
        var index: Int = 0
        while index < text.count, !isOver {
            let byte: UInt8 = text[index]
            switch content {
            case .xml: return scan(text.span.extracting(droppingFirst: index), found)
            case .text: lineByte(byte, found)
            case .json: jsonByte(byte, found)
            case .unknown where !ASCII.isWhitespace(byte):
                content = byte == UInt8(ascii: "{") ? .json : byte == UInt8(ascii: "<") ? .xml : .text
                continue
            case .unknown: break
            }
            index += 1
        }
    }

    private mutating func jsonByte(_ byte: UInt8, _ found: (SitemapEntry) -> Void) {
        switch json.read(byte) {
        case .entry(let entry): hand(entry, found)
        case .unusable: report.skipped += 1
        case nil: break
        }
    }

    private mutating func readEnd(_ found: (SitemapEntry) -> Void) {
        switch content {
        case .xml:
            var entries: [SitemapEntry] = []
            scanner.finish { reader.take($0) { entries.append($0) } }
            for entry in entries { hand(entry, found) }
            if scanner.isInMarkup || reader.isInEntry { report.isTruncated = true }
            reader.finish()
        case .text: if !report.isTruncated { endLine(found) }
        case .json: if json.isFeed, json.isCut { report.isTruncated = true }
        case .unknown: break
        }
    }

    private mutating func scan(_ bytes: Span<UInt8>, _ found: (SitemapEntry) -> Void) {
        let room: Int = limits.entriesMax - report.entries
        var entries: [SitemapEntry] = []
        scanner.feed(bytes) { event in
            // The first entry beyond the limit ends the reading.
            if entries.count <= room { reader.take(event) { entries.append($0) } }
        }
        for entry in entries { hand(entry, found) }
    }

    private mutating func hand(_ entry: SitemapEntry, _ found: (SitemapEntry) -> Void) {
        guard report.entries < limits.entriesMax else { return cut() }
        report.entries += 1
        found(entry)
    }

    // MARK: Text

    private mutating func lineByte(_ byte: UInt8, _ found: (SitemapEntry) -> Void) {
        if byte == 0x0A || byte == 0x0D { return endLine(found) }
        if line.isEmpty, ASCII.isWhitespace(byte) { return }
        let endsDeclaration = byte == UInt8(ascii: "l") && line.suffix(4).elementsEqual("<?xm".utf8)
        if line.isEmpty && byte == UInt8(ascii: "<") || endsDeclaration, report.entries == 0 {
            // The XML starts here, after stray text such as a server's error message.
            (content, report.skipped) = (.xml, 0)
            let start: [UInt8] = line.suffix(4) + [byte]
            return scan(start.span, found)
        }
        if line.count < limits.locationBytesMax {
            line.append(byte)
        } else if !ASCII.isWhitespace(byte) {
            isLineTooLong = true
        }
    }

    /// Ends a line of a text sitemap. The protocol requires absolute URLs, so other lines are skipped.
    private mutating func endLine(_ found: (SitemapEntry) -> Void) {
        defer {
            line.removeAll(keepingCapacity: true)
            isLineTooLong = false
        }
        while let last = line.last, ASCII.isWhitespace(last) { line.removeLast() }
        guard !line.isEmpty else { return }
        guard SitemapEntry.isHTTP(line), !isLineTooLong else {
            report.skipped += 1
            return
        }
        hand(SitemapEntry(kind: .page, location: String(decoding: line, as: UTF8.self)), found)
    }
}
