internal import FoundationEssentials
internal import Glibc

/// The disk that `--directory` selects for a crawl's state and output.
struct MeasuredDisk {
    private static let freeBytesMin: Double = Double(256 << 20)

    let directory: String

    init(_ chosen: String?) {
        let temporary = ProcessInfo.processInfo.environment["TMPDIR"].flatMap { $0.isEmpty ? nil : $0 }
        directory = CrawlBenchOptions.absolute(chosen ?? temporary ?? "/var/tmp")
    }

    var remarks: [String] {
        isInMemory
            ? ["The directory is in memory, so no disk was measured. Choose one with --directory."] : []
    }

    func requireSpace() throws {
        var disk = statvfs()
        guard unsafe statvfs(directory, &disk) == 0,
            Double(disk.f_bavail) * Double(disk.f_frsize) < Self.freeBytesMin
        else { return }
        throw BenchFailure("\(directory) has under 256 MiB free; choose another with --directory")
    }

    /// Whether the innermost mount above the directory is a tmpfs.
    private var isInMemory: Bool {
        let path = URL(filePath: directory).resolvingSymlinksInPath().path + "/"
        var innermost: (length: Int, type: Substring) = (0, "")
        for line in TemporaryFolder.read("/proc/self/mounts").split(separator: "\n") {
            let fields: [Substring] = line.split(separator: " ")
            guard fields.count > 2, fields[1].count >= innermost.length else { continue }
            if fields[1] == "/" || path.hasPrefix("\(fields[1])/") {
                innermost = (fields[1].count, fields[2])
            }
        }
        return innermost.type == "tmpfs"
    }
}
