package import MocraFastPath

/// The value of a row in the table `frontier`: all that is needed to fetch a request after a restart.
///
/// ```
/// format (1 byte, 1) | flags | node | depth | priority (signed) | parent's log row | URL
///   flags bit 0: fingerprint (16 bytes)      bit 1: parent URL
///         bit 2: tries: starts, retries, local, module, deaths, last log row, not before (signed ms, or 0)
///         bit 3: method, header fields, body, meta, own priority, time-out + 1, retries allowed + 1
///         bit 4: redirect chain              bit 5: fetched even if seen
///         bit 6: laps, then 1 + the step that it is refetched for, or 0
///         bit 7: names of session and downloader, or empty
///         bit 8: idempotency key, or empty; cache use: 0 unset, 1 never, 2 as served, 3 + ms fixed
///         bit 9: lineage (8 bytes)
/// ```
/// The encodings are those of `RowWriter`. The node is a step's number in `StoredModules`.
package struct FrontierRow: Sendable {
    private static let format: UInt8 = 1
    /// The longest list in a row. A larger count means corruption.
    private static let partsMax = 1 << 16

    package var node: Int
    package var identity: URLFingerprint?
    package var depth: Int
    package var priority: Int
    package var request: Request
    package var parent: WebURL?
    package var redirectChain: [WebURL] = []
    package var tries = RequestTries()
    /// The earliest time for its fetch, if it is delayed.
    package var notBefore: WallClockInstant?
    var parentLog: UInt64 = 0
    package var lastLog: UInt64 = 0
    var deaths = 0
    /// How often the work that led here has returned to an earlier step, or to the same one.
    package var laps: UInt16 = 0
    /// The step whose failed input caused this page to be refetched. Nil for an ordinary request.
    var fallsBackFor: Int?
    var lineage = Lineage.root

    package init(
        node: Int, identity: URLFingerprint? = nil, depth: Int, priority: Int, request: Request,
        parent: WebURL? = nil, redirectChain: [WebURL] = [], tries: RequestTries = RequestTries(),
        notBefore: WallClockInstant? = nil, parentLog: UInt64 = 0, lastLog: UInt64 = 0, deaths: Int = 0,
        laps: UInt16 = 0, fallsBackFor: Int? = nil, lineage: Lineage = Lineage.root
    ) {
        self.node = node
        self.identity = identity
        self.depth = depth
        self.priority = priority
        self.request = request
        self.parent = parent
        self.redirectChain = redirectChain
        self.tries = tries
        self.notBefore = notBefore
        self.parentLog = parentLog
        self.lastLog = lastLog
        self.deaths = deaths
        self.laps = laps
        self.fallsBackFor = fallsBackFor
        self.lineage = lineage
    }
}

extension FrontierRow {
    /// What admission needs of a row that has a fingerprint. Reading it parses no URL.
    package struct Head: Sendable {
        let depth: Int
        let priority: Int
        var parentLog: UInt64
        var identity: URLFingerprint

        init(_ bytes: RawSpan) throws(RowError) {
            var reader = RowReader(bytes)
            guard try reader.byte() == FrontierRow.format, try reader.number() & Flags.identity != 0 else {
                throw RowError(reason: "a link without a fingerprint", offset: 0)
            }
            _ = try reader.number()
            depth = try reader.count()
            priority = Int(try reader.signed())
            parentLog = try reader.number()
            _ = try reader.part(try reader.count())
            identity = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
        }

        func seenRow(_ fate: SeenRow.Fate) -> SeenRow {
            SeenRow(fate: fate, depth: depth, parentLog: parentLog)
        }
    }

    private struct Flags {
        static var identity: UInt64 { 1 }
        static var parent: UInt64 { 2 }
        static var tries: UInt64 { 4 }
        static var details: UInt64 { 8 }
        static var chain: UInt64 { 16 }
        static var dontFilter: UInt64 { 32 }
        static var laps: UInt64 { 64 }
        static var names: UInt64 { 128 }
        static var uses: UInt64 { 256 }
        static var lineage: UInt64 { 512 }
        static var all: UInt64 { 1_023 }
    }

    private var flags: UInt64 {
        var flags: UInt64 = 0
        if identity != nil { flags |= Flags.identity }
        if parent != nil { flags |= Flags.parent }
        if tries != RequestTries() || notBefore != nil || lastLog != 0 || deaths != 0 { flags |= Flags.tries }
        if hasDetails { flags |= Flags.details }
        if !redirectChain.isEmpty { flags |= Flags.chain }
        if request.dontFilter { flags |= Flags.dontFilter }
        if laps > 0 || fallsBackFor != nil { flags |= Flags.laps }
        if request.session != nil || request.downloader != nil { flags |= Flags.names }
        if request.idempotencyKey != nil || request.responseCache != nil { flags |= Flags.uses }
        if lineage != .root { flags |= Flags.lineage }
        return flags
    }

    private var hasDetails: Bool {
        request.method != "GET" || !request.headers.isEmpty || !request.body.isEmpty || request.hasMetaOrNotes
            || request.priority != 0 || request.timeoutMs != nil || request.maxRetries != nil
            || request.work != nil || request.spelling != nil || request.writtenURL != nil
    }

    package func write(to writer: inout RowWriter) {
        let flags = flags
        writer.byte(Self.format)
        writer.number(flags)
        writer.number(node)
        writer.number(depth)
        writer.signed(Int64(priority))
        writer.number(parentLog)
        writer.text(request.url.href)
        if let identity {
            writer.sortable(identity.high)
            writer.sortable(identity.low)
        }
        if let parent { writer.text(parent.href) }
        if flags & Flags.tries != 0 {
            writer.number(tries.starts)
            writer.number(tries.retries)
            writer.number(tries.localRetries)
            writer.number(tries.moduleRetries)
            writer.number(deaths)
            writer.number(lastLog)
            writer.signed(notBefore?.milliseconds ?? 0)
        }
        if flags & Flags.details != 0 { writeDetails(to: &writer) }
        if flags & Flags.chain != 0 {
            writer.number(redirectChain.count)
            for url in redirectChain { writer.text(url.href) }
        }
        if flags & Flags.laps != 0 {
            writer.number(Int(laps))
            writer.number(fallsBackFor.map { $0 + 1 } ?? 0)
        }
        if flags & Flags.names != 0 {
            writer.text(request.session ?? "")
            writer.text(request.downloader ?? "")
        }
        if flags & Flags.uses != 0 {
            writer.text(request.idempotencyKey ?? "")
            switch request.responseCache {
            case nil: writer.number(0)
            case .never: writer.number(1)
            case .asServed: writer.number(2)
            case .fixed(let ttl): writer.number(3 + max(0, ttl.millisecondsRoundedUp))
            }
        }
        if flags & Flags.lineage != 0 { writer.sortable(lineage.value) }
    }

    private func writeDetails(to writer: inout RowWriter) {
        writer.text(request.method)
        writer.number(request.headers.count)
        for field in request.headers {
            writer.text(field.name)
            writer.text(field.value)
        }
        writer.blob(request.body)
        let meta = request.storedMeta
        writer.number(meta.count)
        for (name, value) in meta.sorted(by: { $0.key < $1.key }) {
            writer.text(name)
            writer.text(value)
        }
        writer.signed(Int64(request.priority))
        writer.number(request.timeoutMs.map { $0 + 1 } ?? 0)
        writer.number(request.maxRetries.map { $0 + 1 } ?? 0)
    }

    /// Decodes a row's value.
    ///
    /// Errors: `RowError` for a malformed row.
    package init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        let format = try reader.byte()
        guard format == Self.format else {
            throw RowError(reason: "a frontier row of format \(format)", offset: 0)
        }
        let flags = try reader.number()
        guard flags & ~Flags.all == 0 else { throw RowError(reason: "unknown flags", offset: 1) }
        node = try reader.count()
        depth = try reader.count()
        priority = Int(try reader.signed())
        parentLog = try reader.number()
        request = Request(try Self.url(&reader))
        request.dontFilter = flags & Flags.dontFilter != 0
        if flags & Flags.identity != 0 {
            identity = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
        }
        if flags & Flags.parent != 0 { parent = try Self.url(&reader) }
        if flags & Flags.tries != 0 {
            tries.starts = try reader.count()
            tries.retries = try reader.count()
            tries.localRetries = try reader.count()
            tries.moduleRetries = try reader.count()
            deaths = try reader.count()
            lastLog = try reader.number()
            let moment = try reader.signed()
            if moment != 0 { notBefore = WallClockInstant(milliseconds: moment) }
        }
        if flags & Flags.details != 0 { try Self.readDetails(&reader, into: &request) }
        if flags & Flags.chain != 0 {
            for _ in 0..<(try Self.parts(&reader)) { redirectChain.append(try Self.url(&reader)) }
        }
        if flags & Flags.laps != 0 {
            laps = UInt16(clamping: try reader.count())
            let node = try reader.count()
            fallsBackFor = node > 0 ? node - 1 : nil
        }
        if flags & Flags.names != 0 {
            let (session, downloader) = (try reader.text(), try reader.text())
            request.session = session.isEmpty ? nil : session
            request.downloader = downloader.isEmpty ? nil : downloader
        }
        if flags & Flags.uses != 0 { try Self.readUses(&reader, into: &request) }
        if flags & Flags.lineage != 0 { lineage = Lineage(value: try reader.sortable64()) }
        try reader.finish()
    }

    /// What listings show of a row. Only a URL that may have credentials is parsed, to remove them.
    static func summary(of bytes: RawSpan) throws(RowError) -> (url: String, depth: Int, priority: Int) {
        var reader = RowReader(bytes)
        guard try reader.byte() == format else {
            throw RowError(reason: "a frontier row of an unknown format", offset: 0)
        }
        for _ in 0..<2 { _ = try reader.number() }
        let depth = try reader.count()
        let priority = Int(try reader.signed())
        _ = try reader.number()
        var again = reader
        let text = try reader.text()
        let utf8 = text.utf8
        let units = utf8.span
        guard units.indices.contains(where: { units[$0] == UInt8(ascii: "@") }) else {
            return (text, depth, priority)
        }
        return (try url(&again).withoutCredentials.href, depth, priority)
    }

    /// Where a row with a fingerprint has its URL: the start of the field, and the text within it.
    static func urlField(in bytes: RawSpan) throws(RowError) -> (start: Int, text: Range<Int>) {
        var reader = RowReader(bytes)
        guard try reader.byte() == format, try reader.number() & Flags.identity != 0 else {
            throw RowError(reason: "a segment template that is no frontier row", offset: 0)
        }
        for _ in 0..<4 { _ = try reader.number() }
        let start = reader.offset
        let count = try reader.part(try reader.count()).byteCount
        let end = reader.offset
        _ = try reader.part(16)
        return (start, end - count..<end)
    }

    private static func readUses(_ reader: inout RowReader, into request: inout Request) throws(RowError) {
        request.idempotencyKey = try reader.text()
        switch try reader.count() {
        case 0: break
        case 1: request.responseCache = .never
        case 2: request.responseCache = .asServed
        case let code: request.responseCache = .fixed(.milliseconds(code - 3))
        }
    }

    private static func readDetails(
        _ reader: inout RowReader, into request: inout Request
    ) throws(RowError) {
        request.method = try reader.text()
        for _ in 0..<(try parts(&reader)) {
            let (name, value) = (try reader.text(), try reader.text())
            request.headers.append(HeaderField(name, value))
        }
        request.body = try reader.blob()
        var meta: [String: String] = [:]
        for _ in 0..<(try parts(&reader)) {
            let name = try reader.text()
            meta[name] = try reader.text()
        }
        request.storedMeta = meta
        request.priority = Int(try reader.signed())
        let timeout = try reader.count()
        request.timeoutMs = timeout > 0 ? timeout - 1 : nil
        let retries = try reader.count()
        request.maxRetries = retries > 0 ? retries - 1 : nil
    }

    private static func parts(_ reader: inout RowReader) throws(RowError) -> Int {
        let count = try reader.count()
        guard count <= partsMax else { throw RowError(reason: "too many parts", offset: reader.offset) }
        return count
    }

    private static func url(_ reader: inout RowReader) throws(RowError) -> WebURL {
        let start = reader.offset
        let text = try reader.text()
        do {
            return try WebURL(text)
        } catch {
            throw RowError(reason: "an invalid URL", offset: start)
        }
    }
}
