import MocraFastPath

/// Divides the hosts of a cluster among its shards, as seen from one shard of one run.
package struct ShardMap: Sendable, Equatable {
    /// The maximum number of shards, since one byte of a host key selects the shard.
    package static let countMax: Int = 256

    package let count: Int
    package let own: Int
    /// The shard with the run's state that has no host: its start, joins and approvals.
    package let home: Int

    package init(count: Int, own: Int, run: String) {
        precondition(1...Self.countMax ~= count && 0..<count ~= own, "a shard out of range")
        self.count = count
        self.own = own
        home = Self.home(ofRun: run, count: count)
    }

    package static func home(ofRun id: String, count: Int) -> Int {
        Int(KeyLayout.hash(id[...]) % UInt64(count))
    }

    package static func shard(ofHost host: Substring, count: Int) -> Int {
        Int(KeyLayout.shard(ofHostKey: KeyLayout.sharded.hostKey(host))) % count
    }

    package var isHome: Bool { own == home }

    package func shard(ofHostKey key: UInt64) -> Int { Int(KeyLayout.shard(ofHostKey: key)) % count }
}
