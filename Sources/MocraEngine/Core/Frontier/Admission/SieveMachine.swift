import MocraFastPath

/// Decides which links to other hosts may wait, and when the waiting ones are admitted as a batch.
///
/// A link may wait only while no lane could fetch it anyway. The batch grows with the crawl, so that the
/// order of a small crawl does not suffer from late votes.
struct SieveMachine: Sendable {
    /// How much work a lane has.
    enum Supply: Int, Sendable {
        /// Little or none, or the lane is paused or stopping.
        case short
        case ample
        /// Hosts wait on disk for their visits.
        case overfull
    }

    /// The links that may wait.
    enum Intake: UInt8, Sendable {
        case nothing, outOfScope, all
    }

    /// A lane with this many queued URLs in memory has an ample supply.
    static let ampleURLs: Int = 256
    private static let ageMsMax: Int = 15_000
    /// The upper bound keeps a stop and a resume within seconds.
    private static let batchLinks: ClosedRange<Int> = 1_024...262_144
    private static let queuedPerLink: Int = 16
    /// Votes wait for at most a quarter of the pages so far, or for `pagesMin`.
    private static let earlierPagesPerPage: Int = 4
    private static let pagesMin: Int = 32

    private(set) var isAdmitting: Bool = false
    /// The links that wait for the next batch.
    private(set) var links: Int = 0
    private(set) var bytes: Int = 0
    /// The memory for one batch.
    var bytesMax: Int
    /// The number of lanes with each `Supply`.
    private var lanes: [3 of Int]
    /// The pages whose accepted links wait, and those before them.
    private var pages: Int = 0
    private var earlierPages: Int
    private var dueAt: LoopInstant?

    init(laneCount: Int, bytesMax: Int, earlierPages: Int = 0) {
        self.earlierPages = earlierPages
        lanes = [laneCount, 0, 0]
        self.bytesMax = bytesMax
    }

    var isEmpty: Bool { dueAt == nil && !isAdmitting }
    /// Whether the next batch is complete before the last has ended.
    var isFull: Bool { bytes >= bytesMax || links >= Self.batchLinks.upperBound }

    /// Whether pages must wait for the end of that batch. Admitting their links singly would only delay it.
    var holdsPages: Bool { isFull && intake != .nothing }

    var intake: Intake {
        if count(.ample) + count(.overfull) == 0 { return .nothing }
        return count(.short) + count(.ample) == 0 ? .all : .outOfScope
    }

    mutating func supplyChanged(from old: Supply, to new: Supply) {
        lanes[old.rawValue] -= 1
        lanes[new.rawValue] += 1
    }

    mutating func add(links count: Int, bytes size: Int, areAllRefused: Bool, at now: LoopInstant) {
        links += count
        bytes += size
        if !areAllRefused { pages += 1 }
        dueAt = dueAt ?? now.advanced(byMs: Self.ageMsMax)
    }

    /// Whether to admit the waiting links now. `batchEnded` must then follow.
    mutating func beginsBatch(queued: Int, at now: LoopInstant) -> Bool {
        guard !isAdmitting, let dueAt else { return false }
        let mayWait = intake == .all || intake == .outOfScope && pages == 0
        let isLarge =
            links >= max(Self.batchLinks.lowerBound, queued / Self.queuedPerLink)
            || pages >= max(Self.pagesMin, earlierPages / Self.earlierPagesPerPage)
        guard !mayWait || isFull || isLarge || now >= dueAt else { return false }
        isAdmitting = true
        links = 0
        bytes = 0
        earlierPages += exchange(&pages, with: 0)
        self.dueAt = nil
        return true
    }

    mutating func batchEnded() { isAdmitting = false }

    private func count(_ supply: Supply) -> Int { lanes[supply.rawValue] }
}
