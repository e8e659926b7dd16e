// File I/O for backups: reads a file up to the length that it had in a snapshot, and writes copies.

import Glibc
import MocraEngine
import MocraFastPath

/// An open file. Reads stop at the length that it had when it was opened.
struct SnapshotFile {
    private static let pieceBytes = 1 << 20

    /// The name in the backup.
    var name: String
    /// Encrypts the content on its way into the backup.
    var sealing: SealedFormat?
    /// The file's inode, size and ctime. If `isSettled`, any later write changes it.
    let stamp: String
    private let sourceBytes: Int
    let mode: mode_t
    let modifiedS: Int
    /// Whether the file is immutable, or old enough that any further write would change `modifiedS`.
    let isSettled: Bool
    private let path: String
    private let descriptor: Int32
    /// The content of a file that exists only in the backup.
    private var content: [UInt8]?

    /// The size in the backup.
    var byteCount: Int { sealing == nil ? sourceBytes : SealedFormat.fileBytes(for: sourceBytes) }

    init(name: String, content: [UInt8]) {
        self.name = name
        self.content = content
        path = name
        descriptor = -1
        sourceBytes = content.count
        mode = 0o600
        modifiedS = time(nil)
        isSettled = false
        stamp = ""
    }

    /// Opens a file, which the caller must `close`. Nil if it does not exist.
    init?(_ folder: String, _ name: String, isFinal: Bool = false) throws(StoreError) {
        let path = folder + "/" + name
        descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        var status = stat()
        guard descriptor >= 0, unsafe fstat(descriptor, &status) == 0 else {
            if errno == ENOENT { return nil }
            throw StoreError(errno: errno, path: path, what: "cannot be read")
        }
        (self.path, self.name) = (path, name)
        sourceBytes = Int(status.st_size)
        stamp = "\(status.st_ino)-\(status.st_size)-\(status.st_ctim.tv_sec).\(status.st_ctim.tv_nsec)"
        mode = status.st_mode & 0o777
        modifiedS = status.st_mtim.tv_sec
        isSettled = isFinal || modifiedS < time(nil) - 2
    }

    func close() { Glibc.close(descriptor) }

    /// Whether the file's size has changed since it was opened.
    var hasChanged: Bool {
        var status = stat()
        return unsafe fstat(descriptor, &status) != 0 || Int(status.st_size) != sourceBytes
    }

    /// Whether it is a file on disk with content that is not encrypted.
    func isReadable() throws(StoreError) -> Bool {
        guard content == nil, sourceBytes > 0 else { return false }
        let head = try read(at: 0, count: min(sourceBytes, SealedFormat.headerBytes))
        return SealedFormat.keyID(in: head) ?? StoreCipher.keyID(in: head) == nil
    }

    func forEachPiece(_ body: (Span<UInt8>) throws(StoreError) -> Void) throws(StoreError) {
        if let content { return try body(content.span) }
        let pieceBytes = sealing == nil ? Self.pieceBytes : 16 * SealedFormat.frameBytesMax
        if let header = sealing?.header { try body(header.span) }
        for offset in stride(from: 0, to: sourceBytes, by: pieceBytes) {
            var piece = try read(at: offset, count: min(pieceBytes, sourceBytes - offset))
            if let sealing {
                let position = SealedFormat.fileBytes(for: offset)
                guard let frames = sealing.frames(piece, offset: offset, position: position) else {
                    throw .io(path: path, reason: "OpenSSL cannot encrypt it")
                }
                piece = frames
            }
            try body(piece.span)
        }
    }

    private func read(at offset: Int, count: Int) throws(StoreError) -> [UInt8] {
        do throws(FileDescriptor.Failure) {
            let bytes = try SealedFile.raw(descriptor, at: offset, count: count)
            guard bytes.count == count else { throw FileDescriptor.Failure(EIO) }
            return bytes
        } catch {
            throw StoreError(errno: error.code, path: path, what: "cannot be read")
        }
    }
}

extension DurableFile {
    /// Writes one file of a backup or a restore. Its name is durable after `syncTree`.
    static func copy(
        to path: String, mode: mode_t, modifiedS: Int? = nil, _ fill: (DurableFile) throws(StoreError) -> Void
    ) throws(StoreError) {
        try StoreError.writing(path) {
            // The owner always gets read and write access, so that a restored crawl can resume with the file.
            let new = try DurableFile(creating: path, mode: mode & 0o777 | 0o600)
            try fill(new)
            if let modifiedS {
                let time = timespec(tv_sec: modifiedS, tv_nsec: 0)
                guard unsafe futimens(new.file.number, [time, time]) == 0 else { throw Failure(errno) }
            }
            try new.keep()
        }
    }
}
