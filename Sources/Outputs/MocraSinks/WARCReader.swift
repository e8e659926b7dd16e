// Source: the WARC Format 1.1 (ISO 28500:2017), including its annex on compression.

import Glibc
import MocraFastPath

/// Why an archive cannot be read further.
public enum WARCError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The file cannot be opened or read, with the system's message.
    case cannotRead(path: String, reason: String)
    /// The file is damaged, or not an archive, from this byte on.
    case damaged(path: String, offset: Int, reason: String)
    /// The file ends within the record that begins at this byte.
    case truncated(path: String, offset: Int)

    /// One line with the cause and the remedy.
    public var description: String {
        switch self {
        case .cannotRead(let path, let reason): "\(path.debugDescription) cannot be read: \(reason)"
        case .damaged(let path, let offset, let reason):
            "\(path.debugDescription) is not valid WARC at byte \(offset): \(reason)"
        case .truncated(let path, let offset):
            "\(path.debugDescription) is truncated in the record at byte \(offset); earlier ones are usable"
        }
    }
}

/// Reads the records of a WARC file from any writer: plain, or in gzip or zstd, per record or as a whole.
/// A member is a gzip member, or the zstd frames up to one that ends with a record.
///
/// Any input yields records or a `WARCError`, in time linear in its decompressed size. Memory: one block of
/// up to `blockBytesMax`, 64 KiB of headers, and buffers.
package struct WARCReader: ~Copyable {
    /// A record and its position.
    package struct Entry: Sendable {
        var record: WARCRecord
        /// The file offset of the record, or of the gzip member that contains it.
        var offset: Int
        /// Its length in the file. Nil if it shares its gzip member or lacks its terminator.
        var length: Int?
        /// The block was truncated at `blockBytesMax`.
        var isCut = false
    }

    private static let headBytesMax = 64 << 10
    private static let pieceBytes = 64 << 10
    /// What is read beyond a large block, for its terminator and the next record's header.
    private static let nextHeadBytes = 2 << 10
    private static let magic = Array("WARC/".utf8)
    private static let terminator: [UInt8] = [0x0D, 0x0A, 0x0D, 0x0A]
    /// Enough to recognise a version line, or a record's terminator with the start of the next record.
    private static let lookaheadBytes = 16
    private static let noVersion = "expected a record starting with WARC/"
    private static let wrongLength = "the record does not match its Content-Length"

    private let path: String
    private let descriptor: Int32
    /// Nil unless the file is encrypted.
    private var sealed: SealedFile?
    private let blockBytesMax: Int
    /// Bytes read from the file and not yet decompressed.
    private var input: [UInt8] = []
    private var inputPosition = 0
    /// The file offset just after `input`.
    private var inputEnd: Int
    private var content: [UInt8] = []
    private var position = 0
    /// Nil for a plain file.
    private var members: WARCDecompressor?
    private var readAhead: GzipReadAhead?
    /// Whether a pipe's members are gathered and decompressed whole, which takes less CPU.
    private var gathersMembers = false
    private var memberStart = 0
    /// Where the member's current frame begins.
    private var frameStart: Int = 0
    private var isInMember = false
    /// The current gzip member has already yielded a record.
    private var hasRecordBefore = false
    private var isMemberBroken = false
    /// How much was read again in search of records and gzip members.
    private var rewoundBytes = 0

    /// - Parameters:
    ///   - from: Where a record begins.
    ///   - blockBytesMax: How much of a block is kept.
    ///   - readsAhead: Whether to decompress on all cores, for a pass over the whole file.
    ///   - skims: With `readsAhead`, a response may come without its block, and its damage may go unnoticed.
    ///   - stream: A descriptor that is read from its position on. `path` then only names it.
    package init(
        path: String, from offset: Int = 0, blockBytesMax: Int = 1 << 30, readsAhead: Bool = false,
        skims: Bool = false, stream: Int32? = nil
    ) throws(WARCError) {
        self.path = path
        self.blockBytesMax = blockBytesMax
        inputEnd = stream.map { max(0, lseek($0, 0, SEEK_CUR)) } ?? offset
        descriptor = unsafe stream.map { fcntl($0, F_DUPFD_CLOEXEC, 0) } ?? open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else {
            throw .cannotRead(path: path, reason: unsafe String(cString: strerror(errno)))
        }
        do throws(StoreError) {
            sealed = try DataDirectory.attach(to: descriptor, path: path)
        } catch {
            throw .cannotRead(path: path, reason: error.description)
        }
        // Seek only if needed, because a pipe cannot seek.
        if offset > 0, lseek(descriptor, off_t(offset), SEEK_SET) < 0 {
            throw .cannotRead(path: path, reason: JSONLinesFile.reason(errno))
        }
        while input.count < 4, try read() {}
        if input.starts(with: [0x50, 0x4B, 3, 4]) {
            throw .cannotRead(
                path: path, reason: "it is a ZIP file; mocra replay reads WACZ only from a file")
        }
        guard let format = WARCDecompressor.Format(fileStartingWith: input) else { return }
        members = WARCDecompressor(format)
        if members == nil { throw .cannotRead(path: path, reason: "out of memory for decompression") }
        if format == .gzip, readsAhead, sealed == nil {
            readAhead = GzipReadAhead(descriptor, skims: skims)
            gathersMembers = readAhead == nil
        }
        if format == .zstd, offset > 0, seek(to: 0) {
            try loadDictionary()
            _ = seek(to: offset)
        }
    }

    deinit {
        if descriptor >= 0 { close(descriptor) }
    }

    /// The next record; nil at the end of the file.
    ///
    /// - Parameter checksLength: Refuses a record that does not end where its Content-Length says.
    mutating func next(checksLength: Bool = false) throws(WARCError) -> Entry? {
        guard try passBlankLines() else { return nil }
        let isPlain = members == nil
        let start = isPlain ? contentOffset : memberStart
        let sharesMember = !isPlain && hasRecordBefore
        let head = try head(start)
        var checksAfterBlock: Bool = checksLength
        if checksLength, isPlain { checksAfterBlock = try !checkEnd(of: start, blockBytes: head.length) }
        var record = WARCRecord(fields: head.fields, block: [])
        var rest = head.length
        var tail: [UInt8] = []
        // The file is known to have the whole block, so one read can bring it.
        if checksLength, !checksAfterBlock, rest <= blockBytesMax, rest > content.count - position {
            _ = try fill(count: rest - (content.count - position) + Self.nextHeadBytes)
        }
        while rest > 0 {
            let count = min(rest, content.count - position)
            let part = content[position..<position + min(count, blockBytesMax - record.block.count)]
            // Sharing keeps all of the buffer in memory, so the block must nearly fill it.
            if part.count == head.length, part.count >= content.capacity - content.capacity / 4 {
                record.block = part
            } else {
                record.block += part
            }
            if checksAfterBlock {
                tail += content[position..<position + count].dropFirst(max(0, rest - Self.pieceBytes))
            }
            position += count
            rest -= count
            if rest > 0, try !fillRecord() {
                unread(tail)
                throw .truncated(path: path, offset: start)
            }
        }
        var entry = Entry(record: record, offset: start, isCut: record.block.count < head.length)
        hasRecordBefore = true
        if checksAfterBlock {
            while content.count - position < Self.lookaheadBytes, try fill() {}
            guard Self.isRecordEnd(content[position...].prefix(Self.lookaheadBytes)) else {
                unread(tail)
                // The offset is that of the member, which may hold the whole archive.
                throw damaged(start, "\(Self.wrongLength) (\(record.url?.debugDescription ?? "no URL"))")
            }
        }
        if isPlain {
            if try endsPlainly() { entry.length = contentOffset - start }
        } else if try endsMember(), !sharesMember {
            entry.length = inputOffset - start
        }
        return entry
    }

    // MARK: Recovery

    /// The next intact record, and the first error in what was skipped to reach it or the end of the file.
    ///
    /// Errors: the file cannot be read, or has no record in its first MiB.
    package mutating func nextIntact() throws(WARCError) -> (entry: Entry?, skipped: WARCError?) {
        var skipped: WARCError?
        while true {
            do throws(WARCError) {
                if skipped != nil { try resynchronize() }
                let entry = try next(checksLength: true)
                if entry != nil, case .truncated(_, let offset) = skipped {
                    skipped = damaged(offset, Self.wrongLength)
                }
                return (entry, skipped)
            } catch {
                if case .cannotRead = error { throw error }
                if !hasRecordBefore, error == damaged(0, Self.noVersion),
                    try !findVersionLine(within: 1 << 20)
                {
                    throw error
                }
                if skipped == nil { skipped = error }
            }
        }
    }

    /// Throws unless a plain record ends where its length says. It does not consume the block, so that an
    /// excessive length swallows no other record. Returns false for a pipe, which cannot be read ahead.
    private func checkEnd(of start: Int, blockBytes: Int) throws(WARCError) -> Bool {
        let lastByte = off_t(contentOffset - 1 + min(blockBytes, 1 << 60))
        var bytes = [UInt8](repeating: 0, count: 1 + Self.lookaheadBytes)
        if sealed != nil { bytes = try readSealed(from: lastByte, bytesMax: bytes.count) }
        let count =
            sealed != nil ? bytes.count : unsafe pread(descriptor, &bytes, 1 + Self.lookaheadBytes, lastByte)
        if count == 0 { throw .truncated(path: path, offset: start) }
        guard count > 0 else { return false }
        guard Self.isRecordEnd(bytes[1..<count]) else { throw damaged(start, Self.wrongLength) }
        return true
    }

    private static func isRecordEnd(_ following: ArraySlice<UInt8>) -> Bool {
        let rest = following.drop { $0 == 0x0A || $0 == 0x0D }
        return following.starts(with: terminator) || magic.starts(with: rest.prefix(magic.count))
    }

    private func isVersionLine(at index: Int) -> Bool {
        guard content[index] == Self.magic[0], content[index...].starts(with: Self.magic) else {
            return false
        }
        let rest = content[index...].prefix(Self.lookaheadBytes).dropFirst(Self.magic.count)
        let end = rest.drop { 48...57 ~= $0 || $0 == UInt8(ascii: ".") }
        return end.count < rest.count && (end.first == 0x0D || end.first == 0x0A)
    }

    /// Advances to the next version line, the next gzip member or the end of the file.
    private mutating func resynchronize() throws(WARCError) {
        if isMemberBroken { return try findMember() }
        _ = try findVersionLine(within: .max)
    }

    /// Rereading is limited to a multiple of the progress, which keeps the time linear.
    private var mayRewind: Bool { rewoundBytes <= 8 * inputOffset + (1 << 20) }

    /// Puts back the end of a block whose length was wrong, since other records may start in it.
    private mutating func unread(_ tail: [UInt8]) {
        guard mayRewind else { return }
        rewoundBytes += tail.count
        content.replaceSubrange(0..<position, with: tail)
        position = 0
    }

    private mutating func findVersionLine(within bytesMax: Int) throws(WARCError) -> Bool {
        var searched = 0
        repeat {
            if let found = (position..<content.count).first(where: { isVersionLine(at: $0) }) {
                position = found
                return true
            }
            searched += content.count - position
            if searched >= bytesMax { return false }
            position = max(position, content.count - Self.lookaheadBytes)
        } while try fill()
        position = content.count
        return false
    }

    /// Advances to the next signature after a broken member. Inflating that member may have consumed the
    /// following ones, so the search starts just after its first byte.
    private mutating func findMember() throws(WARCError) {
        content = []
        position = 0
        isInMember = false
        isMemberBroken = false
        let target = frameStart + 1
        let distance = inputOffset - target
        if mayRewind {
            rewoundBytes += distance
            if distance <= inputPosition {
                inputPosition -= distance
            } else {
                _ = seek(to: target)
            }
        }
        let signature: [UInt8] = members?.format.signature ?? Self.magic
        repeat {
            while inputPosition + signature.count <= input.count {
                if input[inputPosition] == signature[0], input[inputPosition...].starts(with: signature) {
                    return
                }
                inputPosition += 1
            }
        } while try read()
        inputPosition = input.count
    }

    // MARK: Records

    /// Skips blank lines. Returns false at the end of the file.
    private mutating func passBlankLines() throws(WARCError) -> Bool {
        while true {
            while position < content.count {
                guard content[position] == 0x0A || content[position] == 0x0D else { return true }
                position += 1
            }
            if try fill() { continue }
            guard members != nil, try hasInput() else { return false }
            try beginMember()
        }
    }

    /// Consumes the record's terminator and returns whether it was present. Some writers omit it.
    private mutating func endsPlainly() throws(WARCError) -> Bool {
        for byte in Self.terminator {
            guard try hasContent(), content[position] == byte else { return false }
            position += 1
        }
        return true
    }

    /// Whether only line breaks remain in the gzip member. If so, it has been read fully and its checksum
    /// verified.
    private mutating func endsMember() throws(WARCError) -> Bool {
        while true {
            while position < content.count {
                guard content[position] == 0x0A || content[position] == 0x0D else { return false }
                position += 1
            }
            guard try fill() else { return true }
        }
    }

    private mutating func head(_ start: Int) throws(WARCError) -> WARCHead {
        guard try startsRecord() else { throw damaged(start, Self.noVersion) }
        var end = endOfHead(from: position)
        while end == nil, content.count - position <= Self.headBytesMax {
            // The blank line may span two chunks.
            let known = max(0, content.count - position - 3)
            guard try fillRecord() else {
                position = content.count
                throw .truncated(path: path, offset: start)
            }
            end = endOfHead(from: known)
        }
        do throws(WARCError) {
            guard let end else {
                throw damaged(start, "the record header is longer than \(Self.headBytesMax) bytes")
            }
            let head = WARCHead(content[position..<end])
            if let problem = head.problem { throw damaged(start, problem) }
            position = end
            return head
        } catch {
            // A writer that crashed inside a header may have appended the next record to it.
            let limit = end ?? content.count
            // One of that record's URLs may end like a version line too.
            let starts: [Int] = (position + 1..<limit).filter { isVersionLine(at: $0) }.suffix(3)
            position = starts.first { WARCHead(content[$0..<limit]).problem == nil } ?? starts.last ?? limit
            throw error
        }
    }

    /// Whether the content continues with `WARC/`, as far as it continues.
    private mutating func startsRecord() throws(WARCError) -> Bool {
        while content.count - position < Self.magic.count, try fill() {}
        return Self.magic.starts(with: content[position...].prefix(Self.magic.count))
    }

    /// The offset after the first blank line, if there is one.
    private func endOfHead(from start: Int) -> Int? {
        var index = start
        while let feed = content[index...].firstIndex(of: 0x0A) {
            if feed + 1 < content.count, content[feed + 1] == 0x0A { return feed + 2 }
            if feed + 2 < content.count, content[feed + 1] == 0x0D, content[feed + 2] == 0x0A {
                return feed + 3
            }
            index = feed + 1
        }
        return nil
    }

    private func damaged(_ offset: Int, _ reason: String) -> WARCError {
        .damaged(path: path, offset: offset, reason: reason)
    }

    // MARK: Bytes

    /// The file offset of the first byte not yet decompressed.
    private var inputOffset: Int { inputEnd - (input.count - inputPosition) }
    /// The file offset of the first unread byte, in a plain file.
    private var contentOffset: Int { inputEnd - (content.count - position) }

    private mutating func hasInput() throws(WARCError) -> Bool {
        if inputPosition < input.count { return true }
        return try read()
    }

    private mutating func hasContent() throws(WARCError) -> Bool {
        if position < content.count { return true }
        return try fill()
    }

    /// Appends a chunk of the file to `input`. Returns false at the end of the file.
    private mutating func read() throws(WARCError) -> Bool {
        var bytes = exchange(&input, with: [])
        defer { input = bytes }
        bytes.removeFirst(inputPosition)
        inputPosition = 0
        return try read(Self.pieceBytes, onto: &bytes)
    }

    /// Appends up to `count` bytes of the file. Returns false at its end.
    private mutating func read(_ count: Int, onto bytes: inout [UInt8]) throws(WARCError) -> Bool {
        let before = bytes.count
        var failure: Int32 = 0
        if sealed != nil {
            bytes += try readSealed(from: inputEnd, bytesMax: count)
        } else {
            bytes.append(addingCapacity: count) { [descriptor] output in
                unsafe output.withUnsafeMutableBufferPointer { buffer, filled in
                    var read: Int
                    repeat {
                        read = unsafe Glibc.read(descriptor, buffer.baseAddress! + filled, count)
                    } while read < 0 && errno == EINTR
                    if read < 0 { failure = errno } else { filled += read }
                }
            }
        }
        guard failure == 0 else { throw .cannotRead(path: path, reason: JSONLinesFile.reason(failure)) }
        inputEnd += bytes.count - before
        return bytes.count > before
    }

    /// Reads decrypted bytes. Empty for an unencrypted file.
    private func readSealed(from offset: Int, bytesMax: Int) throws(WARCError) -> [UInt8] {
        do throws(FileDescriptor.Failure) {
            return try sealed?.read(from: offset, bytesMax: bytesMax) ?? []
        } catch {
            throw .cannotRead(path: path, reason: error.reason)
        }
    }

    /// Drops the input, and continues at an offset. False for a pipe.
    private mutating func seek(to offset: Int) -> Bool {
        guard lseek(descriptor, off_t(offset), SEEK_SET) >= 0 else { return false }
        (input, inputPosition, inputEnd) = ([], 0, offset)
        return true
    }

    private mutating func beginFrame() throws(WARCError) {
        members?.restart()
        frameStart = inputOffset
        isInMember = true
        if members?.format == .zstd { try loadDictionary() }
    }

    /// Loads the dictionary if the input begins with its frame, which decompression then skips.
    private mutating func loadDictionary() throws(WARCError) {
        while input.count - inputPosition < 8, try read() {}
        guard input.count - inputPosition >= 8,
            input[inputPosition...].starts(with: WARCDecompressor.dictionarySignature)
        else { return }
        let count = input[inputPosition + 4..<inputPosition + 8].reversed().reduce(0) { $0 << 8 | Int($1) }
        let isAllowed = count <= WARCDecompressor.dictionaryBytesMax
        while isAllowed, input.count - inputPosition < 8 + count {
            // Decompression reports the cut.
            guard try read() else { return }
        }
        guard isAllowed, members?.load(dictionary: input[inputPosition...].dropFirst(8).prefix(count)) == true
        else { throw .cannotRead(path: path, reason: "its zstd dictionary is invalid, or exceeds 32 MiB") }
    }

    private mutating func beginMember() throws(WARCError) {
        memberStart = inputOffset
        hasRecordBefore = false
        try beginFrame()
        guard let member = gathersMembers ? try gatherMember() : readAhead?.member(at: memberStart) else {
            return
        }
        if member.length <= input.count - inputPosition {
            inputPosition += member.length
        } else if !seek(to: memberStart + member.length) {
            return
        }
        content = member.content
        position = 0
        isInMember = false
    }

    /// The member at the start of the input, if it is small and ends at the next gzip signature.
    private mutating func gatherMember() throws(WARCError) -> GzipReadAhead.Member? {
        var searched = 1
        while searched < 1 << 20 {
            let end = WARCMember.nextSignature(in: input, from: inputPosition + searched)
            if end < input.count {
                let member = input[inputPosition..<end]
                guard WARCMember.statedSize(of: member) <= 16 << 20 else { return nil }
                return WARCMember.inflate(member).map { .init(content: $0, length: member.count) }
            }
            // A signature may span two reads.
            searched = max(1, input.count - inputPosition - 3)
            guard try read() else { break }
        }
        return nil
    }

    /// As `fill`, within a record. Unlike a gzip member, a zstd frame may end there.
    private mutating func fillRecord() throws(WARCError) -> Bool {
        while try !fill() {
            guard members?.format == .zstd, try hasInput() else { return false }
            try beginFrame()
        }
        return true
    }

    /// Drops consumed content and appends more. Returns false at the end of the file or gzip member.
    ///
    /// - Parameter count: The most to read of a plain file.
    private mutating func fill(count: Int = Self.pieceBytes) throws(WARCError) -> Bool {
        if position > 0 {
            // A record may share the old buffer.
            content = Array(content[position...])
            position = 0
        }
        guard members != nil else {
            var bytes = exchange(&content, with: [])
            defer { content = bytes }
            guard inputPosition < input.count else { return try read(count, onto: &bytes) }
            bytes += input[inputPosition...]
            inputPosition = input.count
            return true
        }
        let before = content.count
        while isInMember, content.count == before {
            if inputPosition == input.count, try !read() {
                isMemberBroken = true
                throw .truncated(path: path, offset: memberStart)
            }
            guard let progress = members?.read(input, at: &inputPosition, into: &content) else { break }
            isMemberBroken = progress.problem != nil
            if let problem = progress.problem { throw damaged(frameStart, problem) }
            if progress.isEnd { isInMember = false }
        }
        return content.count > before
    }
}
