package import MocraFastPath
import Synchronization

/// Makes an engine crawl one shard of a run. It has one lane, sends the links of other shards to its outbox,
/// and stays open without work until it is stopped.
///
/// Isolation: any thread.
package final class RunPart: Sendable {
    /// What termination detection needs to know.
    package struct Activity: Sendable, Equatable {
        /// No URL or step input is outstanding, and the outbox is empty.
        package var isIdle: Bool
        /// Grows whenever work arrives from outside, which is the only way for an idle part to become busy.
        package var arrivals: Int
    }

    /// What a part has used of its run's budgets.
    package struct Spending: Codable, Sendable, Equatable {
        /// Nil without a page budget.
        package var pages: PageAllowance.Usage?
        /// 0 without a byte budget.
        package var bytes: Int = 0
        /// Whether pages that it has begun are still in flight.
        package var isActive: Bool = false

        /// The spending of a shard in which the run has no rows.
        package static let none: Spending = Spending(pages: .init(used: 0, ceiling: 0))
    }

    /// Passes a request to `Engine.respond` in another shard of the run. Nil if no response came.
    package typealias Call = @Sendable (_ shard: Int, _ request: [UInt8], _ timeoutMs: Int) async -> [UInt8]?

    /// What the node provides.
    package struct Node: Sendable {
        /// The number of shards that share the node's memory and connections.
        let sharers: Int
        let limits: DividedLimits
        /// The time after which no engine has sent a request for this part.
        let idleSince: LoopInstant
        let preparation: RunPreparation
        /// The robots.txt state that the shard's previous owner handed over.
        let robots: RobotsHandover?
        let handover: HandoverWindow
        let call: Call

        package init(
            sharers: Int, limits: DividedLimits, idleSince: LoopInstant,
            preparation: RunPreparation, robots: RobotsHandover?, handover: HandoverWindow,
            call: @escaping Call
        ) {
            (self.sharers, self.limits) = (sharers, limits)
            self.idleSince = idleSince
            self.preparation = preparation
            self.robots = robots
            self.call = call
            self.handover = handover
        }
    }

    private struct Live {
        let coordinator: RunCoordinator
        let budgets: RunBudgets
        let outbox: ShardOutbox
        let allowance: PageAllowance?
        let bytesMax: Int?
        let blockLists: RunBlockLists
    }

    package let shards: ShardMap
    package let run: String
    /// The engine starts no work, because it only has to deliver its items before the run ends.
    package let onlyDelivers: Bool
    /// False if nodes of version 0.1.0 may own other shards. All shards must compute the same identities.
    let separatesWork: Bool
    /// The newest layout that every node can read.
    let seenLayout: SeenLayout
    /// False if nodes of version 0.2.0, whose URLs have no routes after `#`, may own other shards.
    let keepsRoutes: Bool
    /// False if nodes of version 0.5.0 may own shards. They know neither the spelling of a URL, nor requests
    /// for the files of a feed.
    let hasCurrentRows: Bool
    let sendsVotes: Bool
    /// See `ShardStore.linkBase`.
    let linkBase: UInt64
    let store: any Store
    let node: Node
    private let live: Mutex<Live?> = Mutex(nil)

    package init(
        run: String, _ shards: ShardMap, store: any Store, node: Node, onlyDelivers: Bool,
        separatesWork: Bool = true, seenLayout: SeenLayout = .indexed, keepsRoutes: Bool = true,
        hasCurrentRows: Bool = true, sendsVotes: Bool = true, linkBase: UInt64 = 0
    ) {
        (self.seenLayout, self.keepsRoutes) = (seenLayout, keepsRoutes)
        (self.run, self.shards, self.store, self.node) = (run, shards, store, node)
        self.onlyDelivers = onlyDelivers
        self.separatesWork = separatesWork
        self.hasCurrentRows = hasCurrentRows
        self.sendsVotes = sendsVotes
        self.linkBase = linkBase
    }

    /// Nil until the engine has resumed the part's work.
    package var outbox: ShardOutbox? { live.withLock { $0?.outbox } }

    /// Nil until the engine has resumed the part's work. It stays readable after the engine has ended.
    package var activity: Activity? {
        guard let live = live.withLock({ $0 }) else { return nil }
        // In this order: a page counts its outgoing links before it stops being outstanding.
        let (outstanding, arrivals) = live.coordinator.load
        return Activity(isIdle: outstanding == 1 && live.outbox.inTransit == 0, arrivals: arrivals)
    }

    /// What the part has used of its budgets. Nil until the engine has resumed the part's work.
    package var spending: Spending? {
        guard let live = live.withLock({ $0 }) else { return nil }
        return Spending(
            pages: live.allowance?.usage,
            bytes: live.bytesMax.map { $0 - live.budgets.remainingBytes } ?? 0,
            isActive: live.coordinator.isActive)
    }

    /// Identifies the entries of its block lists. Nil without any list, and as long as `spending` is nil.
    package var blockDigest: UInt64? { live.withLock { $0 }?.blockLists.digest }

    /// From now on, an idle engine has one unit of outstanding work: the hold of its start.
    func resumed(_ context: RunContext, _ outbox: ShardOutbox, bytesMax: Int?) {
        let state = Live(
            coordinator: context.coordinator, budgets: context.budgets, outbox: outbox,
            allowance: context.shard.allowance,
            bytesMax: bytesMax,
            blockLists: context.blockLists)
        live.withLock { $0 = state }
    }
}
