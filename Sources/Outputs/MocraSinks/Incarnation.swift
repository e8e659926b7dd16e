import FoundationEssentials
import Glibc

/// Identifies one restore of a data or state directory.
///
/// Earlier incarnations may have delivered more than the backup knows, and one may still be running. A run
/// that began before the restore therefore leaves their output alone, and continues under new names.
///
/// ```
/// directory-id          tells the directory from its restored copies, and from a new one in its place
/// restored.json         the incarnation, if the directory was restored
/// restored-crawl.json   the same with `outputs`, beside a restored crawl.json until a new crawl replaces it
/// ```
package struct Incarnation: Codable, Sendable {
    package static let identityFileName: String = "directory-id"
    package static let fileName: String = "restored.json"
    package static let crawlFileName: String = "restored-crawl.json"
    private static let tagPrefix: String = "restored-"
    private static let digits: Int = 12

    /// Hexadecimal.
    package let id: String
    package let restoredAtMs: Int64
    /// The outputs that a standalone crawl had in the backup. Nil for all outputs.
    package var outputs: [String]?
    /// The restored directory, whose files went back in time together with the runs' state.
    private var directory: String?

    package init(restoredAtMs: Int64) { (id, self.restoredAtMs) = (Self.randomID(), restoredAtMs) }

    /// Nil if the directory has no such file.
    package init?(in directory: String, file: String = Incarnation.fileName) throws(StoreError) {
        let path = directory + "/" + file
        guard let bytes = try SmallFile.load(path) else { return nil }
        guard let stored = try? JSONDecoder().decode(Incarnation.self, from: Data(bytes)),
            stored.id.count == Self.digits, stored.id.allSatisfy(\.isHexDigit)
        else { throw .io(path: path, reason: "it is damaged: restore the backup again") }
        self = stored
        self.directory = directory
    }

    package func write(to path: String) throws(StoreError) {
        guard let json = try? JSONEncoder().encode(self) else { preconditionFailure("it always encodes") }
        try DurableFile.save(path, Array(json) + [UInt8(ascii: "\n")])
    }

    // MARK: Output files

    /// Where a restored run continues an output file: `items-restored-ID.jsonl` for `items.jsonl`.
    package func continuation(of path: String) -> String {
        var status = stat()
        let isSpecial = unsafe stat(path, &status) == 0 && status.st_mode & S_IFMT != S_IFREG
        guard path != "-", !isSpecial, !path.hasPrefix("/dev/std"), !path.hasPrefix("/dev/fd/") else {
            return path
        }
        let file = Self.absolute(path)
        if let directory, file.hasPrefix(Self.absolute(directory) + "/") { return path }
        guard outputs?.contains(where: { Self.absolute($0) == file }) ?? true else { return path }
        return NumberedFiles(path).path(tag: Self.tagPrefix + id)
    }

    /// Whether a sink's name has a path that `continuation` has made.
    package static func isContinuation(_ name: String) -> Bool {
        // Each progress report asks, and splitting by a string is slow.
        guard name.utf8.contains(UInt8(ascii: "-")) else { return false }
        return name.split(separator: "-" + tagPrefix).dropFirst().contains {
            $0.prefix(while: \.isHexDigit).count == digits
        }
    }

    private static func absolute(_ path: String) -> String { DataKeys.spellings(of: path).first ?? path }

    // MARK: Identity

    /// The directory's identity, which the first call creates.
    package static func identity(of directory: String) throws(StoreError) -> String {
        let path = directory + "/" + identityFileName
        if let bytes = try SmallFile.load(path) {
            return String(decoding: bytes.prefix { $0 != UInt8(ascii: "\n") }, as: UTF8.self)
        }
        let id = randomID()
        try DurableFile.save(path, Array("\(id)\n".utf8))
        // Root may back up the directory of a service, which must be able to read the file too.
        var status = stat()
        if unsafe stat(directory, &status) == 0 { _ = unsafe chown(path, status.st_uid, status.st_gid) }
        _ = unsafe chmod(path, 0o644)
        return id
    }

    private static func randomID() -> String {
        String(String(UInt64.random(in: 1 << 48..<1 << 49), radix: 16).dropFirst())
    }
}

extension CrawlWarning {
    package static func outputRestored(_ output: String, remedy: String) -> CrawlWarning {
        CrawlWarning("output_restored", subject: output, remedy: remedy)
    }
}
