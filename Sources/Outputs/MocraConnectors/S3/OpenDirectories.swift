internal import MocraFastPath
internal import Synchronization

/// The directories that files are being saved to. Nothing marks a directory's last file, so one is dropped
/// once it has been idle for a while.
final class OpenDirectories: Sendable {
    private struct Entry {
        let directory: S3FileDirectory
        var users: Int = 0
        /// Whether it was used since the last check.
        var isRecent: Bool = true
    }

    private static let checkInterval: Duration = .seconds(15)

    /// By URL. Each entry has one task that watches it.
    private let entries: Mutex<[String: Entry]> = Mutex([:])

    /// Call `release` afterwards.
    func acquire(_ url: String) throws(AWSError) -> S3FileDirectory {
        try entries.withLock { entries throws(AWSError) in
            var entry = if let known = entries[url] { known } else { try open(url) }
            entry.users += 1
            entries[url] = entry
            return entry.directory
        }
    }

    func release(_ url: String) {
        entries.withLock { entries in
            entries[url]?.users -= 1
            entries[url]?.isRecent = true
        }
    }

    private func open(_ url: String) throws(AWSError) -> Entry {
        let entry = Entry(directory: try S3FileDirectory(try S3Location(url)))
        Task.detached { [self] in
            // Nothing cancels this task.
            repeat { try? await Task.sleep(for: Self.checkInterval) } while !dropIfIdle(url)
        }
        return entry
    }

    private func dropIfIdle(_ url: String) -> Bool {
        entries.withLock { entries in
            guard let entry = entries[url], entry.users > 0 || entry.isRecent else {
                entries[url] = nil
                return true
            }
            entries[url]?.isRecent = false
            return false
        }
    }
}
