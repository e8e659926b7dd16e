/// Section `raft`: membership in a cluster of nodes.
public struct RaftConfiguration: Sendable, Equatable {
    /// The key `enabled`. Use `isEnabled` to find out whether the node is a cluster member.
    public var enabled = true
    /// `HOST:PORT` to listen on.
    public var address: String?
    /// `HOST:PORT` at which the other members reach this node; nil means `address`.
    public var advertise: String?
    /// Members to join through. A node without peers founds a cluster.
    public var peers: [String] = []
    public var heartbeatMs = 100
    public var electionTimeoutMs = 1_000
    /// Log entries between snapshots.
    public var snapshotInterval = 10_000
    /// Nil means `raft` in `node.data_dir`.
    public var dataDirectory: String?
    /// PEM files for mutual TLS: all three or none.
    public var tlsCert: String?
    public var tlsKey: String?
    public var tlsCA: String?
    /// Whether the node may listen beyond loopback without TLS.
    public var allowsPlaintext = false
    /// 3, 5 or 7. Further members stay learners.
    public var voters = 3
    /// The term of the lease that a node needs in order to fetch.
    public var leaseMs = 10_000
    /// How long a node's runs wait for it after its lease has expired.
    public var graceMs = 30_000
    /// The number of shards that spread a run over all nodes. With 0, each run executes on one node.
    public var shards: Int = 0
    /// The size of a shard's journal from which its next owner follows it. Nil turns that off.
    package var followBytes: Int? = 128 << 20
    /// Stops the cluster from rising above this command version. Nil allows this build's newest.
    public var maxCommandVersion: Int?

    public init() {}

    /// Whether the node is a cluster member.
    public var isEnabled: Bool { enabled && address != nil }
}

/// Section `cache`: the settings of `SharedCache`.
public struct CacheConfiguration: Sendable, Equatable {
    /// Where the cache is stored.
    public enum Backend: String, Sendable, CaseIterable {
        /// On this node alone.
        case local
        /// On every member of the Raft cluster.
        case raftRocksDB = "raft_rocksdb"
    }

    public var backend = Backend.local
    /// The lifetime of a value that is written without one; 0 means no expiry.
    public var ttlMs = 3_600_000
    /// Values of at least this size are compressed.
    public var compressionThresholdBytes = 65_536
    /// Whether reads that accept stale values may use the in-process L1 cache.
    public var enableL1 = true
    public var l1TtlMs = 30_000
    public var l1MaxEntries = 10_000

    public init() {}
}
