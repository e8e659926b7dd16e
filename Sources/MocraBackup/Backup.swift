// The parts of a backup that do not depend on its destination. BackupArchive and BackupFolder are formats.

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
    package struct Summary: Sendable, Equatable, CustomStringConvertible {
        package var files = 0
        /// Before they are packed.
        package var bytes = 0
        /// What was sent to an object store.
        package var uploadedBytes: Int?
        /// The backups of other directories in the destination, to which the retention does not apply.
        package var otherBackups = 0

        package var description: String {
            "\(HumanText.count(files, "file")), \(HumanText.bytes(bytes))"
                + (uploadedBytes.map { ", \(HumanText.bytes($0)) uploaded" } ?? "")
        }
    }

    /// Which backups are deleted after a new one.
    package struct Policy: Sendable {
        /// How many of the directory's own remain. Nil for all.
        let keep: Int?
        /// Whether those of other directories go, such as the one that this one was restored from.
        let deletesOthers: Bool

        package init(keep: Int? = nil, deletesOthers: Bool = false) {
            (self.keep, self.deletesOthers) = (keep, deletesOthers)
        }
    }

    /// The last file of a backup, which `BackupSums` reads.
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
