// A disk of a few megabytes that a test can fill without affecting the machine's own.
import Foundation
import Glibc
import TestSupport

/// An in-memory file system in an idle process's mount namespace, which lasts as long as this object. Other
/// processes reach it through that process's root.
final class SmallDisk: Sendable {
    /// Mounting requires root.
    static let isPossible = unsafe access("/usr/bin/unshare", X_OK) == 0 && geteuid() == 0

    /// The disk's root directory.
    let path: String
    private let directory: TemporaryDirectory
    private let keeper: RunningProcess
    private var ballast: String { path + "/ballast" }

    init(megabytes: Int) async throws {
        directory = try TemporaryDirectory(prefix: "mocra-disk")
        keeper = try RunningProcess(
            "/usr/bin/unshare",
            [
                "--mount", "/bin/sh", "-ec",
                "mount -t tmpfs -o size=\(megabytes)m none \"$1\"; echo mounted; exec sleep infinity", "sh",
                directory.path,
            ])
        let keeper = keeper
        guard try await eventually({ !keeper.isRunning || keeper.standardOutput == "mounted\n" }),
            keeper.isRunning
        else { throw TestSupportError("nothing was mounted: \(keeper.standardError)") }
        path = "/proc/\(keeper.pid)/root" + directory.path
    }

    deinit {
        keeper.kill(SIGKILL)
        _ = keeper.wait(withinMs: 10_000)
    }

    /// Fills the disk except for `leavingBytes`.
    func fill(leavingBytes: Int) throws {
        let descriptor = unsafe open(ballast, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw TestSupportError("\(ballast) cannot be made: \(errno)") }
        defer { close(descriptor) }
        // Another writer may take space meanwhile, so each attempt rereads the free space.
        for _ in 0..<100 {
            var status = statvfs()
            guard unsafe fstatvfs(descriptor, &status) == 0 else {
                throw TestSupportError("no statvfs: \(errno)")
            }
            let bytes = Int(status.f_bavail * status.f_frsize) - leavingBytes
            guard bytes > 0 else { return }
            let failure = posix_fallocate(descriptor, lseek(descriptor, 0, SEEK_END), off_t(bytes))
            if failure == 0 { return }
            guard failure == ENOSPC else {
                throw TestSupportError("\(bytes) bytes cannot be taken: \(failure)")
            }
        }
        throw TestSupportError("the disk could not be filled")
    }

    /// Frees the space that `fill` took.
    func empty() throws { try FileManager.default.removeItem(atPath: ballast) }
}
