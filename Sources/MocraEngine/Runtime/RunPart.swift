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

    package let shards: ShardMap
    let run: String
    let store: any Store
    /// The number of shards that share the node's memory and connections.
    let sharers: Int
    let leaseBoardPath: String
    private let live: Mutex<(coordinator: RunCoordinator, outbox: ShardOutbox)?> = Mutex(nil)

    package init(run: String, _ shards: ShardMap, store: any Store, sharers: Int, leaseBoardPath: String) {
        (self.run, self.shards, self.store) = (run, shards, store)
        (self.sharers, self.leaseBoardPath) = (sharers, leaseBoardPath)
    }

    /// Nil until the engine has resumed the part's work.
    package var outbox: ShardOutbox? { live.withLock { $0?.outbox } }

    /// Nil as above. It stays readable after the engine has ended.
    package var activity: Activity? {
        guard let (coordinator, outbox) = live.withLock({ $0 }) else { return nil }
        // In this order: a page counts its outgoing links before it stops being outstanding.
        let (outstanding, arrivals) = coordinator.load
        return Activity(isIdle: outstanding == 1 && outbox.inTransit == 0, arrivals: arrivals)
    }

    /// Takes over the unit of outstanding work that stood for the resume, which keeps the engine open.
    func resumed(_ coordinator: RunCoordinator, _ outbox: ShardOutbox) {
        live.withLock { $0 = (coordinator, outbox) }
    }

    /// The connections that this part may keep busy, of the `poolSize` that its loop has.
    func share(ofPool poolSize: Int, loops: Int) -> Int {
        min(poolSize, max(64, poolSize / ((sharers + loops - 1) / loops)))
    }
}
