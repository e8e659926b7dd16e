/// The hosts with the most out-of-scope URLs, in bounded memory.
///
/// A full table drops its rarer half, so counts are lower bounds.
///
/// ```
/// meta row "out_of_scope/" | host: count
/// ```
struct OutOfScopeHosts: Sendable, Equatable {
    private static let hostsMax = 512
    private static let prefix = "out_of_scope"

    private var counts: [String: Int] = [:]

    init() {}

    init(_ store: any Store) throws(StoreError) {
        var stored: [String: Int] = [:]
        try store.scanMeta(Self.prefix) { key, value throws(RowError) in
            var reader = RowReader(value)
            let host = String(decoding: key.dropFirst(Self.prefix.utf8.count + 1), as: UTF8.self)
            stored[host] = try reader.count()
            return true
        }
        counts = stored
    }

    /// The most frequent first.
    var ranked: [(key: String, value: Int)] {
        counts.sorted { $0.value != $1.value ? $0.value > $1.value : $0.key < $1.key }
    }

    /// Counts URLs of a host. Returns the hosts that were dropped to make space.
    @discardableResult
    mutating func count(_ host: Substring, urls: Int = 1) -> [String] {
        let dropped = counts.count < Self.hostsMax ? [] : ranked.dropFirst(Self.hostsMax / 2).map(\.key)
        for name in dropped { counts[name] = nil }
        counts[String(host), default: 0] += urls
        return dropped
    }

    /// Counts one URL of a persistent run.
    mutating func count(_ host: Substring, _ batch: inout StoreBatch) {
        let name = String(host)
        for dropped in count(name[...]) { batch.delete(.meta, Self.key(dropped[...])) }
        Self.put(host, counts[name, default: 0], &batch)
    }

    /// Stores the changes that were made in memory since an earlier copy.
    func write(since old: OutOfScopeHosts, _ batch: inout StoreBatch) {
        for name in old.counts.keys where counts[name] == nil { batch.delete(.meta, Self.key(name[...])) }
        for (name, count) in counts where old.counts[name] != count { Self.put(name[...], count, &batch) }
    }

    /// Forgets a host that has come into scope. Returns whether it was known.
    @discardableResult
    mutating func remove(_ host: Substring) -> Bool { counts.removeValue(forKey: String(host)) != nil }

    mutating func remove(_ host: Substring, _ batch: inout StoreBatch) {
        if remove(host) { batch.delete(.meta, Self.key(host)) }
    }

    func filter(_ isIncluded: (String) -> Bool) -> OutOfScopeHosts {
        var part = OutOfScopeHosts()
        part.counts = counts.filter { isIncluded($0.key) }
        return part
    }

    mutating func add(_ other: OutOfScopeHosts) { counts.merge(other.counts) { $0 + $1 } }

    private static func put(_ host: Substring, _ count: Int, _ batch: inout StoreBatch) {
        var row = RowWriter()
        row.number(count)
        batch.put(.meta, key(host), row.bytes)
    }

    private static func key(_ host: Substring) -> [UInt8] {
        var key: [UInt8] = []
        key.reserveCapacity(64)
        key.append(text: prefix)
        key.append(UInt8(ascii: "/"))
        unsafe key.append(bytes: host.utf8.span.bytes)
        return key
    }
}
