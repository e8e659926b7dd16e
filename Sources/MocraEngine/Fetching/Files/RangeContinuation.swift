import MocraFastPath

/// Decides whether a broken download may continue where it stopped, and whether a response does continue it.
///
/// Source: RFC 9110 §8.8.2.2, §13.1.5, §14.4 and §15.3.7.
struct RangeContinuation: Sendable {
    /// What a response means for the bytes so far.
    enum Outcome: Sendable {
        /// Its body repeats their overlap, and goes on from there.
        case continues
        /// The server cannot respond now, and is asked again.
        case refused
        /// They are the whole file.
        case complete
        /// They are useless.
        case startsAgain
    }

    /// The bytes before a break are requested again, because a failing server may have ended with an error
    /// message in place of the file.
    static let overlapBytesMax: Int = 1 << 10
    /// A connection that delivers less has made no progress worth another.
    private static let progressBytesMin: Int = 16 << 10
    private static let stallsMax: Int = 3
    /// The host's backoff spreads this many over a minute.
    private static let refusalsMax: Int = 6

    /// The size of the file, once a response has told it.
    private var total: Int?
    private let request: FetchRequest
    private let validator: HeaderField
    /// What the download's responses have set, whether or not the crawl keeps cookies.
    private var cookies: CookieJar = CookieJar()
    /// The size of the download when the latest connection began.
    private var held: Int = 0
    /// Where the latest request's range begins.
    private var start: Int = 0
    /// The offset after the latest range.
    private var end: Int?
    /// The connections in a row without progress, apart from those that got a 429 or a 503.
    private var stalls: Int = 0
    private var refusals: Int = 0
    private var wasOverloaded: Bool = false

    /// Nil unless the response is a whole file, as it is stored, with a strong validator.
    init?(_ request: FetchRequest, status: Int, headers: [HeaderField]) {
        func value(_ name: String) -> String? { CacheRules.value(name, headers) }
        guard request.method == "GET", status == 200, CacheRules.value("range", request.headers) == nil,
            Self.isUnencoded(headers), value("accept-ranges")?.lowercased() != "none"
        else { return nil }
        if let tag = value("etag") {
            guard tag.hasPrefix("\"") else { return nil }
            validator = HeaderField("etag", tag)
        } else {
            // A file may change twice within the second of its date, unless that is long past.
            guard let modified = value("last-modified"), let changedAt = HTTPDate.parse(modified[...]),
                let sentAt = value("date").flatMap({ HTTPDate.parse($0[...]) }),
                sentAt.milliseconds - changedAt.milliseconds >= 60_000
            else { return nil }
            validator = HeaderField("last-modified", modified)
        }
        self.request = request
        // Chunks override a length.
        total = value("transfer-encoding") == nil ? value("content-length").flatMap { Int($0) } : nil
        takeCookies(headers)
    }

    /// How many of the bytes so far the latest request asks for again.
    var overlap: Int { held - start }

    /// Whether a stream that has ended in order at this offset has completed the file.
    func isEnd(_ offset: Int) -> Bool {
        guard let total else { return end == nil }
        return offset == total && offset == end ?? total
    }

    /// The request for the overlap and all that follows it, and the pause before it. Nil to start again.
    mutating func next(at offset: Int) -> (request: FetchRequest, pauseMs: Int)? {
        if offset - exchange(&held, with: offset) >= Self.progressBytesMin {
            stalls = 0
            refusals = 0
        } else if exchange(&wasOverloaded, with: false) {
            refusals += 1
        } else {
            stalls += 1
        }
        start = offset == end ? offset : max(0, offset - Self.overlapBytesMax)
        guard stalls <= Self.stallsMax, refusals <= Self.refusalsMax, start < total ?? .max,
            offset <= end ?? .max
        else { return nil }
        var next = request
        next.headers += [HeaderField("Range", "bytes=\(start)-"), HeaderField("If-Range", validator.value)]
        addCookies(to: &next.headers)
        return (next, 250 << max(stalls, refusals))
    }

    /// Takes the head of the response to the request that `next` has returned.
    mutating func received(status: Int, headers: [HeaderField]) -> Outcome {
        takeCookies(headers)
        wasOverloaded = status == 429 || status == 503
        if wasOverloaded || status >= 500 { return .refused }
        let range = CacheRules.value("content-range", headers)?.lowercased()
        // Only a request beyond the end finds the size of a file whose ranges all had the length `*`.
        if status == 416, total == nil, start == end, range == nil || range == "bytes */\(start)" {
            return .complete
        }
        guard status == 206, Self.isUnencoded(headers), isSameVersion(headers), let range, accept(range)
        else { return .startsAgain }
        return .continues
    }

    /// Some servers ignore `If-Range`, so the validator is compared too. A 206 must repeat an `ETag`, but
    /// need not repeat `Last-Modified`. A server that has read `If-Range` then omits `Content-Type` too.
    private func isSameVersion(_ headers: [HeaderField]) -> Bool {
        guard let value = CacheRules.value(validator.name, headers) else {
            return validator.name != "etag" && CacheRules.value("content-type", headers) == nil
        }
        return value == validator.value
    }

    /// Accepts a Content-Range that begins at `start`, and contradicts nothing that is known of the size.
    private mutating func accept(_ range: String) -> Bool {
        let prefix = "bytes \(start)-"
        let parts = range.dropFirst(prefix.count).split(separator: "/", omittingEmptySubsequences: false)
        guard range.hasPrefix(prefix), parts.count == 2, let last = Int(parts[0]), last >= start,
            parts[1] == "*" || Int(parts[1]) != nil, case let size = Int(parts[1]) ?? total,
            size == total ?? size, last < size ?? .max
        else { return false }
        total = size
        end = last + 1
        return true
    }

    private mutating func takeCookies(_ headers: [HeaderField]) {
        for field in headers where field.name.lowercased() == "set-cookie" {
            // A browser ignores an invalid cookie too.
            try? cookies.set(field.value, from: request.url, at: .now())
        }
    }

    /// The download's cookies replace those of the same name in its first request.
    private mutating func addCookies(to headers: inout [HeaderField]) {
        guard let field = cookies.field(for: request.url, at: .now()) else { return }
        func pairs(_ field: String) -> [Substring] {
            field.split(separator: ";").map { $0.drop { $0 == " " } }
        }
        func name(_ pair: Substring) -> Substring { pair.prefix { $0 != "=" } }
        let names = Set(pairs(field).map(name))
        let kept = pairs(CacheRules.value("cookie", headers) ?? "").filter { !names.contains(name($0)) }
        headers.removeAll { $0.name.lowercased() == "cookie" }
        headers.append(HeaderField("Cookie", (kept + pairs(field)).joined(separator: "; ")))
    }

    private static func isUnencoded(_ headers: [HeaderField]) -> Bool {
        (CacheRules.value("content-encoding", headers)?.lowercased() ?? "identity") == "identity"
    }
}

/// The host of a download, which decides when a request for the rest may be sent.
protocol DownloadHost: Sendable {
    /// Waits for the host's delay and pauses, and at least for `ms`.
    func takeTurn(afterMs ms: Int) async throws(FetchError)
    func report(status: Int, headers: [HeaderField], startedAt: LoopInstant) async
}
