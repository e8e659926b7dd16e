import MocraFastPath

extension FrontierStore {
    /// The result of admitting URLs.
    package struct Admission: Sendable {
        /// The URLs that are newly queued or now have a smaller depth, with their keys.
        var queued: [QueuedURL] = []
        /// How many of them are new.
        package var newCount = 0
        /// Seeds that were refused, to be reported to the user.
        var refusedStarts: [(candidate: Candidate, reason: SkipReason)] = []
        /// The inputs that completed joins and follower steps have queued.
        var started: [(task: StoredStepInput, place: StoredStepInput.Position)] = []
        /// Inputs that now wait for approval.
        var held: [HeldInput] = []
        /// What other partitions must apply once this is written.
        var transfers: [Transfer] = []
        /// Links that now wait for a batch.
        var waiting: [WaitingLinks.Stored] = []
        /// Notes from other shards, for a feature to apply in the same batch.
        var notes: [[UInt8]] = []
        /// When it was written.
        var endedAt: LoopInstant?

        /// Adds the URLs of a later admission in the same commit.
        mutating func addURLs(of other: Admission) {
            queued += other.queued
            newCount += other.newCount
            refusedStarts += other.refusedStarts
            transfers += other.transfers
        }

        /// The URLs that are new, or that another partition may find to be.
        var discovered: [WebURL] {
            let all = queued.flatMap { sequence(first: $0, next: \.next) }
            var urls = all.filter { !$0.isMoved }.map(\.candidate.url)
            for case .links(let links) in transfers.map(\.content) {
                urls += links.filter { $0.refusal == nil }.map(\.candidate.url)
            }
            return urls
        }
    }
}
