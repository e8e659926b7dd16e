import Glibc
import MocraFastPath
import Synchronization

/// A public suffix list that is installed, or that the user has named.
package struct SuffixListFile: Sendable {
    package static let variable: String = "MOCRA_PUBLIC_SUFFIX_LIST"
    private static let name: String = "public_suffix_list.dat"

    private static let setup: Mutex<(isEnabled: Bool, named: SuffixListFile?)> = Mutex((false, nil))

    let path: String
    let text: [UInt8]
    /// As `2026-12-23`, from the list's `VERSION` line or else the file's modification time.
    let date: String

    init(path: String) throws(TextFileError) {
        self.path = path
        var text = try TextFile(path: path, bytesMax: 2 << 20).bytes
        guard Self.isComplete(text) else {
            throw TextFileError(
                path: path, reason: "not a complete public suffix list; use a copy of \(Self.name)")
        }
        // libpsl knows neither byte order marks nor CR as a line ending.
        if text.starts(with: [0xEF, 0xBB, 0xBF]) { text.removeFirst(3) }
        if Self.has("\r", in: text) {
            text = Array(TextFile.lines(of: text).map(\.text).joined(separator: "\n").utf8)
        }
        self.text = text
        let mark = "// VERSION: "
        let version = TextFile.lines(of: Array(text.prefix(2_048))).first { $0.text.hasPrefix(mark + "2") }
        var status = stat()
        unsafe stat(path, &status)
        date =
            version.map { String($0.text.dropFirst(mark.count).prefix(10)) }
            ?? Self.day(status.st_mtim.tv_sec)
    }

    /// Makes the process follow `preferred`. Installed lists are not read before the first lookup.
    ///
    /// Errors: the named list is unusable.
    package static func enable() throws(TextFileError) {
        let path = unsafe getenv(variable).map { unsafe String(cString: $0) } ?? ""
        let named = path.isEmpty ? nil : try SuffixListFile(path: path)
        setup.withLock { $0 = (true, named) }
        PublicSuffixes.use { preferred?.text }
    }

    /// The date and origin of the list that a new crawl gets.
    package static var summary: String {
        preferred.map { "\($0.date) (\($0.path))" }
            ?? "\(day(PublicSuffixes.builtInTime)) (built into libpsl)"
    }

    static var isEnabled: Bool { setup.withLock { $0.isEnabled } }
    static var named: SuffixListFile? { setup.withLock { $0.named } }

    /// The named list, or else the newest installed one. Nil if that is libpsl's own.
    static var preferred: SuffixListFile? {
        guard isEnabled else { return nil }
        let program = FilePaths.resolved("/proc/self/exe").map { FilePaths.folder(of: $0) }
        let own: [String] = program.map { [$0, FilePaths.folder(of: $0) + "/share/mocra"] } ?? []
        return named ?? newest(in: own + ["/usr/local/share/publicsuffix", "/usr/share/publicsuffix"])
    }

    static func newest(in directories: [String]) -> SuffixListFile? {
        // An installed list that is missing or damaged is no candidate.
        directories.compactMap { try? SuffixListFile(path: "\($0)/\(name)") }
            .filter { $0.date > day(PublicSuffixes.builtInTime) }
            .max { $0.date < $1.date }
    }

    /// libpsl accepts any text, even an error page or half a download.
    static func isComplete(_ text: [UInt8]) -> Bool {
        has("===END ICANN DOMAINS===", in: text) && !text.starts(with: ".DAFSA".utf8)
            && has("===BEGIN PRIVATE DOMAINS===", in: text) == has("===END PRIVATE DOMAINS===", in: text)
    }

    private static func has(_ mark: String, in text: [UInt8]) -> Bool {
        guard let first = mark.utf8.first else { return true }
        return unsafe text.withUnsafeBytes { bytes in
            guard let base = bytes.baseAddress else { return false }
            var start: Int = 0
            while let found = unsafe memchr(base + start, Int32(first), bytes.count - start) {
                start = unsafe UnsafeRawPointer(found) - base
                if unsafe bytes[start...].starts(with: mark.utf8) { return true }
                start += 1
            }
            return false
        }
    }

    private static func day(_ seconds: Int) -> String {
        String(WallClockInstant(milliseconds: Int64(seconds) * 1_000).description.prefix(10))
    }
}
