package import MocraFastPath

/// One URL that a run has not fetched yet.
package struct WaitingURL: Codable, Sendable {
    package var url: String
    package var depth: Int
    package var priority: Int
    /// Why it is deferred. Nil if it is queued.
    package var reason: String?
    /// Sorts the URLs of a run, also across its shards: by host, and then in fetch order.
    package var position: String
}

/// Selects a page of a run's waiting URLs.
package struct QueueQuery: Sendable {
    /// Only this host and its subdomains.
    package var domain: String?
    /// The deferred URLs, in place of the queued ones.
    package var isDeferred: Bool = false
    package var limit: Int = 1_000
    fileprivate var after: FrontierKey?

    package init() {}

    fileprivate func covers(_ host: Substring) -> Bool {
        domain.map { host.domainSuffixes.contains($0[...]) } ?? true
    }

    /// Continues after a `WaitingURL.position`. Returns false for any other text.
    package mutating func resume(after position: String) -> Bool {
        let numbers = position.split(separator: "-").compactMap { UInt64($0, radix: 16) }
        guard numbers.count == 3 else { return false }
        after = FrontierKey(
            host: numbers[0], order: UInt32(numbers[1] >> 32), depth: UInt32(truncatingIfNeeded: numbers[1]),
            sequence: numbers[2])
        return true
    }
}

/// Reads the queued and the deferred URLs of a stored run.
package struct QueueReport: Sendable {
    package let frontier: FrontierStore

    package init(frontier: FrontierStore) {
        self.frontier = frontier
    }

    package func urls(_ query: QueueQuery) throws(StoreError) -> [WaitingURL] {
        let hosts = query.domain.map(hostKeys) ?? 0...UInt64.max
        var found: [WaitingURL] = frontier.isIndexed ? try urlsByHost(query, hosts) : []
        if query.isDeferred {
            for reason in DeferredURLs.Reason.allCases {
                found += try urls(query, reason, hosts, as: reason.skip)
            }
        } else {
            if !frontier.isIndexed { found = try urls(query, nil, hosts, as: nil) }
            // A full page has no room for later hosts.
            var next = QueueQuery()
            if found.count >= query.limit, let last = found.last { _ = next.resume(after: last.position) }
            found += try urlsOfSmallHosts(query, hosts.lowerBound...(next.after?.host ?? hosts.upperBound))
        }
        found.sort { $0.position < $1.position }
        found.removeLast(max(0, found.count - query.limit))
        return found
    }

    /// Whether the run has stored links that are not in the queue yet, and that `urls` therefore lacks.
    package func hasLinksInTransit() throws(StoreError) -> Bool {
        var isFound = false
        try TransferRow.scan(frontier.store, from: try TransferRow.start(in: frontier.store)) { _, _ in
            isFound = true
            return false
        }
        return isFound
    }

    private func urlsOfSmallHosts(_ query: QueueQuery, _ hosts: ClosedRange<UInt64>) throws(StoreError)
        -> [WaitingURL]
    {
        var found: [WaitingURL] = []
        try frontier.smallHosts.forEach(((query.after?.host ?? 0)...UInt64.max).clamped(to: hosts)) { small in
            guard query.covers(small.name[...]) else { return true }
            for index in small.links.indices {
                let key = small.frontierKey(at: index)
                if let after = query.after, key <= after { continue }
                let row = small.rowBytes(at: index)
                unsafe found.append(try Self.url(row.span.bytes, at: key, as: nil))
            }
            return found.count < query.limit
        }
        return found
    }

    private static func url(_ row: RawSpan, at key: FrontierKey, as reason: SkipReason?) throws(RowError)
        -> WaitingURL
    {
        let (url, depth, priority) = try FrontierRow.summary(of: row)
        return WaitingURL(
            url: url, depth: depth, priority: priority, reason: reason?.rawValue, position: text(of: key))
    }

    /// Reads the queue of only the held hosts, or only the others.
    private func urlsByHost(_ query: QueueQuery, _ hosts: ClosedRange<UInt64>) throws(StoreError)
        -> [WaitingURL]
    {
        var found: [WaitingURL] = []
        var rest: ClosedRange<UInt64>? = ((query.after?.host ?? 0)...UInt64.max).clamped(to: hosts)
        while let range = rest {
            let page = try HostQueue.stored(range, in: frontier.store)
            for (host, queue) in page.rows
            where (queue.hold != nil) == query.isDeferred && query.covers(queue.name[...]) {
                var remaining = query
                remaining.limit -= found.count
                found += try urls(remaining, nil, host...host, as: queue.hold?.skip)
                guard found.count < query.limit else { return found }
            }
            rest = page.rest
        }
        return found
    }

    private func urls(
        _ query: QueueQuery, _ source: DeferredURLs.Reason?, _ hosts: ClosedRange<UInt64>,
        as reason: SkipReason?
    )
        throws(StoreError) -> [WaitingURL]
    {
        var found: [WaitingURL] = []
        var last: (host: UInt64, isCovered: Bool)?
        try scan(source, hosts, from: query.after) { key, value throws(RowError) in
            guard key != query.after else { return true }
            if query.domain != nil, last?.host != key.host {
                last = (key.host, query.covers(try FrontierRow(value).request.url.host))
            }
            guard last?.isCovered != false else { return true }
            found.append(try Self.url(value, at: key, as: reason))
            return found.count < query.limit
        }
        return found
    }

    /// The request of a skipped URL, if the run keeps it, and so fetches it once the reason is gone.
    package func deferred(_ url: WebURL, for skip: SkipReason) throws(StoreError) -> Request? {
        guard let reason = DeferredURLs.Reason(skip) else { return nil }
        let host = frontier.layout.hostKey(of: url)
        var found: Request?
        try scan(reason, host...host) { _, value throws(RowError) in
            let request: Request = try FrontierRow(value).request
            if request.url == url { found = request }
            return found == nil
        }
        return found
    }

    /// A range that has the keys of a domain's hosts.
    func hostKeys(of domain: String) -> ClosedRange<UInt64> {
        let layout = frontier.layout
        let shard = KeyLayout.shard(ofHostKey: layout.hostKey(domain[...]))
        // The hosts below a suffix such as `org` are in all shards.
        let isOneShard = ["a", "b", "c"].allSatisfy {
            KeyLayout.shard(ofHostKey: layout.hostKey("\($0).\(domain)"[...])) == shard
        }
        guard layout == .sharded, isOneShard else { return 0...UInt64.max }
        return UInt64(shard) << 56...UInt64(shard) << 56 | UInt64.max >> 8
    }

    /// Visits the rows of a range of hosts, until `visit` returns false.
    ///
    /// - Parameter reason: Nil for the queue.
    package func scan(
        _ reason: DeferredURLs.Reason?, _ hosts: ClosedRange<UInt64>, from key: FrontierKey? = nil,
        _ visit: (FrontierKey, RawSpan) throws(RowError) -> Bool
    ) throws(StoreError) {
        let first = FrontierKey(host: hosts.lowerBound, order: 0, depth: 0, sequence: 0)
        let start = max(first, key ?? first)
        if let reason {
            return try DeferredURLs(frontier: frontier, reason: reason).scan(from: start) {
                key, value throws(RowError) in
                guard hosts.contains(key.host) else { return false }
                return try visit(key, value)
            }
        }
        try frontier.table.scan(from: start) { key, value throws(StoreError) in
            guard hosts.contains(key.host) else { return false }
            do throws(RowError) {
                return try visit(key, value)
            } catch {
                throw .corrupt(path: frontier.store.path, reason: "table frontier: \(error)")
            }
        }
    }

    private static func text(of key: FrontierKey) -> String {
        let words: [3 of UInt64] = [key.host, UInt64(key.order) << 32 | UInt64(key.depth), key.sequence]
        return unsafe String(unsafeUninitializedCapacity: 51) { text in
            for index in words.indices {
                for place in 0..<16 {
                    let digit = UInt8(truncatingIfNeeded: words[index] &>> UInt64(60 - 4 * place)) & 15
                    unsafe text[17 * index + place] =
                        digit < 10 ? UInt8(ascii: "0") &+ digit : UInt8(ascii: "a") &+ digit &- 10
                }
                unsafe text[17 * index + 16] = UInt8(ascii: "-")
            }
            return 50
        }
    }
}
