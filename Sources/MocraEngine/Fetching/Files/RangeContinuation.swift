import MocraFastPath

/// Decides whether a broken download may continue where it stopped, and whether a response does continue it.
///
/// Source: RFC 9110 §8.8.2.2, §13.1.5 and §14.4.
struct RangeContinuation: Sendable {
    /// A connection that delivers less has made no progress worth another.
    private static let progressBytesMin: Int = 16 << 10
    private static let stallsMax: Int = 3

    /// The size of the file, once a response has told it.
    private(set) var total: Int?
    private let request: FetchRequest
    private let validator: HeaderField
    /// Where the latest connection began, and how many in a row have made no progress.
    private var start: Int = 0
    private var stalls: Int = 0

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
    }

    /// The request for the bytes from `offset` on, and the pause before it. Nil to start again.
    mutating func next(at offset: Int) -> (request: FetchRequest, pauseMs: Int)? {
        stalls = offset - exchange(&start, with: offset) < Self.progressBytesMin ? stalls + 1 : 0
        guard stalls <= Self.stallsMax, offset < total ?? .max else { return nil }
        var next = request
        next.headers += [HeaderField("Range", "bytes=\(offset)-"), HeaderField("If-Range", validator.value)]
        return (next, 250 << stalls)
    }

    /// Whether the response is the rest of the same version. It must repeat the validator, because some
    /// servers ignore `If-Range`.
    mutating func accept(status: Int, headers: [HeaderField]) -> Bool {
        guard status == 206, Self.isUnencoded(headers),
            CacheRules.value(validator.name, headers) == validator.value,
            let range = CacheRules.value("content-range", headers)?.lowercased(),
            let size = total ?? range.split(separator: "/").last.flatMap({ Int($0) }), size > start,
            range == "bytes \(start)-\(size - 1)/\(size)"
        else { return false }
        total = size
        return true
    }

    private static func isUnencoded(_ headers: [HeaderField]) -> Bool {
        (CacheRules.value("content-encoding", headers)?.lowercased() ?? "identity") == "identity"
    }
}
