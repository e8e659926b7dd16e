import Glibc
import MocraFastPath
import Synchronization

/// Finds and deletes the files of pages in `--markdown-dir`. It does nothing in an object store.
///
/// Isolation: any thread.
final class MarkdownDirectory: Sendable {
    private static let foldersMax: Int = 100_000

    private let root: String
    /// The folders that have lost a file, relative to the root.
    private let emptied: Mutex<Set<String>> = Mutex([])

    init(_ root: String) { self.root = root }

    /// Whether the file is as mocra wrote it for this URL.
    func hasFile(_ path: String, of url: WebURL) async -> Bool {
        await BlockingPool.disk.run { [self] in isIntact(path, of: url) }
    }

    /// Deletes a file durably, if it is as mocra wrote it for this URL.
    func delete(_ path: String, of url: WebURL) async throws(SinkError) {
        let (file, folder) = (root + "/" + path, path.split(separator: "/").dropLast().joined(separator: "/"))
        do throws(FileDescriptor.Failure) {
            try await BlockingPool.disk.run { [self] () throws(FileDescriptor.Failure) in
                guard isIntact(path, of: url) else { return }
                guard unsafe unlink(file) == 0 || errno == ENOENT else { throw FileDescriptor.Failure(errno) }
                try DurableFile.syncDirectory(root + "/" + folder)
                emptied.withLock { if $0.count < Self.foldersMax { $0.insert(folder) } }
            }
        } catch {
            throw .cannotWrite(path: file, reason: error.reason)
        }
    }

    /// Call it once nothing writes files any more, since a writer expects the folder that it has found.
    func removeEmptiedFolders() async {
        let folders = emptied.withLock { exchange(&$0, with: []) }
        guard !folders.isEmpty else { return }
        await BlockingPool.disk.run { [root] in
            for folder in folders {
                var parts = folder.split(separator: "/")
                while !parts.isEmpty, unsafe rmdir(root + "/" + parts.joined(separator: "/")) == 0 {
                    parts.removeLast()
                }
            }
        }
    }

    private func isIntact(_ path: String, of url: WebURL) -> Bool {
        guard FilePaths.urlScheme(of: root) == nil, let file = MarkdownFile.read(root + "/" + path) else {
            return false
        }
        return MarkdownFile.original(of: file, url) != nil
    }
}
