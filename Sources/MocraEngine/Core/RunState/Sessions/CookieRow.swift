/// A row of the table `cookies`: one cookie, with the module and session that own it.
///
/// ```
/// key:   module | session | site | 1 with subdomains, else 0 | domain | path | name
/// value: format (1 byte, 1) | flags | ends (signed ms, or 0) | order | value
///   flags bit 0: Secure    bit 1: HttpOnly    bit 2: ends
/// ```
///
/// A cookie whose SameSite is not Lax has a second row, with `sameSitePrefix` before the module and the
/// attribute as its value. Earlier versions reject unknown flags but skip unknown modules, so they can still
/// take over a shard during a rolling upgrade.
struct CookieRow: Sendable, Equatable {
    static let sameSitePrefix: String = "\0"
    private static let format: UInt8 = 1

    var module: String
    var session: String
    var site: String
    var entry: CookieJar.Entry

    static func key(_ module: String, _ session: String, _ site: String, _ cookie: Cookie.Identity) -> [UInt8]
    {
        var writer = RowWriter(capacity: 64)
        writer.text(module)
        writer.text(session)
        writer.text(site)
        writer.byte(cookie.includesSubdomains ? 1 : 0)
        writer.text(cookie.domain)
        writer.text(cookie.path)
        writer.text(cookie.name)
        return writer.bytes
    }

    static func value(_ entry: CookieJar.Entry) -> [UInt8] {
        let cookie = entry.cookie
        var writer = RowWriter(capacity: 16 + cookie.value.utf8.count)
        writer.byte(format)
        writer.byte(
            (cookie.isSecure ? 1 : 0) | (cookie.isHTTPOnly ? 2 : 0) | (cookie.expiresAt != nil ? 4 : 0))
        writer.signed(cookie.expiresAt?.milliseconds ?? 0)
        writer.number(entry.order)
        writer.text(cookie.value)
        return writer.bytes
    }

    /// Errors: `RowError` for a malformed row.
    init(key: RawSpan, value: RawSpan) throws(RowError) {
        var reader = RowReader(key)
        module = try reader.text()
        session = try reader.text()
        site = try reader.text()
        let includesSubdomains = try reader.byte() == 1
        var cookie = Cookie(
            "", "", domain: try reader.text(), includesSubdomains: includesSubdomains,
            path: try reader.text())
        cookie.name = try reader.text()
        try reader.finish()
        reader = RowReader(value)
        guard try reader.byte() == Self.format else {
            throw RowError(reason: "a cookie in an unknown format", offset: 0)
        }
        let flags = try reader.byte()
        guard flags < 8 else { throw RowError(reason: "unknown flags", offset: 1) }
        cookie.isSecure = flags & 1 != 0
        cookie.isHTTPOnly = flags & 2 != 0
        let ends = try reader.signed()
        cookie.expiresAt = flags & 4 != 0 ? WallClockInstant(milliseconds: ends) : nil
        let order = try reader.number()
        cookie.value = try reader.text()
        try reader.finish()
        entry = CookieJar.Entry(cookie: cookie, order: order)
    }
}
