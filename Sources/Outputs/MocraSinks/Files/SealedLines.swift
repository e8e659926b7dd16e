internal import Glibc

/// Reads the lines of a file in an encrypted directory.
enum SealedLines {
    /// Visits each whole line without its line feed. A missing file has none.
    static func forEach(in path: String, _ visit: (ArraySlice<UInt8>) -> Void) throws(SinkError) {
        do throws(FileDescriptor.Failure) {
            let file = try FileDescriptor(path, flags: O_RDONLY)
            var (offset, rest) = (0, [UInt8]())
            while case let piece = try file.read(from: offset, bytesMax: 1 << 20), !piece.isEmpty {
                offset += piece.count
                let lines = (rest + piece).split(separator: 0x0A, omittingEmptySubsequences: false)
                lines.dropLast().forEach(visit)
                rest = Array(lines.last ?? [])
            }
        } catch {
            guard error.code == ENOENT else { throw .cannotOpen(path: path, reason: error.reason) }
        }
    }
}
