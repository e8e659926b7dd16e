internal import Glibc
import MocraFastPath

/// Appends samples to one shard.
///
/// The first header of a batch is written last. Until then a reader finds zeros in its place and stops, so a
/// kill never shows it a torn member.
///
/// Isolation: one thread at a time. Its calls block. Memory: about 50 bytes for each sample.
package final class TarFile {
    private typealias Failure = FileDescriptor.Failure

    private static let bufferBytes: Int = 1 << 20
    private static let trailerBytes: Int = 2 * TarHeader.blockBytes

    /// The length with the appended samples, without the zeros that end the archive.
    package private(set) var byteCount: Int = 0
    package var sampleCount: Int { contents.count }
    /// The size of the file after a commit.
    var fileBytes: Int { byteCount + Self.trailerBytes }

    private let path: String
    private let file: FileDescriptor
    private var watch: FileWatch?
    /// By key, a hash of the body and its name.
    private var contents: [URLFingerprint: UInt64] = [:]
    private var buffer: [UInt8] = []
    /// The header that makes the appended samples visible.
    private var pendingHeader: (block: [UInt8], offset: Int)?
    private var isSynced: Bool = false
    private var isNameDurable: Bool = false

    /// What becomes of an existing file.
    package enum Opening {
        case replacing
        /// Whole samples stay. `synced` is as for `TarScan`.
        case continuing(synced: Int?)
    }

    package init(path: String, _ opening: Opening) throws(SinkError) {
        try Self.checkPlace(path)
        self.path = path
        do throws(Failure) {
            file = try FileDescriptor(path, flags: O_RDWR | O_CREAT)
        } catch {
            throw .cannotOpen(path: path, reason: JSONLinesFile.reason(error.code))
        }
        WriterMark.set(on: file.number)
        try WriterMark.requireNoOther(at: path)
        if case .continuing(let synced) = opening {
            var found: [URLFingerprint: UInt64] = [:]
            byteCount = try TarScan(ExistingFile(path), synced: synced) { name, hash in
                found[Self.fingerprint(name.prefix { $0 != "." })] = Self.content(name, hash)
            }.end
            contents = found
        }
        try access { () throws(Failure) in
            try file.truncate(to: byteCount)
            try endArchive()
        }
        watch = FileWatch(file.number, path: path, isAppendOnly: false)
    }

    /// Throws unless a shard can be written at the path.
    static func checkPlace(_ path: String) throws(SinkError) {
        var status = stat()
        let exists = unsafe stat(path, &status) == 0
        if exists, status.st_mode & S_IFMT != S_IFREG {
            throw .cannotOpen(path: path, reason: "a tar shard must be a regular file")
        }
        guard DataKeys.key(for: path) == nil else {
            throw .cannotOpen(path: path, reason: "tar shards cannot be written in an encrypted directory")
        }
        guard unsafe Glibc.access(exists ? path : FilePaths.folder(of: path), W_OK) == 0 else {
            throw .cannotOpen(path: path, reason: JSONLinesFile.reason(errno))
        }
    }

    /// Appends a sample, unless this tar file already has the same key and content. If the key has other
    /// content, the sample is stored as `KEY-2`, `KEY-3` and so on.
    func append(_ sample: TarSample) throws(SinkError) -> SavedFile {
        var key = sample.key
        var number = 1
        let suffix: String = try access { () throws(Failure) in try sample.bodySuffix() }
        while let known = contents[Self.fingerprint(key)] {
            if known == Self.content(key + suffix, sample.file.hash) {
                return saved(sample, as: key, suffix: suffix)
            }
            number += 1
            key = "\(sample.key)-\(number)"
        }
        if pendingHeader == nil { try watch?.check() }
        let body = TarHeader(name: key + suffix, size: sample.file.size)
        let metadata = TarHeader(name: key + TarSample.metadataSuffix, size: sample.metadata.count)
        let seconds = Int(WallClockInstant.now().milliseconds / 1_000)
        if pendingHeader == nil {
            pendingHeader = (body.block(modifiedAt: seconds), byteCount)
            pad(TarHeader.blockBytes)
        } else {
            buffer += body.block(modifiedAt: seconds)
        }
        try access { () throws(Failure) in
            try sample.body.forEachPiece { piece throws(Failure) in
                buffer += piece
                if buffer.count >= Self.bufferBytes { try flush() }
            }
        }
        pad(body.paddingBytes)
        buffer += metadata.block(modifiedAt: seconds)
        buffer += sample.metadata
        pad(metadata.paddingBytes)
        byteCount += body.memberBytes + metadata.memberBytes
        contents[Self.fingerprint(key)] = Self.content(body.name, sample.file.hash)
        return saved(sample, as: key, suffix: suffix)
    }

    /// Makes the appended samples visible, and with `isDurable` syncs them.
    package func commit(isDurable: Bool) throws(SinkError) {
        if let (block, offset) = pendingHeader {
            try access { () throws(Failure) in
                try endArchive()
                let count = unsafe pwrite(file.number, block, block.count, offset)
                guard count == block.count else { throw Failure(count < 0 ? errno : EIO) }
            }
            pendingHeader = nil
            isSynced = false
            try watch?.noteWrite()
        }
        if isDurable, !isSynced {
            try access { () throws(Failure) in
                guard fdatasync(file.number) == 0 else { throw Failure(errno) }
                guard !isNameDurable else { return }
                try DurableFile.syncDirectory(FilePaths.folder(of: FilePaths.resolved(path) ?? path))
            }
            isSynced = true
            isNameDurable = true
        }
        try watch?.check()
    }

    /// The `FileEnd.digest` of the committed samples.
    func endDigest() throws(SinkError) -> UInt64 {
        let count = min(byteCount, FileEnd.digestBytes)
        return try access { () throws(Failure) in
            FileEnd.digest(of: try file.read(from: byteCount - count, bytesMax: count))
        }
    }

    private func saved(_ sample: TarSample, as key: String, suffix: String) -> SavedFile {
        SavedFile(
            directory: FilePaths.folder(of: path), path: key + suffix, size: sample.file.size,
            hash: sample.file.hash, isRenamed: false,
            sample: (shard: String(path.split(separator: "/").last ?? ""), key: key))
    }

    private func pad(_ count: Int) { buffer += repeatElement(0, count: count) }

    private func flush() throws(Failure) {
        try file.write(buffer)
        buffer.removeAll(keepingCapacity: true)
    }

    /// Writes the buffer and the trailer, which the next sample overwrites.
    private func endArchive() throws(Failure) {
        pad(Self.trailerBytes)
        try flush()
        guard lseek(file.number, byteCount, SEEK_SET) >= 0 else { throw Failure(errno) }
    }

    private func access<Value>(_ work: () throws(Failure) -> Value) throws(SinkError) -> Value {
        do throws(Failure) {
            return try work()
        } catch {
            throw JSONLinesFile.error(error.code, path: path)
        }
    }

    private static func fingerprint(_ text: some StringProtocol) -> URLFingerprint {
        URLFingerprint(Array(text.utf8).span)
    }

    private static func content(_ name: String, _ hash: ContentHash) -> UInt64 {
        URLFingerprint((Array(name.utf8) + hash.bytes).span).low
    }
}
