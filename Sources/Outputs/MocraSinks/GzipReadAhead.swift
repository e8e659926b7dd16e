import Glibc
import MocraFastPath

/// Decompresses the gzip members of a file on all cores, ahead of a sequential reader.
///
/// Only the reader knows where members begin, so each job tries every gzip signature in its range. The
/// reader asks by offset, and so never gets a false match. It decompresses a member itself if that is missing
/// here, as large and damaged ones are.
///
/// Isolation: one thread at a time, which may block. Memory: up to 16 MiB for each of 32 jobs.
struct GzipReadAhead {
    struct Member: Sendable {
        var content: [UInt8]
        /// Its size in the file.
        var length: Int
    }

    /// A descriptor that stays open until the last job has ended.
    private final class File: Sendable {
        let descriptor: Int32

        init(_ descriptor: Int32) { self.descriptor = descriptor }

        deinit { close(descriptor) }
    }

    private static let rangeBytes: Int = 1 << 20
    /// How far a member may extend beyond the range in which it begins.
    private static let overlapBytes: Int = 512 << 10
    /// The most bytes decompressed per range, false matches included. It also bounds the work that a crafted
    /// file can cause.
    private static let contentBytesMax: Int = 16 << 20
    private static let pieceBytes: Int = 64 << 10
    private static let jobsMax: Int = 32

    private let file: File
    private let skims: Bool
    private let rangeCount: Int
    private let jobs: OrderedJobs<[Int: Member]> = OrderedJobs()
    private var submittedCount: Int = 0
    private var takenCount: Int = 0
    /// The members of the last range that was taken, by offset.
    private var members: [Int: Member] = [:]

    /// Nil unless the descriptor is that of a regular file.
    ///
    /// - Parameter skims: Whether to use `WARCMember.skim` where it applies.
    init?(_ descriptor: Int32, skims: Bool = false) {
        var status = stat()
        guard unsafe fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG,
            case let copy = fcntl(descriptor, F_DUPFD_CLOEXEC, 0), copy >= 0
        else { return nil }
        file = File(copy)
        self.skims = skims
        rangeCount = (Int(status.st_size) + Self.rangeBytes - 1) / Self.rangeBytes
    }

    /// The member that begins at `offset`, with a verified checksum unless it was skimmed.
    mutating func member(at offset: Int) -> Member? {
        while takenCount <= offset / Self.rangeBytes, takenCount < rangeCount {
            while submittedCount < rangeCount, !jobs.isFull, jobs.count < Self.jobsMax {
                let start = submittedCount * Self.rangeBytes
                jobs.submit { [file, skims] in Self.members(of: file, from: start, skims: skims) }
                submittedCount += 1
            }
            members = jobs.waitForNext() ?? [:]
            takenCount += 1
        }
        return members.removeValue(forKey: offset)
    }

    private static func members(of file: File, from start: Int, skims: Bool) -> [Int: Member] {
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: rangeBytes + overlapBytes) { buffer, count in
            count = unsafe max(
                0, pread(file.descriptor, buffer.baseAddress, rangeBytes + overlapBytes, start))
        }
        guard var reader = GzipMemberReader() else { return [:] }
        var members: [Int: Member] = [:]
        var position = WARCMember.nextSignature(in: bytes, from: 0)
        var room = contentBytesMax
        while position < min(rangeBytes, bytes.count), room > 0 {
            // Nearly every member ends at the next signature. Only the others need the streaming reader.
            let likely = bytes[position..<WARCMember.nextSignature(in: bytes, from: position + 1)]
            var content = skims ? WARCMember.skim(likely, &reader) : nil
            room -= content?.count ?? 0
            if content == nil, case let size = WARCMember.statedSize(of: likely), size <= room {
                room -= size
                content = WARCMember.inflate(likely)
            }
            var member = content.map { Member(content: $0, length: likely.count) }
            if member == nil {
                member = inflate(bytes.span.extracting(position..<bytes.count), &reader, room: &room)
            }
            members[start + position] = member
            position = WARCMember.nextSignature(in: bytes, from: position + (member?.length ?? likely.count))
        }
        return members
    }

    private static func inflate(_ bytes: Span<UInt8>, _ reader: inout GzipMemberReader, room: inout Int)
        -> Member?
    {
        var member = Member(content: [], length: 0)
        reader.restart()
        while member.length < bytes.count, room > 0 {
            let (rest, before) = (bytes.extracting(member.length..<bytes.count), member.content.count)
            let progress = reader.read(rest, into: &member.content, room: pieceBytes)
            member.length += progress.consumed
            room -= max(1, progress.consumed, member.content.count - before)
            if progress.isEnd { return member }
            if progress.isCorrupt { break }
        }
        return nil
    }
}
