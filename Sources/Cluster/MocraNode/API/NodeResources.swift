import Foundation
import Glibc
import MocraEngine

/// Whether the machine has the disk space and the memory that a node reserves. The reasons name no path,
/// because everybody may read them.
enum NodeResources {
    /// With less free space, a single batch of the store may not fit.
    private static let fullBelowBytes: UInt64 = 1 << 20

    /// Why nothing can be written to the data directory, whatever `store.disk_reserve` is. Nil if it can.
    static func writeFault(at path: String) -> String? {
        guard FileManager.default.isWritableFile(atPath: path) else {
            return "the data directory cannot be written (node.data_dir)"
        }
        var status = statvfs()
        guard unsafe statvfs(path, &status) == 0 else { return nil }
        // A file system without a fixed number of blocks or inodes reports none at all.
        let lacksBytes = UInt64(status.f_bavail) * UInt64(status.f_frsize) < fullBelowBytes
        let isFull = status.f_blocks > 0 && lacksBytes || status.f_files > 0 && status.f_favail == 0
        return isFull ? "the disk of the data directory is full (node.data_dir)" : nil
    }

    /// Nil while the file system of `path` has at least `store.disk_reserve` free.
    static func diskFault(at path: String, _ configuration: EngineConfiguration) -> String? {
        DiskGuard.freeBytes(of: path) ?? .max < UInt64(configuration.store.diskReserveBytes)
            ? "free disk space is below store.disk_reserve: fetching is paused" : nil
    }

    /// Nil while at least `limits.memory_reserve` is available.
    static func memoryFault(_ configuration: EngineConfiguration) -> String? {
        let reserve = configuration.limits.memoryReserveBytes
        return reserve > 0 && UsableMemory.availableBytes < reserve
            ? "available memory is below limits.memory_reserve" : nil
    }
}
