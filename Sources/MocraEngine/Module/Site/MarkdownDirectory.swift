import Glibc
import MocraFastPath
import Synchronization

/// Finds and deletes the files of pages in `--markdown-dir`. It does nothing in an object store.
///
/// Isolation: any thread.
final class MarkdownDirectory: Sendable {
    private static let foldersMax: Int = 100_000
    private static let listBytesMax: Int = 32 << 20

    private let root: String
    /// The folders that this run has added to `list`.
    private let listed: Mutex<Set<String>> = Mutex([])

    /// Lists the folders that have lost a file, relative to the root, each ended by a zero byte. It is on
    /// disk, so that the next run removes those that a killed one has left.
    private var list: String { root + "/.emptied" }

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
                if listed.withLock({ $0.count < Self.foldersMax && $0.insert(folder).inserted }) {
                    // Deleting must work on a full disk too.
                    try? FileDescriptor(list, flags: O_WRONLY | O_CREAT | O_APPEND).write(folder.utf8 + [0])
                }
                guard unsafe unlink(file) == 0 || errno == ENOENT else { throw FileDescriptor.Failure(errno) }
                try DurableFile.syncDirectory(root + "/" + folder)
            }
        } catch {
            throw .cannotWrite(path: file, reason: error.reason)
        }
    }

    /// Call it once nothing writes files any more, since a writer expects the folder that it has found.
    func removeEmptiedFolders() async {
        listed.withLock { $0 = [] }
        await BlockingPool.disk.run { [root, list] in
            guard let folders = try? FileDescriptor(list, flags: O_RDONLY).read(bytesMax: Self.listBytesMax)
            else { return }
            for folder in Set(folders.split(separator: 0)) {
                var parts = String(decoding: folder, as: UTF8.self).split(separator: "/")
                while !parts.isEmpty, unsafe rmdir(root + "/" + parts.joined(separator: "/")) == 0 {
                    parts.removeLast()
                }
            }
            unsafe unlink(list)
        }
    }

    private func isIntact(_ path: String, of url: WebURL) -> Bool {
        guard FilePaths.urlScheme(of: root) == nil, let file = MarkdownFile.read(root + "/" + path) else {
            return false
        }
        return MarkdownFile.original(of: file, url) != nil
    }
}
