// Temporary folders and small files for benchmarks.
internal import FoundationEssentials
internal import Glibc

enum TemporaryFolder {
    /// Creates an empty folder in `parent`, or else in TMPDIR.
    static func make(in parent: String? = nil) throws -> String {
        let parent = parent ?? CompiledPeer.temporary
        var name = Array("\(parent)/mocra-bench-XXXXXX".utf8CString)
        guard unsafe mkdtemp(&name) != nil else {
            throw BenchFailure(
                "a directory in \(parent) could not be created: \(ChildProcess.errorText(errno))")
        }
        return String(decoding: name.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// Removes the folder recursively. Errors are ignored, because the measurement is already complete.
    static func remove(_ folder: String) {
        try? FileManager.default.removeItem(atPath: folder)
    }

    /// A file's size in bytes; 0 for a missing file, a pipe or a device.
    static func size(of path: String) -> Int {
        var status = stat()
        return unsafe stat(path, &status) == 0 ? Int(status.st_size) : 0
    }

    static func write(_ text: String, to path: String) throws {
        guard let file = unsafe fopen(path, "w") else {
            throw BenchFailure("\(path) could not be written: \(ChildProcess.errorText(errno))")
        }
        let written = unsafe fputs(text, file)
        guard unsafe fclose(file) == 0, written >= 0 else {
            throw BenchFailure("\(path) could not be written: \(ChildProcess.errorText(errno))")
        }
    }

    /// The file's text; empty if it cannot be read.
    static func read(_ path: String) -> String {
        var text = ""
        forEachPiece(of: path) { text += String(decoding: $0, as: UTF8.self) }
        return text
    }

    /// Counts a file's lines and bytes.
    static func count(_ path: String) -> (lines: Int, bytes: Int) {
        var (lines, bytes) = (0, 0)
        forEachPiece(of: path) { piece in
            bytes += piece.count
            for byte in piece where byte == UInt8(ascii: "\n") { lines += 1 }
        }
        return (lines, bytes)
    }

    /// Visits each complete line of a file that may be too large to read at once.
    static func forEachLine(of path: String, _ visit: (ArraySlice<UInt8>) -> Void) {
        var pending: [UInt8] = []
        forEachPiece(of: path) { piece in
            pending += piece
            guard let end = pending.lastIndex(of: UInt8(ascii: "\n")) else { return }
            pending[..<end].split(separator: UInt8(ascii: "\n")).forEach(visit)
            pending.removeFirst(end + 1)
        }
    }

    private static func forEachPiece(of path: String, _ visit: (ArraySlice<UInt8>) -> Void) {
        let file = unsafe open(path, O_RDONLY)
        guard file >= 0 else { return }
        defer { close(file) }
        var buffer = [UInt8](repeating: 0, count: 1 << 16)
        while true {
            let got = unsafe Glibc.read(file, &buffer, buffer.count)
            guard got > 0 else { return }
            visit(buffer[..<got])
        }
    }
}
