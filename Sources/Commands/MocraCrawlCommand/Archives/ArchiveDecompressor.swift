internal import CLibArchive
internal import Glibc
internal import MocraEngine

/// Streams the one list in a ZIP archive. It never seeks, so a pipe works too.
@safe final class ArchiveDecompressor: Decompressor {
    /// The names of files that often accompany a list in an archive, and are skipped.
    private static let companions = ["readme", "license", "licence", "copying", "notice", "thumbs.db"]
    private static let companionLimits: (count: Int, bytes: Int) = (1_000, 16 << 20)
    /// The entries with which office documents begin.
    private static let officeParts = ["[Content_Types].xml", "_rels/", "docProps/", "xl/", "mimetype"]

    private(set) var entryName: String?

    private let file: FileBytes
    private let bytesMax: Int
    private let archive: OpaquePointer
    /// What libarchive is reading. It must stay in place until the next callback.
    private let input = UnsafeMutableRawBufferPointer.allocate(byteCount: 1 << 16, alignment: 1)
    private var unread: ArraySlice<UInt8> = []
    private var readError: TextFileError?
    private var skipped: (count: Int, bytes: Int) = (0, 0)
    private var isFinished: Bool = false

    init(_ file: FileBytes, bytesMax: Int) throws(TextFileError) {
        guard let archive = unsafe archive_read_new() else {
            throw TextFileError(path: file.name, reason: "there is no memory to decompress it")
        }
        self.file = file
        self.bytesMax = bytesMax
        unsafe self.archive = archive
        unsafe archive_read_support_format_zip_streamable(archive)
        let context = unsafe Unmanaged.passUnretained(self).toOpaque()
        let status = unsafe archive_read_open(
            archive, context, nil,
            { _, context, buffer in
                guard let context = unsafe context else { return -1 }
                let reader = unsafe Unmanaged<ArchiveDecompressor>.fromOpaque(context).takeUnretainedValue()
                unsafe buffer?.pointee = UnsafeRawPointer(reader.input.baseAddress)
                return reader.fillInput()
            }, nil)
        guard status == ARCHIVE_OK else { throw damage() }
        guard let name = try nextList() else { throw failure("the archive has no list") }
        entryName = name
    }

    deinit {
        unsafe archive_read_free(archive)
        unsafe input.deallocate()
    }

    func next() throws(TextFileError) -> [UInt8] {
        guard !isFinished else { return [] }
        let bytes = try readData()
        isFinished = bytes.isEmpty
        if isFinished, let other = try nextList() {
            let names = [entryName ?? "", other].map { HumanText.printable($0) }.joined(separator: " and ")
            throw failure("the archive has several files, such as \(names): extract the list")
        }
        return bytes
    }

    /// Advances to the next entry that may be a list, and returns its name.
    private func nextList() throws(TextFileError) -> String? {
        // In the C locale, libarchive drops a name that is not ASCII.
        let locale = unsafe newlocale(1 << LC_CTYPE, "C.UTF-8", nil)
        let earlier = unsafe uselocale(locale)
        defer {
            unsafe uselocale(earlier)
            if unsafe locale != nil { unsafe freelocale(locale) }
        }
        while true {
            var entry: OpaquePointer?
            let status = unsafe archive_read_next_header(archive, &entry)
            if status == ARCHIVE_EOF { return nil }
            // A warning is about a name that is not in this locale's encoding.
            guard status >= ARCHIVE_WARN else { throw damage() }
            let name = unsafe archive_entry_pathname(entry).map { unsafe String(cString: $0) } ?? "a file"
            guard !Self.officeParts.contains(where: name.hasPrefix) else {
                throw failure("it is a spreadsheet or another office document; export it as CSV")
            }
            guard unsafe archive_entry_is_data_encrypted(entry) == 0 else {
                throw failure("the archive has a password: extract the list")
            }
            guard Self.isCompanion(name) else {
                guard unsafe archive_entry_size(entry) <= bytesMax else {
                    throw failure("the file is larger than \(bytesMax >> 20) MiB once it is decompressed")
                }
                return name
            }
            try skipEntry()
        }
    }

    private static func isCompanion(_ path: String) -> Bool {
        let name = path.split(separator: "/").last?.lowercased() ?? ""
        return path.hasSuffix("/") || path.hasPrefix("__MACOSX/") || name.hasPrefix(".")
            || companions.contains { name == $0 || name == $0 + ".txt" || name == $0 + ".md" }
    }

    /// Skips the current entry by reading it, within `companionLimits`. libarchive's own skipping has no size
    /// limit.
    private func skipEntry() throws(TextFileError) {
        skipped.count += 1
        while skipped.count <= Self.companionLimits.count, skipped.bytes <= Self.companionLimits.bytes {
            let count = try readData().count
            if count == 0 { return }
            skipped.bytes += count
        }
        throw failure("the archive has too much beside its list: extract the list")
    }

    /// Empty at the end of the entry, whose checksum is then verified.
    private func readData() throws(TextFileError) -> [UInt8] {
        var result = 0
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: 1 << 16) { buffer, count in
            result = unsafe archive_read_data(archive, buffer.baseAddress, 1 << 16)
            count = max(0, result)
        }
        guard result >= 0 else { throw damage() }
        return bytes
    }

    /// Returns the number of bytes in `input`, or -1.
    private func fillInput() -> Int {
        do {
            if unread.isEmpty { unread = try file.next()[...] }
        } catch {
            readError = error
            return -1
        }
        let piece = unsafe unread.prefix(input.count)
        unsafe input.copyBytes(from: piece)
        unread = unread.dropFirst(piece.count)
        return piece.count
    }

    private func damage() -> TextFileError {
        let detail = unsafe archive_error_string(archive).map { unsafe String(cString: $0) }
        let suffix = detail.map { " (\(HumanText.printable(String($0[...].trimmed))))" } ?? ""
        return readError ?? failure("the ZIP data is damaged or cut off\(suffix)")
    }

    private func failure(_ reason: String) -> TextFileError { TextFileError(path: file.name, reason: reason) }
}
