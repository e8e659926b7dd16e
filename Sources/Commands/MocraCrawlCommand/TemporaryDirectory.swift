internal import Foundation
internal import Glibc
internal import MocraEngine
internal import Synchronization

/// A directory that is created on first use, and removed when the process exits.
enum TemporaryDirectory {
    private static let created = Mutex<String?>(nil)

    static func path() throws -> String {
        try created.withLock { created in
            if let created { return created }
            do throws(FileDescriptor.Failure) {
                let path = try TemporaryFiles.directory()
                created = path
                atexit { TemporaryDirectory.remove() }
                return path
            } catch {
                throw ExitError(
                    ExitError.disk, "\(TemporaryFiles.parent) cannot be written (\(error.reason)): set TMPDIR"
                )
            }
        }
    }

    private static func remove() {
        if let path = created.withLock({ $0 }) { try? FileManager.default.removeItem(atPath: path) }
    }
}
