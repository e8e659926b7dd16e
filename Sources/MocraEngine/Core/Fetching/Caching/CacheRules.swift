package import MocraFastPath

/// The rules of a private HTTP cache. Section numbers refer to RFC 9111.
package enum CacheRules {
    /// The Cache-Control directives that a private cache obeys.
    struct Control: Equatable {
        var isNotToBeStored = false
        /// `no-cache`: the response must be revalidated before each use.
        var isAlwaysAskedAbout = false
        /// Units: seconds.
        var maxAge: Int?

        init(_ fields: [HeaderField]) {
            let values = fields.filter { $0.name.lowercased() == "cache-control" }.map(\.value)
            for directive in values.joined(separator: ",").split(separator: ",") {
                let parts = directive.split(separator: "=", maxSplits: 1)
                guard let name = parts.first?.trimmed.lowercased() else { continue }
                switch name {
                case "no-store": isNotToBeStored = true
                case "no-cache": isAlwaysAskedAbout = true
                case "max-age" where maxAge == nil && parts.count == 2:
                    // An invalid value makes the response stale (§4.2.1).
                    maxAge = CacheRules.seconds(parts[1].trimmed) ?? 0
                default: break
                }
            }
        }
    }

    /// The heuristically cacheable statuses (RFC 9110 §15.1), except 206.
    private static let lasting: Set<Int> = [200, 203, 204, 300, 301, 308, 404, 405, 410, 414]
    /// The cap on a heuristic lifetime (§4.2.2).
    private static let guessedMsMax: Int64 = 86_400_000

    /// Whether the response to a request may be cached at all.
    package static func isCacheable(_ request: FetchRequest) -> Bool {
        request.method == "GET" && request.body.isEmpty && request.content == nil
            && !request.headers.contains { field in
                let name = field.name.lowercased()
                return name == "range" || name.hasPrefix("if-")
            } && !Control(request.headers).isNotToBeStored
    }

    /// Whether a response may be stored (§3).
    package static func isStorable(status: Int, _ fields: [HeaderField]) -> Bool {
        // RFC 6585 §4 forbids storing 429. The other statuses may change with a retry or another session,
        // which a cached failure would prevent.
        guard ![401, 403, 407, 408, 425, 429].contains(status), status < 500 else { return false }
        let control = Control(fields)
        guard !control.isNotToBeStored, !varyNames(fields).contains("*") else { return false }
        let saysHowLong = control.maxAge != nil || fields.contains { $0.name.lowercased() == "expires" }
        return lasting.contains(status) || saysHowLong && status != 206 && status != 304 && status >= 200
    }

    /// When a response becomes stale (§4.2).
    ///
    /// - Parameters:
    ///   - requestedAt: When its request was sent.
    ///   - receivedAt: When the response arrived.
    package static func freshUntil(
        status: Int, _ fields: [HeaderField], requestedAt: WallClockInstant, receivedAt: WallClockInstant
    ) -> WallClockInstant {
        let control = Control(fields)
        if control.isAlwaysAskedAbout { return receivedAt }
        let sentAt = date("date", fields) ?? receivedAt
        let lifetimeMs: Int64
        if let maxAge = control.maxAge {
            lifetimeMs = Int64(maxAge) * 1_000
        } else if fields.contains(where: { $0.name.lowercased() == "expires" }) {
            // An invalid date, especially 0, means already expired (§5.3).
            lifetimeMs = date("expires", fields).map { $0.milliseconds - sentAt.milliseconds } ?? 0
        } else if lasting.contains(status), let changed = date("last-modified", fields) {
            lifetimeMs = min((sentAt.milliseconds - changed.milliseconds) / 10, guessedMsMax)
        } else {
            lifetimeMs = 0
        }
        let apparentMs = max(0, receivedAt.milliseconds - sentAt.milliseconds)
        let sentMs = Int64(value("age", fields).flatMap { seconds($0[...]) } ?? 0) * 1_000
        let ageMs = max(apparentMs, sentMs + receivedAt.milliseconds - requestedAt.milliseconds)
        return WallClockInstant(milliseconds: receivedAt.milliseconds + max(0, lifetimeMs - ageMs))
    }

    /// The statuses that a fixed TTL applies to, whatever their headers: pages, redirects and missing pages.
    static let pages: Set<Int> = [200, 203, 204, 300, 301, 302, 303, 307, 308, 404, 410]

    /// Marks a cached response that set a new cookie. A session needs its own, so it fetches the page again.
    static let cookieMark: String = "mocra-set-cookie"

    /// The headers to store. Set-Cookie is dropped, because one session's cookie must not reach another.
    static func kept(_ fields: [HeaderField], for request: FetchRequest) -> [HeaderField] {
        let sent = Set((value("cookie", request.headers) ?? "").split(separator: ";").map(\.trimmed))
        var kept = fields.filter { $0.name.lowercased() != "set-cookie" }
        let setsNewCookie = fields.contains { field in
            field.name.lowercased() == "set-cookie"
                && !sent.contains(field.value.prefix { $0 != ";" }.trimmed)
        }
        if setsNewCookie, value(cookieMark, kept) == nil { kept.append(HeaderField(cookieMark, "1")) }
        return kept
    }

    /// The headers of a revalidation request (§4.3.1); empty if the response has no validator.
    static func conditions(_ fields: [HeaderField]) -> [HeaderField] {
        [("etag", "If-None-Match"), ("last-modified", "If-Modified-Since")].compactMap { name, condition in
            value(name, fields).map { HeaderField(condition, $0) }
        }
    }

    /// The headers of a cached response, updated from a 304 (§3.2).
    static func updated(_ fields: [HeaderField], by fresh: [HeaderField]) -> [HeaderField] {
        let kept: Set = [
            "content-length", "content-encoding", "content-type", "content-range", "transfer-encoding",
        ]
        let new = fresh.filter { !kept.contains($0.name.lowercased()) }
        let names = Set(new.map { $0.name.lowercased() })
        return fields.filter { !names.contains($0.name.lowercased()) } + new
    }

    /// The lowercased header names that Vary lists.
    package static func varyNames(_ fields: [HeaderField]) -> [String] {
        fields.filter { $0.name.lowercased() == "vary" }
            .flatMap { $0.value.split(separator: ",").map { $0.trimmed.lowercased() } }
    }

    /// The first field of that name.
    package static func value(_ name: String, _ fields: [HeaderField]) -> String? {
        fields.first { $0.name.lowercased() == name }?.value
    }

    private static func date(_ name: String, _ fields: [HeaderField]) -> WallClockInstant? {
        value(name, fields).flatMap { HTTPDate.parse($0[...].trimmed) }
    }

    /// Parses delta-seconds (§1.2.2), capped at 2³¹ − 1.
    private static func seconds(_ text: Substring) -> Int? {
        let digits = text.hasPrefix("\"") && text.hasSuffix("\"") ? text.dropFirst().dropLast() : text
        guard !digits.isEmpty,
            digits.utf8.allSatisfy({ (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) })
        else { return nil }
        return min(Int(digits) ?? .max, Int(Int32.max))
    }
}
