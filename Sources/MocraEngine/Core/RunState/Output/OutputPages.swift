import MocraFastPath

/// A finished page of a sharded run whose output may exist only on one node's disk.
package struct OutputPage: Sendable {
    /// The sequence of its former row in the frontier.
    var number: UInt64
    /// The node that has the output.
    package var node: String
    package var url: String
    /// The status of its response.
    package var status: Int
    package var turn: ArchivedFacts.Turn?
    /// Its request as a `FrontierRow`. Empty if that must not be sent again.
    var request: [UInt8]

    /// The request. Nil if it must not be sent again, or its step no longer exists.
    package func candidate(_ modules: ModuleNumbers, in store: any Store) throws(StoreError)
        -> QueueCandidate?
    {
        guard !request.isEmpty else { return nil }
        do throws(RowError) {
            let bytes = request
            let row = unsafe try FrontierRow(bytes.span.bytes)
            guard modules.isRegistered(row.node) else { return nil }
            let key = FrontierKey(host: 0, order: 0, depth: 0, sequence: number)
            var candidate = try modules.candidate(row, key)
            candidate.payload.place = nil
            return candidate
        } catch {
            throw .corrupt(path: store.path, reason: "the request for \(url): \(error)")
        }
    }
}

/// The rows of the pages whose output is in one place: a disk's own files, or its parts for S3.
///
/// ```
/// meta row "on-disk/DISK/", "in-part/DISK/PARTS/" or "in-tar/DISK/SHARD/" | number (8 bytes):
///   node | status | turn, or empty | request | URL, if the request is empty
/// meta row "refetched/DISK": exists once the pages of the disk's files have been queued again
/// ```
/// `PARTS` has the id of a part for each archive, separated by commas. `SHARD` is a file name.
package struct OutputPages: Sendable, Hashable {
    /// The formats of parts, with the prefixes of their rows.
    package enum Format: String, CaseIterable {
        case warc = "in-part"
        case tar = "in-tar"
    }

    private static let filesPrefix: String = "on-disk"

    /// The keys' common start, without its last slash.
    private let name: String

    package init(filesOn disk: String) { name = "\(Self.filesPrefix)/\(disk)" }

    package init(in parts: [String], on disk: String) {
        name = "\(Format.warc.rawValue)/\(disk)/\(parts.joined(separator: ","))"
    }

    package init(inTarShard shard: String, on disk: String) {
        name = "\(Format.tar.rawValue)/\(disk)/\(shard)"
    }

    private init(name: String) { self.name = name }

    package var parts: [String] {
        let last: Substring = name.split(separator: "/").last ?? ""
        return name.hasPrefix(Format.tar.rawValue)
            ? [String(last)] : last.split(separator: ",").map(String.init)
    }

    // MARK: Changes

    package func put(_ page: OutputPage, _ batch: inout StoreBatch) {
        var row = RowWriter(capacity: 32 + page.request.count)
        row.text(page.node)
        row.number(page.status)
        row.text(page.turn?.rawValue ?? "")
        row.blob(page.request)
        if page.request.isEmpty { row.text(page.url) }
        batch.put(.meta, key(page.number), row.bytes)
    }

    package func remove(_ page: OutputPage, _ batch: inout StoreBatch) {
        batch.delete(.meta, key(page.number))
    }

    package func removeAll(_ batch: inout StoreBatch) {
        batch.deleteRange(.meta, from: Array("\(name)/".utf8), below: end)
    }

    package static func noteRefetch(of disk: String, _ batch: inout StoreBatch) {
        batch.put(.meta, refetchKey(disk), [1])
    }

    // MARK: Queries

    /// The next pages, in the order of their numbers.
    package func read(after last: OutputPage?, limit: Int, in store: any Store) throws(StoreError)
        -> [OutputPage]
    {
        var pages: [OutputPage] = []
        try store.scanMeta(name, from: last.map { key($0.number) + [0] }) { key, value throws(RowError) in
            var row = RowReader(value)
            let node = try row.text()
            let status = try row.count()
            let turn = ArchivedFacts.Turn(rawValue: try row.text())
            let request = try row.blob()
            let url =
                try request.isEmpty ? row.text() : unsafe FrontierRow(request.span.bytes).request.url.href
            let number = key.suffix(8).reduce(0 as UInt64) { $0 << 8 | UInt64($1) }
            pages.append(
                OutputPage(number: number, node: node, url: url, status: status, turn: turn, request: request)
            )
            return pages.count < limit
        }
        return pages
    }

    /// The parts that are not known to be uploaded. Complexity: O(parts).
    package static func unconfirmed(_ format: Format, in store: any Store) throws(StoreError) -> [OutputPages]
    {
        var all: [OutputPages] = []
        while let key = try firstKey(below: format.rawValue, from: all.last?.end, in: store) {
            all.append(OutputPages(name: String(decoding: key.dropLast(9), as: UTF8.self)))
        }
        return all
    }

    /// Whether a disk has pages in parts that are not known to be uploaded.
    fileprivate static func hasParts(on disk: String, in store: any Store) throws(StoreError) -> Bool {
        for format in Format.allCases {
            if try firstKey(below: "\(format.rawValue)/\(disk)", in: store) != nil { return true }
        }
        return false
    }

    /// Whether the store lists pages whose output is in a disk's own files.
    package static func hasFiles(on disk: String, in store: any Store) throws(StoreError) -> Bool {
        try firstKey(below: OutputPages(filesOn: disk).name, in: store) != nil
    }

    fileprivate static func wereRefetched(from disk: String, in store: any Store) throws(StoreError) -> Bool {
        try store.value(.meta, refetchKey(disk)) != nil
    }

    // MARK: Keys

    /// The first key after its rows. "0" is the character after the slash.
    private var end: [UInt8] { Array("\(name)0".utf8) }

    private func key(_ number: UInt64) -> [UInt8] {
        var key = RowWriter(capacity: 8)
        key.sortable(number)
        return Array("\(name)/".utf8) + key.bytes
    }

    private static func refetchKey(_ disk: String) -> [UInt8] { Array("refetched/\(disk)".utf8) }

    private static func firstKey(below prefix: String, from start: [UInt8]? = nil, in store: any Store)
        throws(StoreError) -> [UInt8]?
    {
        var first: [UInt8]?
        try store.scanMeta(prefix, from: start) { key, _ throws(RowError) in
            first = key
            return false
        }
        return first
    }
}

extension OutputWriter {
    /// What a run still lacks of this lost writer's output: one value for its files, and one for its parts.
    ///
    /// - Parameter hasLocalFiles: Whether the run had local sinks on the writer.
    package func losses(in store: any Store, hasLocalFiles: Bool) throws(StoreError) -> [OutputWriter] {
        var recoveries: [Recovery?] = []
        if try OutputPages.hasParts(on: disk, in: store) { recoveries.append(.automatic) }
        if try OutputPages.hasFiles(on: disk, in: store) {
            recoveries.append(.onRequest)
        } else if hasLocalFiles, try !OutputPages.wereRefetched(from: disk, in: store) {
            recoveries.append(nil)
        }
        return recoveries.map { recovery in
            var writer = self
            writer.recovery = recovery
            return writer
        }
    }
}
