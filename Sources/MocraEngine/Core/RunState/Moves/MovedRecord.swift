package import MocraFastPath

/// A row that outlives the runs of a crawl. The feature that owns it decodes its value.
package struct MovedHistoryRow: Sendable {
    /// Nil for a row that every shard needs.
    package let host: UInt64?
    package let kind: UInt8
    package let id: URLFingerprint
    package let value: [UInt8]

    package init(host: UInt64?, kind: UInt8, id: URLFingerprint, value: [UInt8]) {
        self.host = host
        self.kind = kind
        self.id = id
        self.value = value
    }

    fileprivate init(_ reader: inout RowReader) throws(RowError) {
        host = try reader.byte() == 0 ? nil : try reader.sortable64()
        kind = try reader.byte()
        id = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
        value = try reader.blob()
    }

    fileprivate func write(to writer: inout RowWriter) {
        writer.byte(host == nil ? 0 : 1)
        if let host { writer.sortable(host) }
        writer.byte(kind)
        writer.sortable(id.high)
        writer.sortable(id.low)
        writer.blob(value)
    }
}

/// One fact about a crawl that moves to a node. Records come from a client, so decoding accepts only what a
/// site crawl or a list could have stored, and bounds every number.
///
/// ```
/// kind (1 byte) | its fields in the order of the case, as `RowWriter` and their own rows encode them
/// ```
package enum MovedRecord: Sendable {
    /// A URL that is no longer queued.
    case settled(host: UInt64, URLFingerprint, SeenRow)
    case queued(FrontierRow)
    /// A link that was on its way between two partitions, and so has not met the seen set yet.
    case link(FrontierRow, refusal: SkipReason?)
    case deferred(FrontierRow, DeferredURLs.Reason)
    case failed(FrontierRow, isFiltered: Bool)
    case host(String, StoredHost)
    case domain(String, StoredDomain)
    case mirror(String, Mirrors.Verdict)
    /// A row of `SeedScope`.
    case scope(module: String, host: String)
    /// The name is the row's key after its prefix.
    case checkpoint(String, SeedCheckpoint)
    case override(String, HostOrder)
    /// A piece of `DomainRanks.encoded`.
    case ranks([UInt8])
    /// A line of a `SeedFile`. `listEnd` follows the last line of each file.
    case seed(Seed)
    case input(ListInput)
    case listEnd
    /// The name of one of a list's other columns.
    case column(String)
    case history(MovedHistoryRow)

    private enum Kind: UInt8 {
        case settled = 1
        case queued, link, deferred, failed, host, domain, mirror, scope, checkpoint, override, ranks
        case seed, input, listEnd, column, history
    }

    /// The prefixes of the rows of `SeedScope` and `SeedCheckpoint`.
    package static let scopePrefix: String = "scope"
    package static let seedsPrefix: String = "seeds"
    /// No crawl counts this far, and sums of such counts cannot overflow.
    static let countMax: Int = 1 << 46
    /// The same for what is counted in 32 bits.
    private static let smallCountMax: Int = 1 << 30
    /// The traits of logins, forms and pagination, which no job has.
    private static let moduleTraits: RequestWork.Traits = [
        .holdsSession, .uncached, .login, .nextPage, .guessed, .loginProbe, .duplicate, .proposed, .search,
        .expectsEnd,
    ]

    package var section: MovedCrawl.Section {
        switch self {
        case .settled(let host, _, _): MovedCrawl.Section(hostKey: host)
        case .queued(let row), .link(let row, _), .deferred(let row, _), .failed(let row, _):
            MovedCrawl.Section(hostKey: KeyLayout.sharded.hostKey(of: row.request.url))
        case .host(let name, _), .domain(let name, _), .mirror(let name, _):
            MovedCrawl.Section(hostKey: KeyLayout.sharded.hostKey(name[...]))
        case .scope, .checkpoint: .everyShard
        case .history(let row): row.host.map { MovedCrawl.Section(hostKey: $0) } ?? .everyShard
        case .override: .overrides
        case .ranks: .ranks
        case .seed, .input, .listEnd, .column: .lists
        }
    }

    // MARK: Encoding

    package func write(to writer: inout RowWriter) {
        writer.byte(kind.rawValue)
        switch self {
        case .settled(let host, let identity, let row):
            writer.sortable(host)
            writer.sortable(identity.high)
            writer.sortable(identity.low)
            writer.nested(row.write)
        case .queued(let row): writer.nested(row.write)
        case .link(let row, let refusal):
            writer.nested(row.write)
            writer.text(refusal?.rawValue ?? "")
        case .deferred(let row, let reason):
            writer.nested(row.write)
            writer.text(reason.rawValue)
        case .failed(let row, let isFiltered):
            writer.nested(row.write)
            writer.byte(isFiltered ? 1 : 0)
        case .host(let name, let row):
            writer.text(name)
            writer.blob(row.encoded)
        case .domain(let name, let row):
            writer.text(name)
            writer.nested { nested in
                nested.sortable(UInt64(row.pages))
                guard let words = row.standing?.words else { return }
                for index in words.indices { nested.sortable(words[index]) }
            }
        case .mirror(let name, let verdict):
            writer.text(name)
            writer.sortable(verdict.site)
            writer.byte(verdict.keepsWWW ? 1 : 0)
        case .scope(let module, let host):
            writer.text(module)
            writer.text(host)
        case .checkpoint(let name, let checkpoint):
            writer.text(name)
            writer.number(checkpoint.offset)
            writer.number(checkpoint.count)
        case .override(let name, let order):
            writer.text(name)
            writer.number(order.delayMs.map { $0 + 1 } ?? 0)
            writer.number(order.maxPages.map { $0 + 1 } ?? 0)
            writer.signed(order.blockedUntilMs ?? 0)
            writer.byte(order.droppedFor == nil ? 0 : 1)
        case .ranks(let bytes): writer.blob(bytes)
        case .seed(let seed):
            writer.text(seed.url.href)
            writer.byte(seed.isBareDomain ? 1 : 0)
        case .input(let input): writer.text(input.encoded)
        case .listEnd: break
        case .column(let name): writer.text(name)
        case .history(let row): row.write(to: &writer)
        }
    }

    private var kind: Kind {
        switch self {
        case .settled: .settled
        case .queued: .queued
        case .link: .link
        case .deferred: .deferred
        case .failed: .failed
        case .host: .host
        case .domain: .domain
        case .mirror: .mirror
        case .scope: .scope
        case .checkpoint: .checkpoint
        case .override: .override
        case .ranks: .ranks
        case .seed: .seed
        case .input: .input
        case .listEnd: .listEnd
        case .column: .column
        case .history: .history
        }
    }

    // MARK: Decoding

    /// Errors: `RowError` for a malformed record, and for one that no crawl stores.
    static func read(_ reader: inout RowReader) throws(RowError) -> MovedRecord {
        switch Kind(rawValue: try reader.byte()) {
        case .settled:
            let host = try reader.sortable64()
            let identity = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
            let row = try SeenRow(try reader.nested())
            if case .queued = row.fate { throw refusal("a queued URL without its request") }
            return .settled(
                host: host, identity, SeenRow(fate: row.fate, depth: try small(row.depth), parentLog: 0))
        case .queued: return .queued(try request(&reader))
        case .link: return .link(try request(&reader), refusal: SkipReason(rawValue: try reader.text()))
        case .deferred:
            let row = try request(&reader)
            guard let reason = DeferredURLs.Reason(rawValue: try reader.text()) else {
                throw refusal("a URL that is deferred for an unknown reason")
            }
            return .deferred(row, reason)
        case .failed: return .failed(try request(&reader), isFiltered: try reader.byte() != 0)
        case .host: return .host(try name(&reader), try usage(of: try StoredHost(try reader.nested())))
        case .domain:
            let (name, row) = (try name(&reader), try StoredDomain(try reader.nested()))
            return .domain(name, StoredDomain(pages: try small(row.pages), standing: row.standing))
        case .mirror:
            let name = try name(&reader)
            return .mirror(
                name, Mirrors.Verdict(site: try reader.sortable64(), keepsWWW: try reader.byte() != 0))
        case .scope: return .scope(module: try name(&reader), host: try name(&reader))
        case .checkpoint:
            let name = try name(&reader)
            let offset = try bounded(try reader.count())
            return .checkpoint(name, SeedCheckpoint(offset: offset, count: try bounded(try reader.count())))
        case .override: return try readOverride(&reader)
        case .ranks: return .ranks(try reader.blob())
        case .seed:
            // The refusal reports a URL that cannot be parsed.
            guard case let text = try reader.text(), let url = try? WebURL(text) else {
                throw refusal("an invalid seed URL")
            }
            return .seed(Seed(url, isBareDomain: try reader.byte() != 0))
        case .input: return .input(try checked(ListInput(encoded: try reader.text())))
        case .listEnd: return .listEnd
        case .column: return .column(try reader.text())
        case .history: return .history(try MovedHistoryRow(&reader))
        case nil: throw refusal("a record of an unknown kind")
        }
    }

    static func bounded(_ count: Int, max: Int = countMax) throws(RowError) -> Int {
        guard 0...max ~= count else { throw refusal("a number out of range") }
        return count
    }

    private static func small(_ count: Int) throws(RowError) -> Int { try bounded(count, max: smallCountMax) }

    private static func name(_ reader: inout RowReader) throws(RowError) -> String {
        let name = try reader.text()
        guard 1...1_024 ~= name.utf8.count, name.utf8.allSatisfy({ 0x21...0x7E ~= $0 }) else {
            throw refusal("an invalid name")
        }
        return name
    }

    /// A host's row without its delays and its `Retry-After`, which a node would apply to its other runs too.
    private static func usage(of stored: StoredHost) throws(RowError) -> StoredHost {
        var row = StoredHost(closedShapes: stored.closedShapes)
        row.pages = try bounded(stored.pages)
        row.bytes = try bounded(stored.bytes)
        row.timeMs = try bounded(stored.timeMs)
        return row
    }

    private static func readOverride(_ reader: inout RowReader) throws(RowError) -> MovedRecord {
        let name = try name(&reader)
        var order = HostOrder()
        let (delay, budget) = (try small(try reader.count()), try bounded(try reader.count()))
        order.delayMs = delay > 0 ? delay - 1 : nil
        order.maxPages = budget > 0 ? budget - 1 : nil
        let untilMs = min(
            try reader.signed(), WallClockInstant.now().milliseconds + Int64(smallCountMax) * 64)
        order.blockedUntilMs = untilMs > 0 ? untilMs : nil
        order.droppedFor = try reader.byte() == 0 ? nil : "blocked before the crawl moved"
        guard HostOrder.name(name) == name else { throw refusal("an override for an invalid host") }
        return .override(name, order)
    }

    /// An encoded `FrontierRow`, as far as a job may have it.
    package static func checked(request bytes: [UInt8]) throws(RowError) -> [UInt8] {
        var (nested, writer) = (RowWriter(), RowWriter())
        nested.blob(bytes)
        let record = nested.bytes
        var reader = unsafe RowReader(record.span.bytes)
        try request(&reader).write(to: &writer)
        return writer.bytes
    }

    /// Carries the whole row, except for what no job may choose: a method, a session, a downloader, a
    /// browser's script or its own limits. The crawl log and the attempts stay behind.
    private static func request(_ reader: inout RowReader) throws(RowError) -> FrontierRow {
        var row = try FrontierRow(try reader.nested())
        let source = RedirectSource(of: row.request, redirectChain: row.redirectChain)
        row.request = try checked(row.request)
        if var source {
            source.row.request = try checked(source.row.request)
            source.redirectedAt = WallClockInstant(
                milliseconds: max(
                    0, min(source.redirectedAt.milliseconds, WallClockInstant.now().milliseconds)))
            row.request.work?.source = source.bytes
        }
        row.depth = try small(row.depth)
        row.priority = Int(Int32(clamping: row.priority))
        let latest = WallClockInstant.now().milliseconds + Int64(RetryAfter.waitMsMax)
        row.notBefore = row.notBefore.map {
            WallClockInstant(milliseconds: max(1, min($0.milliseconds, latest)))
        }
        row.tries = RequestTries()
        row.parentLog = 0
        row.lastLog = 0
        row.deaths = 0
        row.laps = 0
        row.fallsBackFor = nil
        return row
    }

    private static func checked(_ stored: Request) throws(RowError) -> Request {
        var request = stored
        guard request.method == "GET", request.body.isEmpty, request.headers.isEmpty,
            request.idempotencyKey == nil, request.session == nil, request.downloader == nil
        else { throw refusal("a request that is not a plain GET") }
        // It is appended to the URL's origin, so any other start could name another host.
        guard request.spelling?.utf8.first ?? UInt8(ascii: "/") == UInt8(ascii: "/") else {
            throw refusal("a spelling that is no path")
        }
        request.priority = Int(Int16(clamping: request.priority))
        request.render = nil
        // Assigning these would give a plain request details.
        if request.timeoutMs != nil { request.timeoutMs = nil }
        if request.maxRetries != nil { request.maxRetries = nil }
        if request.responseCache != nil { request.responseCache = nil }
        request.work?.traits.subtract(moduleTraits)
        request.work?.restart = []
        // It holds another request, which must pass these checks on its own.
        request.work?.source = []
        request.work?.level = 0
        // Steps count on from these numbers.
        for case let number? in request.metaAndNotes.values.map({ Int($0) }) { _ = try small(number) }
        if request.has(.listInput) { _ = try checked(ListInput(request)) }
        return request
    }

    /// An input's JSON is copied into its row as it is.
    private static func checked(_ input: ListInput?) throws(RowError) -> ListInput {
        guard let input, !input.problem.utf8.contains(0x0A) else {
            throw refusal("a malformed input of a list")
        }
        _ = (try small(input.line), try small(input.attempt))
        for json in [input.textJSON, input.columnsJSON.isEmpty ? "{}" : input.columnsJSON] {
            // The refusal reports a text that cannot be parsed.
            guard json.utf8.allSatisfy({ $0 >= 0x20 }), (try? JSONDocument(json)) != nil else {
                throw refusal("a list's input with invalid JSON")
            }
        }
        return input
    }

    private static func refusal(_ reason: String) -> RowError { RowError(reason: reason, offset: 0) }
}

extension RowWriter {
    fileprivate mutating func nested(_ write: (inout RowWriter) -> Void) {
        var row = RowWriter(capacity: 128)
        write(&row)
        blob(row.bytes)
    }
}

extension RowReader {
    @_lifetime(copy self)
    @_lifetime(self: copy self)
    fileprivate mutating func nested() throws(RowError) -> RawSpan { try part(try count()) }
}
