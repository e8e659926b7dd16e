// The parts of a backup that do not depend on its destination. BackupArchive and BackupFolder are formats.

import MocraEngine
import MocraFastPath

/// Where the files of a backup go.
protocol BackupWriter: AnyObject {
    typealias Take = (Span<UInt8>) throws(StoreError) -> Void

    /// Adds a file. `pieces` supplies its content in chunks.
    ///
    /// - Returns: The checksum of an existing copy that was reused, in which case `pieces` is not called.
    func add(
        _ file: SnapshotFile, _ pieces: (Take) throws(StoreError) -> Void
    ) throws(StoreError) -> ContentHash?
    /// Writes the checksum list, which completes the backup. The backup is durable on return.
    func finish(_ sums: [UInt8]) throws(StoreError)
}

/// Copies of a node's or a crawl's data directory, made while a process writes there.
package enum Backup {
    /// The size of a backup.
    package struct Summary: Sendable, Equatable, CustomStringConvertible {
        package var files = 0
        /// The total size of the files before compression.
        package var bytes = 0
        /// The number of bytes sent to an object store. Nil for a local destination.
        package var uploadedBytes: Int?
        /// How many backups of other directories remain in the destination, since `keep` does not count them.
        package var otherBackups = 0

        package var description: String {
            "\(HumanText.count(files, "file")), \(HumanText.bytes(bytes))"
                + (uploadedBytes.map { ", \(HumanText.bytes($0)) uploaded" } ?? "")
        }
    }

    /// Which backups are deleted after a new one.
    package struct Policy: Sendable {
        /// How many backups of this directory to keep. Nil keeps all.
        let keep: Int?
        /// Whether to delete the backups of other directories, such as the one that this was restored from.
        let deletesOthers: Bool

        package init(keep: Int? = nil, deletesOthers: Bool = false) {
            (self.keep, self.deletesOthers) = (keep, deletesOthers)
        }
    }

    /// The last file of a backup, which `BackupSums` reads.
    static let sumsName = "SHA256SUMS"

    /// Writes a snapshot's files and their checksums. Calls `onProgress` after each file.
    static func write(
        _ snapshot: DirectorySnapshot, to writer: some BackupWriter, onProgress: (Summary) -> Void
    ) throws(StoreError) -> Summary {
        var summary = Summary()
        var sums = ""
        try snapshot.forEachFile { file throws(StoreError) in
            var hasher = ContentHasher()
            let known = try writer.add(file) { take throws(StoreError) in
                try file.forEachPiece { piece throws(StoreError) in
                    if snapshot.isCancelled() {
                        throw .io(path: snapshot.path, reason: "the backup was cancelled")
                    }
                    hasher.update(piece)
                    try take(piece)
                }
            }
            sums += "\(known ?? hasher.finish())  \(file.name)\n"
            summary.files += 1
            summary.bytes += file.byteCount
            onProgress(summary)
        }
        try writer.finish(BackupSums.text(sums, region: snapshot.region, key: snapshot.encryption?.key))
        return summary
    }

    /// Refuses a backup of another region. One without a region fits everywhere.
    static func checkRegion(_ found: String?, is wanted: String?, of place: String) throws(StoreError) {
        guard let found, let wanted, found != wanted else { return }
        throw .io(
            path: place,
            reason: "the backup belongs to the region \(HumanText.printable(found)), not \(wanted): check"
                + " backup.region")
    }
}
