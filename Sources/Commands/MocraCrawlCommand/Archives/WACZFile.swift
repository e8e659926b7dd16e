internal import CLibArchive
internal import Glibc
internal import MocraEngine

/// Reads the files of a WACZ package, which is a ZIP file, one after another.
///
/// Source: Web Archive Collection Zipped 1.1.1.
@safe final class WACZFile {
    /// Its WARC files are stored as they are, so only a decompression bomb expands this much.
    private static let ratioMax: Int = 200
    private static let pieceBytes: Int = 64 << 10

    private let name: String
    private let archive: OpaquePointer
    private var bytesLeft: Int

    init(path: String, name: String) throws(RemoteFileError) {
        guard let archive = unsafe archive_read_new() else {
            throw RemoteFileError(name, "there is no memory to read it")
        }
        self.name = name
        unsafe self.archive = archive
        bytesLeft = Self.ratioMax * Self.size(of: path) + (16 << 20)
        unsafe archive_read_support_format_zip(archive)
        guard unsafe archive_read_open_filename(archive, path, Self.pieceBytes) == ARCHIVE_OK else {
            throw damage()
        }
    }

    deinit { unsafe archive_read_free(archive) }

    /// Whether a regular file begins as a ZIP file does.
    static func isPackage(_ path: String) -> Bool {
        // The replay reports a file that cannot be read.
        (try? FileDescriptor(path, flags: O_RDONLY).read(from: 0, bytesMax: 4)) == [0x50, 0x4B, 3, 4]
    }

    /// Advances to the next file, and returns its name. Nil at the end.
    func next() throws(RemoteFileError) -> String? {
        var entry: OpaquePointer?
        let status = unsafe archive_read_next_header(archive, &entry)
        if status == ARCHIVE_EOF { return nil }
        // A warning is about a name that is not in this locale's encoding.
        guard status >= ARCHIVE_WARN else { throw damage() }
        let path = unsafe archive_entry_pathname_utf8(entry) ?? archive_entry_pathname(entry)
        return unsafe path.map { unsafe String(cString: $0) } ?? "unnamed.warc"
    }

    /// Writes the current file, and verifies its checksum.
    func copy(to file: FileDescriptor) throws(RemoteFileError) {
        while true {
            var result = 0
            let bytes = unsafe [UInt8](unsafeUninitializedCapacity: Self.pieceBytes) { buffer, count in
                result = unsafe archive_read_data(archive, buffer.baseAddress, Self.pieceBytes)
                count = max(0, result)
            }
            guard result >= 0 else { throw damage() }
            guard result > 0 else { return }
            bytesLeft -= result
            guard bytesLeft >= 0 else {
                throw RemoteFileError(name, "it expands more than \(Self.ratioMax) times: extract it first")
            }
            do {
                try file.write(bytes)
            } catch {
                throw RemoteFileError(
                    name, "cannot write its files (\(error.reason)): set TMPDIR, or add --stream")
            }
        }
    }

    /// It avoids `stat`, which the compiler would then take for libarchive's in the module's other files.
    private static func size(of path: String) -> Int {
        // Opening the archive reports a file that cannot be read.
        guard let file = try? FileDescriptor(path, flags: O_RDONLY) else { return 0 }
        return withExtendedLifetime(file) { lseek(file.number, 0, SEEK_END) }
    }

    private func damage() -> RemoteFileError {
        let detail = unsafe archive_error_string(archive).map { unsafe String(cString: $0) }
        let suffix = detail.map { " (\(HumanText.printable(String($0[...].trimmed))))" } ?? ""
        return RemoteFileError(name, "the ZIP data is damaged or cut off\(suffix)")
    }
}
