import Glibc
import MocraFastPath
import Synchronization

/// Remembers which content a crawl has saved for each URL, so that it still knows its files once git or tar
/// has dropped their extended attributes. The log is read only then.
///
/// ```
/// for each saved file: 8 bytes of the hash of its URL and content
/// ```
package final class SavedFileLog: Sendable {
    private struct State {
        var file: FileDescriptor?
        /// Sorted. Nil until it is needed.
        var entries: [UInt64]?
    }

    private static let all: Mutex<[String: SavedFileLog]> = Mutex([:])

    private let path: String
    private let state: Mutex<State> = Mutex(State())

    private init(path: String) { self.path = path }

    /// Keeps a log in a state directory of the files that this process saves in `directory`.
    package static func keep(for directory: String, in state: String) {
        all.withLock { $0[directory] = SavedFileLog(path: state + "/saved-files") }
    }

    static func of(_ directory: String) -> SavedFileLog? { all.withLock { $0[directory] } }

    func add(_ source: String, _ hash: ContentHash) throws(FileDescriptor.Failure) {
        try state.withLock { state throws(FileDescriptor.Failure) in
            if state.file == nil {
                state.file = try FileDescriptor(path, flags: O_WRONLY | O_CREAT | O_APPEND)
            }
            try state.file?.write(Self.entry(source, hash))
        }
    }

    func contains(_ source: String, _ hash: ContentHash) -> Bool {
        let entries = state.withLock { state in
            if state.entries == nil { state.entries = load() }
            return state.entries ?? []
        }
        let wanted = Self.number(Self.entry(source, hash)[...])
        var range = entries.indices
        while !range.isEmpty {
            let middle = range.lowerBound + range.count / 2
            if entries[middle] == wanted { return true }
            range = entries[middle] < wanted ? middle + 1..<range.upperBound : range.lowerBound..<middle
        }
        return false
    }

    /// Without a readable log, a changed file gets a new name and a warning.
    private func load() -> [UInt64] {
        let bytes = (try? FileDescriptor(path, flags: O_RDONLY).read(bytesMax: .max)) ?? []
        return stride(from: 0, to: bytes.count - 7, by: 8).map { Self.number(bytes[$0..<$0 + 8]) }.sorted()
    }

    private static func entry(_ source: String, _ hash: ContentHash) -> [UInt8] {
        let bytes = Array(source.utf8) + hash.bytes
        return Array(ContentHash(of: bytes.span).bytes.prefix(8))
    }

    private static func number(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        bytes.reduce(0) { $0 << 8 | UInt64($1) }
    }
}
