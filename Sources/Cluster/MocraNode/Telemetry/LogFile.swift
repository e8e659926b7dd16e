import Foundation
import Glibc
import MocraEngine

/// A log file with hourly or daily rotation, to `path.2026-01-31T09` or `path.2026-01-31`.
///
/// A node logs little, so the file is opened for each line. An external tool can thus move it without
/// signalling the node.
struct LogFile {
    let path: String
    let rotation: LogOutput.Rotation
    /// The number of rotated files to retain.
    let keep: Int

    /// Appends a line. Returns the error message if that fails. Calls must not overlap.
    func append(_ line: [UInt8], at now: WallClockInstant) -> String? {
        if rotation != .never { rotate(at: now) }
        let descriptor = unsafe open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0o640)
        guard descriptor >= 0 else { return unsafe String(cString: strerror(errno)) }
        defer { close(descriptor) }
        let count = line.isEmpty ? 0 : unsafe write(descriptor, line, line.count)
        guard count != line.count else { return nil }
        return unsafe String(cString: strerror(count < 0 ? errno : ENOSPC))
    }

    /// Why `append` would fail. Creates nothing, because the file would belong to whoever checks.
    var fault: String? {
        var facts = stat()
        let exists = unsafe stat(path, &facts) == 0
        let directory = URL(fileURLWithPath: path).deletingLastPathComponent().path + "/."
        if exists, facts.st_mode & S_IFMT == S_IFDIR { return unsafe String(cString: strerror(EISDIR)) }
        return unsafe access(exists ? path : directory, W_OK) == 0 ? nil : String(cString: strerror(errno))
    }

    private func period(of moment: WallClockInstant) -> Substring {
        moment.description.prefix(rotation == .daily ? 10 : 13)
    }

    /// Rotates by the file's modification time, which also works if the node was down at midnight.
    private func rotate(at now: WallClockInstant) {
        var facts = stat()
        guard unsafe lstat(path, &facts) == 0, facts.st_mode & S_IFMT == S_IFREG, facts.st_size > 0 else {
            return
        }
        let last = period(of: WallClockInstant(milliseconds: Int64(facts.st_mtim.tv_sec) * 1_000))
        let files = FileManager.default
        // If the name is taken, as after a clock change, the current file continues.
        guard last < period(of: now), (try? files.moveItem(atPath: path, toPath: "\(path).\(last)")) != nil
        else { return }
        let place = URL(fileURLWithPath: path)
        let (folder, name) = (place.deletingLastPathComponent().path, place.lastPathComponent)
        // A failure here is retried at the next rotation.
        let old = ((try? files.contentsOfDirectory(atPath: folder)) ?? []).filter {
            $0.hasPrefix(name) && $0.dropFirst(name.count).wholeMatch(of: /\.\d{4}-\d\d-\d\d(T\d\d)?/) != nil
        }
        for name in old.sorted().dropLast(keep) { try? files.removeItem(atPath: "\(folder)/\(name)") }
    }
}
