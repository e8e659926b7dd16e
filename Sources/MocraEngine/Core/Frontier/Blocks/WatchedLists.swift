import MocraFastPath
import Synchronization

/// The entries of a file that an operator may change during a crawl.
protocol WatchedList: Sendable {
    init(path: String) throws(BlockList.Failure)

    var isEmpty: Bool { get }
    /// False for a file with no text at all.
    var hasLines: Bool { get }
}

extension BlockList: WatchedList {}

/// Files that are read again when they change.
///
/// Isolation: any thread.
final class WatchedLists<List: WatchedList>: Sendable {
    private struct File: Sendable {
        let path: String
        var list: List
        /// As of the last read, and of the last check.
        var readStamp: [Int]
        var lastStamp: [Int]
        var failure: String?
        /// Earlier contents of a file that is being written in place, and may still be incomplete.
        var held: [List] = []
        var heldUntil: LoopInstant = LoopInstant(nanoseconds: 0)

        /// Returns whether its entries may have changed.
        mutating func refresh(at now: LoopInstant, atOnce: Bool) -> Bool {
            let stamp = FileStamp.of(path)
            guard exchange(&lastStamp, with: stamp) == stamp || atOnce else { return false }
            guard stamp != readStamp else {
                return failure == nil && heldUntil <= now && !exchange(&held, with: []).isEmpty
            }
            let isInPlace = stamp.first == exchange(&readStamp, with: stamp).first
            do throws(BlockList.Failure) {
                let earlier = exchange(&list, with: try List(path: path))
                // Keeps the first held list, which was the last complete one, and the three latest.
                held = isInPlace ? held.prefix(1) + held.dropFirst().suffix(2) + [earlier] : []
                held.removeAll(where: \.isEmpty)
                heldUntil = now.advanced(byMs: WatchedLists.settlingMs)
                failure = nil
                // An empty file may come from a failed download, so the earlier entries stay in force.
                if !held.isEmpty, !list.hasLines {
                    failure = "\(path) has been emptied: to lift its entries, write a comment line into it"
                }
            } catch {
                failure = error.description
            }
            return true
        }
    }

    /// How long a file that was written in place must stay unchanged before its removed entries are lifted.
    private static var settlingMs: Int { 10_000 }

    private let files: Mutex<[File]>
    private let changes: Atomic<Int> = Atomic(0)
    /// Nil while a check is running.
    private let checkAt: Mutex<LoopInstant?> = Mutex(LoopInstant(nanoseconds: 0))

    /// Nil without any path.
    init?(_ paths: [String]) throws(BlockList.Failure) {
        guard !paths.isEmpty else { return nil }
        var files: [File] = []
        for path in paths {
            let stamp = FileStamp.of(path)
            files.append(
                File(path: path, list: try List(path: path), readStamp: stamp, lastStamp: stamp))
        }
        self.files = Mutex(files)
    }

    var current: [List] { current(except: []) }

    func current(except paths: [String]) -> [List] {
        files.withLock { $0.filter { !paths.contains($0.path) }.flatMap { [$0.list] + $0.held } }
    }

    /// What each file had when it was last read.
    var latest: [(path: String, list: List)] { files.withLock { $0.map { ($0.path, $0.list) } } }

    /// The files that have entries in force.
    var filledPaths: [String] {
        files.withLock { $0.filter { !$0.list.isEmpty || !$0.held.isEmpty }.map(\.path) }
    }

    /// The files that have had no text at all since they were opened, as after a failed download.
    var blankPaths: [String] {
        files.withLock { $0.filter { !$0.list.hasLines && $0.held.isEmpty }.map(\.path) }
    }

    /// It grows with each change.
    var version: Int { changes.load(ordering: .acquiring) }

    /// Why changed files could not be read. Their earlier entries still apply.
    var failures: [String] { files.withLock { $0.compactMap(\.failure) } }

    /// Whether a file has changed since it was read.
    var hasChangedFile: Bool {
        files.withLock { $0.map { ($0.path, $0.readStamp) } }.contains { FileStamp.of($0) != $1 }
    }

    /// Reads the files that have changed, once they have stopped changing or else `atOnce`. It blocks.
    func refresh(atOnce: Bool = false) {
        let now = LoopInstant.now()
        let isDue = checkAt.withLock { checkAt in
            guard let instant = checkAt, instant <= now || atOnce else { return false }
            checkAt = nil
            return true
        }
        guard isDue else { return }
        for (index, earlier) in files.withLock({ $0 }).enumerated() {
            var file = earlier
            let reads = file.refresh(at: now, atOnce: atOnce)
            files.withLock { [file] in $0[index] = file }
            if reads { changes.add(1, ordering: .releasing) }
        }
        checkAt.withLock { $0 = LoopInstant.now().advanced(byMs: 200) }
    }
}

/// The files of `frontier.block_lists`.
typealias BlockLists = WatchedLists<BlockList>

private struct SharedBlockLists: Sendable {
    static let byPaths: Mutex<[[String]: SharedBlockLists]> = Mutex([:])

    weak var lists: BlockLists?
}

extension WatchedLists where List == BlockList {
    /// Runs share the lists, which may be large. Nil without any path.
    static func open(_ paths: [String]) throws(BlockList.Failure) -> BlockLists? {
        guard !paths.isEmpty else { return nil }
        return try SharedBlockLists.byPaths.withLock { shared throws(BlockList.Failure) in
            if let lists = shared[paths]?.lists {
                // A run that starts after an edit must obey it, whether or not others are active.
                lists.refresh(atOnce: true)
                return lists
            }
            let lists = try BlockLists(paths)
            shared = shared.filter { $0.value.lists != nil }
            shared[paths] = SharedBlockLists(lists: lists)
            return lists
        }
    }

    /// Identifies the files' entries, whatever their paths and order.
    var digest: UInt64 { files.withLock { $0.reduce(0) { $0 &+ $1.list.digest } } }

    var skippedRules: [String] { files.withLock { $0.compactMap(\.list.skippedRules) } }
}
