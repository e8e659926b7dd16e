import MocraEngine
import MocraFastPath

/// The last file of a backup: a line for each other file, as `sha256sum` writes and checks them.
///
/// Comment lines may follow: `# region NAME`, and for an encrypted backup `# hmac-sha256 CODE`, which
/// authenticates all earlier lines, and so all files.
struct BackupSums {
    private static let regionMark = "# region "
    private static let codeMark = "# hmac-sha256 "

    private(set) var files: [(name: String, sum: ContentHash)] = []
    private(set) var region: String?
    private let text: [UInt8]

    /// Appends the region and HMAC lines to the files' checksum lines.
    static func text(_ lines: String, region: String?, key: DataKey?) -> [UInt8] {
        let text = Array((lines + (region.map { "\(regionMark)\($0)\n" } ?? "")).utf8)
        return text + (key.map { codeLine(for: text, $0) } ?? [])
    }

    /// Reads the checksum file of the backup in a folder.
    ///
    /// Errors: `io` if the file is missing or invalid.
    init(in folder: String) throws(StoreError) {
        guard let file = try SnapshotFile(folder, Backup.sumsName) else {
            throw .io(path: folder, reason: "the backup is incomplete: \(Backup.sumsName) is missing")
        }
        defer { file.close() }
        var text: [UInt8] = []
        try file.forEachPiece { text.append(piece: $0) }
        self.text = text
        for line in String(decoding: text, as: UTF8.self).split(separator: "\n")
        where !line.hasPrefix(Self.codeMark) {
            if line.hasPrefix(Self.regionMark) {
                region = String(line.dropFirst(Self.regionMark.count))
            } else if let sum = ContentHash(line.prefix(64)), line.dropFirst(64).hasPrefix("  ") {
                files.append((String(line.dropFirst(66)), sum))
            } else {
                throw .io(
                    path: folder, reason: "the backup's \(Backup.sumsName) has an invalid checksum line")
            }
        }
    }

    var isEncrypted: Bool { files.contains { $0.name == Keyring.fileName } }

    func isAuthentic(_ key: DataKey) -> Bool {
        let signed = Array(text.dropLast(Self.codeMark.count + 2 * DataKey.byteCount + 1))
        return text.dropFirst(signed.count).elementsEqual(Self.codeLine(for: signed, key))
    }

    private static func codeLine(for text: [UInt8], _ key: DataKey) -> [UInt8] {
        Array("\(codeMark)\(key.derive("backup", text).bytes.hexadecimal)\n".utf8)
    }
}

extension [UInt8] {
    mutating func append(piece: Span<UInt8>) {
        unsafe piece.withUnsafeBufferPointer { unsafe append(contentsOf: $0) }
    }
}
