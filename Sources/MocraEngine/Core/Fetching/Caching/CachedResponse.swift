package import MocraFastPath

/// A cached response: a row of the table `responses`.
///
/// ```
/// key:   the URL's fingerprint and a hash of the request's credentials (24 bytes)
/// value: format (1 byte, 1) | fresh until | stored at | status | fields it varies by: name, value each |
///        header fields: name, value each | body
/// ```
/// Times are milliseconds since 1970.
package struct CachedResponse: Sendable, Equatable {
    package var freshUntil: WallClockInstant
    package var storedAt: WallClockInstant
    package var status: Int
    /// The original request's values for the headers that Vary lists.
    var varied: [HeaderField]
    package var headers: [HeaderField]
    /// The decompressed body.
    package var body: [UInt8]

    /// The cache key of a request.
    ///
    /// It includes cookies, keys and tokens, because each signed-in user may see different pages.
    static func key(_ request: FetchRequest) -> [UInt8] {
        var writer = RowWriter(capacity: 24)
        let url = request.url.foldingSpelling.fingerprint
        writer.sortable(url.high)
        writer.sortable(url.low)
        // Many pages share an asset. A response that depends on Referer says so in Vary.
        let who = request.headers.filter {
            Redirects.isBoundToOrigin($0.name) && $0.name.lowercased() != "referer"
        }
        .map { "\($0.name.lowercased()):\($0.value)\n" }.sorted().joined()
        writer.sortable(URLFingerprint(Array(who.utf8).span).low)
        return writer.bytes
    }

    /// Whether it can be used without revalidation. A fixed `ttl` overrides the server's headers.
    func isFresh(at now: WallClockInstant, ttl: Duration?) -> Bool {
        guard let ttl, CacheRules.pages.contains(status) else { return freshUntil > now }
        return now.milliseconds - storedAt.milliseconds < Int64(clamping: ttl.millisecondsRoundedUp)
    }

    /// Its headers, with Age updated to `now` (RFC 9111 §5.1).
    func headers(at now: WallClockInstant) -> [HeaderField] {
        let before = CacheRules.value("age", headers).flatMap { Int($0) } ?? 0
        let age =
            min(before, Int(Int32.max)) + max(0, Int((now.milliseconds - storedAt.milliseconds) / 1_000))
        return headers.filter { $0.name.lowercased() != "age" } + [HeaderField("Age", "\(age)")]
    }

    /// Whether a request matches it in the headers that Vary lists (RFC 9111 §4.1).
    func fits(_ request: FetchRequest) -> Bool {
        varied.allSatisfy { field in (CacheRules.value(field.name, request.headers) ?? "") == field.value }
    }

    static func varied(_ headers: [HeaderField], _ request: FetchRequest) -> [HeaderField] {
        CacheRules.varyNames(headers).map {
            HeaderField($0, CacheRules.value($0, request.headers) ?? "")
        }
    }

    init(
        freshUntil: WallClockInstant, storedAt: WallClockInstant, status: Int, varied: [HeaderField],
        headers: [HeaderField], body: [UInt8]
    ) {
        self.freshUntil = freshUntil
        self.storedAt = storedAt
        self.status = status
        self.varied = varied
        self.headers = headers
        self.body = body
    }

    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        guard try reader.byte() == 1 else {
            throw RowError(reason: "an unknown cache entry format", offset: 0)
        }
        freshUntil = WallClockInstant(milliseconds: try reader.signed())
        storedAt = WallClockInstant(milliseconds: try reader.signed())
        status = try reader.count()
        (varied, headers) = ([], [])
        for _ in 0..<(try reader.count()) {
            let name = try reader.text()
            varied.append(HeaderField(name, try reader.text()))
        }
        for _ in 0..<(try reader.count()) {
            let name = try reader.text()
            headers.append(HeaderField(name, try reader.text()))
        }
        body = try reader.blob()
        try reader.finish()
    }

    var value: [UInt8] {
        var writer = RowWriter(capacity: body.count + 1_024)
        writer.byte(1)
        writer.signed(freshUntil.milliseconds)
        writer.signed(storedAt.milliseconds)
        writer.number(status)
        for fields in [varied, headers] {
            writer.number(fields.count)
            for field in fields {
                writer.text(field.name)
                writer.text(field.value)
            }
        }
        writer.blob(body)
        return writer.bytes
    }
}

extension CachedResponse {
    func redirects(to url: WebURL) -> Bool {
        guard Redirects.statuses.contains(status), let location = CacheRules.value("location", headers) else {
            return false
        }
        return Redirects.target(of: location, from: url) == url
    }
}
