// Copies of a data directory, as far as it is all one where they go.
// Must not know tar files or folders: those are BackupArchive's and BackupFolder's.

import MocraEngine
import MocraFastPath

/// Where the files of a backup go.
protocol BackupWriter: AnyObject {
    typealias Take = (Span<UInt8>) throws(StoreError) -> Void

    /// Takes a file, whose content `pieces` gives.
    ///
    /// - Returns: the hash of a copy that is there already; its content is not asked for.
    func add(
        _ file: SnapshotFile, _ pieces: (Take) throws(StoreError) -> Void
    ) throws(StoreError) -> ContentHash?
    /// Takes the list of sums, with which all is there. On return the disk has it.
    func finish(_ sums: [UInt8]) throws(StoreError)
}

/// Copies of a node's or a crawl's data directory, made while a process writes there.
package enum Backup {
    /// What a backup has.
    package struct Summary: Sendable, Equatable {
        package var files = 0
        /// Before they are packed.
        package var bytes = 0
    }

    /// The last file of a backup: a line for each other one, as `sha256sum` writes and checks them.
    static let sumsName = "SHA256SUMS"

    /// Copies a directory as it is now. `onProgress` hears after each file.
    static func write(
        _ snapshot: DirectorySnapshot, to writer: some BackupWriter, onProgress: (Summary) -> Void
    ) throws(StoreError) -> Summary {
        var summary = Summary()
        var sums = ""
        try snapshot.forEachFile { file throws(StoreError) in
            var hasher = ContentHasher()
            let known = try writer.add(file) { take throws(StoreError) in
                try file.forEachPiece { piece throws(StoreError) in
                    hasher.update(piece)
                    try take(piece)
                }
            }
            sums += "\(known ?? hasher.finish())  \(file.name)\n"
            summary.files += 1
            summary.bytes += file.byteCount
            onProgress(summary)
        }
        try writer.finish(Array(sums.utf8))
        return summary
    }

    /// What a backup in a folder says that it has.
    ///
    /// Errors: `io` where it does not say so.
    static func sums(of folder: String) throws(StoreError) -> [(name: String, sum: ContentHash)] {
        guard let file = try SnapshotFile(folder, sumsName) else {
            throw .io(path: folder, reason: "the backup is incomplete: \(sumsName) is missing")
        }
        defer { file.close() }
        var text: [UInt8] = []
        try file.forEachPiece { piece in
            for index in piece.indices { text.append(piece[index]) }
        }
        var sums: [(String, ContentHash)] = []
        for line in String(decoding: text, as: UTF8.self).split(separator: "\n") {
            guard let sum = ContentHash(line.prefix(64)), line.dropFirst(64).hasPrefix("  ") else {
                throw .io(path: folder, reason: "the backup's \(sumsName) has an invalid checksum line")
            }
            sums.append((String(line.dropFirst(66)), sum))
        }
        return sums
    }
}
