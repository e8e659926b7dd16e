import Glibc
import MocraFastPath

/// The committed end of an output's files.
///
/// ```
/// position: the open part's number (24 bits, 0 without rotation) | its length (40 bits)
/// ```
package struct FileEnd: Sendable, Equatable {
    /// How many bytes before the end a digest covers.
    static let digestBytes: Int = 4_096
    private static let lengthBits: UInt64 = 40

    package var number: Int
    /// Bytes, or rows for Parquet.
    package var length: Int
    /// 0 if it is unknown.
    package var digest: UInt64 = 0
    /// The items in the open part, or responses for WARC. Nil if they are unknown.
    package var items: Int?
    /// What all parts have in common: a CSV header row or a Parquet schema.
    package var columns: [UInt8] = []
    /// Only for WARC.
    package var index: IndexCheckpoint?

    package init(number: Int, length: Int) {
        self.number = number
        self.length = length
        items = length == 0 ? 0 : nil
    }

    package init(position: UInt64, isRotated: Bool) {
        let number = isRotated ? position >> Self.lengthBits : 0
        self.init(number: Int(number), length: Int(clamping: position - number << Self.lengthBits))
    }

    package var position: UInt64 { UInt64(number) << Self.lengthBits | UInt64(length) }

    /// The end of consecutive pieces, as far as a digest covers it.
    static func lastBytes(of pieces: [[UInt8]]) -> [UInt8] {
        var last: [UInt8] = []
        for piece in pieces.reversed() where last.count < digestBytes {
            last.insert(contentsOf: piece.suffix(digestBytes - last.count), at: 0)
        }
        return last
    }

    static func digest(of last: [UInt8]) -> UInt64 { last.isEmpty ? 0 : URLFingerprint(last.span).low | 1 }
}

/// The synced start of an archive's index, which a resume need not read.
package struct IndexCheckpoint: Sendable, Equatable {
    package let length: Int
    /// As `FileEnd.digest`.
    package let digest: UInt64
    /// How much of the archive it covers.
    package let archiveLength: Int

    package init(length: Int, digest: UInt64, archiveLength: Int) {
        self.length = length
        self.digest = digest
        self.archiveLength = archiveLength
    }

    func matches(_ index: ExistingFile) throws(SinkError) -> Bool {
        guard index.size >= length else { return false }
        return FileEnd.digest(of: try index.lastBytes(before: length)) == digest
    }
}

/// Reads an output file without changing it. Anything but a regular file counts as empty.
package struct ExistingFile {
    package let path: String
    package let size: Int
    private let file: FileDescriptor?

    package init(_ path: String) throws(SinkError) {
        self.path = path
        let hasContent = Self.hasContent(path)
        do throws(FileDescriptor.Failure) {
            let file = hasContent && path != "-" ? try FileDescriptor(path, flags: O_RDONLY) : nil
            self.file = file
            size = try file?.size() ?? 0
        } catch {
            throw .cannotOpen(path: path, reason: error.reason)
        }
    }

    package static func hasContent(_ path: String) -> Bool {
        var status = stat()
        return unsafe stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG && status.st_size > 0
    }

    package func read(_ range: Range<Int>) throws(SinkError) -> [UInt8] {
        do throws(FileDescriptor.Failure) {
            return try file?.read(from: range.lowerBound, bytesMax: range.count) ?? []
        } catch {
            throw .cannotOpen(path: path, reason: error.reason)
        }
    }

    func lastBytes(before end: Int) throws(SinkError) -> [UInt8] {
        try read(max(0, end - FileEnd.digestBytes)..<end)
    }

    /// Identifies the file by its end; 0 if it is empty.
    package func digest() throws(SinkError) -> UInt64 { FileEnd.digest(of: try lastBytes(before: size)) }

    /// Throws unless the file still has what was committed.
    package func require(_ end: FileEnd) throws(SinkError) {
        try WriterMark.requireNoOther(at: path)
        guard size >= end.length else { throw .changed(path: path, committed: UInt64(end.length)) }
        guard end.digest != 0 else { return }
        guard FileEnd.digest(of: try lastBytes(before: end.length)) == end.digest else {
            throw .foreign(path)
        }
    }
}

extension SinkError {
    /// A resume has found something in a file that the run did not write.
    ///
    /// - Parameter ownBytes: How much of the file's start is the run's own.
    package static func foreign(_ path: String, after ownBytes: Int = 0) -> SinkError {
        let reason =
            ownBytes > 0
            ? "this crawl did not write what follows its first \(ownBytes) bytes: cut the file to that length"
            : "it was edited, or another crawl wrote it: move it away and restore this crawl's file, if any"
        return .refused(place: path.debugDescription, reason: reason + ", or resume with another output")
    }
}
