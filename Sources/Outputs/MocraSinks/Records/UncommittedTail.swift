import MocraFastPath

/// Decides whether the bytes after an item file's committed end are the run's own.
///
/// A sink gets only items that are stored, and they stay stored until its commit is. Its own bytes are thus
/// the encoding of pending items, in order, cut off anywhere.
struct UncommittedTail {
    let options: ItemFile.Options
    /// Has the file's columns, unless the tail starts the file.
    var table: CSVTable?
    let pending: [[UInt8]]

    /// The most that the pending items can become, with a header row and many empty cells.
    private var bytesMax: Int { pending.reduce(2 << 20) { $0 + 4 * $1.count + 1_024 } }

    func isOwn(_ file: ExistingFile, from start: Int) throws(SinkError) -> Bool {
        guard file.size - start <= bytesMax, var text = decoded(try file.read(start..<file.size)) else {
            return false
        }
        // After a power cut, the blocks that were never written read as zeros.
        while text.last == 0 { text.removeLast() }
        return matches(text[...], startsFile: start == 0)
    }

    private func matches(_ text: ArraySlice<UInt8>, startsFile: Bool) -> Bool {
        var rest = text
        var table = table
        /// Removes the bytes from the start of the text, or all of it if it ends within them.
        func consume(_ bytes: [UInt8]) {
            if rest.starts(with: bytes) || bytes.starts(with: rest) { rest = rest.dropFirst(bytes.count) }
        }
        if startsFile, table != nil {
            if CSVTable.fields(ofFirstRow: rest) != nil {
                guard (try? table?.adopt(firstRowOf: rest)) != nil else { return false }
            } else {
                _ = try? table?.rows(Array(pending.joined()))
                _ = try? table?.decide()
            }
            consume(table?.header ?? [])
        }
        for line in pending where !rest.isEmpty {
            if options.isArray {
                consume(ItemFile.elements(line, opening: startsFile && rest.count == text.count))
            } else {
                consume((try? table?.rows(line)) ?? line)
            }
        }
        if options.isArray { consume(ItemFile.arrayEnd(isEmpty: startsFile && rest.count == text.count)) }
        return rest.isEmpty
    }

    /// The content of the complete frames. Nil if anything but the start of a frame follows them.
    private func decoded(_ bytes: [UInt8]) -> [UInt8]? {
        guard options.compression != .none else { return bytes }
        let magic: [UInt8] = options.compression == .gzip ? [0x1F, 0x8B, 0x08] : [0x28, 0xB5, 0x2F, 0xFD]
        let bytesMax = bytesMax
        var text: [UInt8] = []
        var offset = 0
        while offset < bytes.count, text.count <= bytesMax,
            let (content, length) = firstFrame(
                of: bytes.span.extracting(droppingFirst: offset), bytesMax: bytesMax)
        {
            text += content
            offset += length
        }
        return magic.starts(with: bytes[offset...].prefix(magic.count).prefix { $0 != 0 }) ? text : nil
    }

    private func firstFrame(of bytes: Span<UInt8>, bytesMax: Int) -> (content: [UInt8], length: Int)? {
        if options.compression == .zstd {
            guard let length = Zstandard.firstFrameLength(of: bytes) else { return nil }
            return Zstandard.firstFrame(of: bytes, byteCountMax: bytesMax).map { ($0, length) }
        }
        guard var members = GzipMemberReader() else { return nil }
        var content: [UInt8] = []
        var length = 0
        while length < bytes.count, content.count <= bytesMax {
            let progress = members.read(
                bytes.extracting(droppingFirst: length), into: &content, room: 1 << 18)
            length += progress.consumed
            if progress.isCorrupt { return nil }
            if progress.isEnd { return (content, length) }
        }
        return nil
    }
}
