import MocraFastPath
import Synchronization

/// The files of `frontier.block_lists`, which are read again when they change. Runs share them.
///
/// Isolation: any thread.
final class BlockLists: Sendable {
    private struct File: Sendable {
        let path: String
        var list: BlockList
        /// As of the last read, and of the last check.
        var readStamp: [Int]
        var lastStamp: [Int]
        var failure: String?
        /// Earlier contents of a file that is being written in place, and may still be incomplete.
        var held: [BlockList] = []
        var heldUntil: LoopInstant = LoopInstant(nanoseconds: 0)

        /// Returns whether its entries may have changed.
        mutating func refresh(at now: LoopInstant) -> Bool {
            let stamp = FileStamp.of(path)
            guard exchange(&lastStamp, with: stamp) == stamp else { return false }
            guard stamp != readStamp else {
                return failure == nil && heldUntil <= now && !exchange(&held, with: []).isEmpty
            }
            let isInPlace = stamp.first == exchange(&readStamp, with: stamp).first
            do throws(BlockList.Failure) {
                let earlier = exchange(&list, with: try BlockList(path: path))
                // Keeps the first held list, which was the last complete one, and the three latest.
                held = isInPlace ? held.prefix(1) + held.dropFirst().suffix(2) + [earlier] : []
                held.removeAll(where: \.isEmpty)
                heldUntil = now.advanced(byMs: BlockLists.settlingMs)
                failure = nil
                // An empty file may come from a failed download, so the earlier entries stay in force.
                if !held.isEmpty, !list.hasLines {
                    failure = "\(path) has been emptied: to lift all its blocks, write a comment line into it"
                }
            } catch {
                failure = error.description
            }
            return true
        }
    }

    private struct Shared: Sendable {
        weak var lists: BlockLists?
    }

    /// How long a file that was written in place must stay unchanged before its removed entries are lifted.
    private static let settlingMs: Int = 10_000
    private static let shared: Mutex<[[String]: Shared]> = Mutex([:])

    private let files: Mutex<[File]>
    private let changes: Atomic<Int> = Atomic(0)
    /// Nil while a check is running.
    private let checkAt: Mutex<LoopInstant?> = Mutex(LoopInstant(nanoseconds: 0))

    /// Nil without any path.
    static func open(_ paths: [String]) throws(BlockList.Failure) -> BlockLists? {
        guard !paths.isEmpty else { return nil }
        return try shared.withLock { shared throws(BlockList.Failure) in
            if let lists = shared[paths]?.lists { return lists }
            let lists = try BlockLists(paths)
            shared[paths] = Shared(lists: lists)
            return lists
        }
    }

    private init(_ paths: [String]) throws(BlockList.Failure) {
        var files: [File] = []
        for path in paths {
            let stamp = FileStamp.of(path)
            files.append(
                File(path: path, list: try BlockList(path: path), readStamp: stamp, lastStamp: stamp))
        }
        self.files = Mutex(files)
    }

    var current: [BlockList] { files.withLock { $0.flatMap { [$0.list] + $0.held } } }

    /// Identifies the files' entries, whatever their paths and order.
    var digest: UInt64 { files.withLock { $0.reduce(0) { $0 &+ $1.list.digest } } }

    /// It grows with each change.
    var version: Int { changes.load(ordering: .acquiring) }

    /// Why changed files could not be read. Their earlier entries still apply.
    var failures: [String] { files.withLock { $0.compactMap(\.failure) } }

    var skippedRules: [String] { files.withLock { $0.compactMap(\.list.skippedRules) } }

    /// Reads the files that have changed, once they have stopped changing. It blocks.
    func refresh() {
        let now = LoopInstant.now()
        let isDue = checkAt.withLock { checkAt in
            guard let instant = checkAt, instant <= now else { return false }
            checkAt = nil
            return true
        }
        guard isDue else { return }
        for (index, earlier) in files.withLock({ $0 }).enumerated() {
            var file = earlier
            let reads = file.refresh(at: now)
            files.withLock { [file] in $0[index] = file }
            if reads { changes.add(1, ordering: .releasing) }
        }
        checkAt.withLock { $0 = LoopInstant.now().advanced(byMs: 200) }
    }
}
