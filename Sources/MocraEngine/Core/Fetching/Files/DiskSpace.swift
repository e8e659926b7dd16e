import MocraFastPath
import Synchronization

/// Shares the free space above `store.disk_reserve` among a run's large bodies. A body starts only if it fits
/// beside the rest of those in flight, so that they do not push each other out.
///
/// Isolation: any thread.
package final class DiskSpace: Sendable {
    /// What a body that did not fit needs for its next attempt.
    package struct Need: Sendable {
        package let directory: String
        let bytes: Int
        /// The free space that it must leave.
        let floorBytes: Int
    }

    let reserveBytes: Int
    /// What the bodies in flight have yet to write.
    private let claimedBytes: Mutex<Int> = Mutex(0)
    private let hasProgressed: Atomic<Bool> = Atomic(false)

    init(reserveBytes: Int) { self.reserveBytes = reserveBytes }

    /// Measures the first of the directories that exists.
    static func freeBytes(in directories: [String]) async -> (directory: String, bytes: Int)? {
        await BlockingPool.disk.run { () -> (directory: String, bytes: Int)? in
            for directory in directories {
                if let free = DiskGuard.freeBytes(of: directory) { return (directory, Int(clamping: free)) }
            }
            return nil
        }
    }

    /// Replaces a body's claim, unless it does not fit. A body that has one goes before those without.
    func claim(_ bytes: Int, of availableBytes: Int, replacing earlier: Int?) -> Bool {
        claimedBytes.withLock { claimed in
            guard bytes <= availableBytes - (earlier == nil ? claimed : 0) else { return false }
            claimed += bytes - (earlier ?? 0)
            return true
        }
    }

    func release(_ bytes: Int) { claimedBytes.withLock { $0 -= bytes } }

    package func fits(_ need: Need) async -> Bool {
        guard let free = await Self.freeBytes(in: [need.directory]) else { return true }
        return need.bytes <= free.bytes - need.floorBytes - claimedBytes.withLock { $0 }
    }

    /// Records that the run has work besides the bodies that wait for space.
    package func noteProgress() {
        if !hasProgressed.load(ordering: .relaxed) { hasProgressed.store(true, ordering: .relaxed) }
    }

    /// Whether it has had such work since the last call.
    package func takeProgress() -> Bool { hasProgressed.exchange(false, ordering: .relaxed) }
}

extension CrawlWarning {
    package static let noSpaceCode: String = "no_disk_space"
}
