import MocraFastPath

/// An application's own list of its changes.
protocol ChangeSource: Sendable {
    /// Nil unless the list names every edit of this page. It runs on the thread of the page's step.
    func subject(of page: borrowing Response) -> SourceSubject?

    /// Fills in `reading`. It needs only one request if `reading.since` is nil after that.
    ///
    /// Errors: `SourceFault`, or `CancellationError`.
    func read(_ api: WebURL, route: String, into reading: inout SourceReading) async throws
}

extension Profile.ChangeSource.Kind {
    var source: any ChangeSource {
        switch self {
        case .wordPress: WordPressSource()
        case .mediaWiki: MediaWikiSource()
        }
    }
}

/// Why a pass cannot rely on a change source. It continues "the list of changes".
struct SourceFault: Error {
    let reason: String

    init(_ reason: String) { self.reason = reason }

    static let malformed: SourceFault = SourceFault("has an unknown format")
    static let tooLong: SourceFault = SourceFault("is longer than is worth reading")
}

/// How far a change source has been read.
struct SourcePosition: Sendable {
    /// By the server's clock, in milliseconds since 1970.
    var time: Int64
    /// The highest id of an entry, if the source numbers them.
    var lastID: Int = 0
    /// The hashes of the last changes before `time`, which the next reading gets again.
    var seen: [UInt64] = []
}

/// One reading of a change source: its requests, and what they have found.
struct SourceReading {
    /// A page that the source names.
    struct Entry {
        let subject: UInt64
        let url: WebURL
        var group: Int = 0
        /// Whether it is worth a request even if the crawl has not come across it.
        let isNominated: Bool
    }

    /// A change can appear in the list this long after its time, as behind a slow transaction or a replica.
    private static let overlapMs: Int64 = 600_000
    private static let seenMax: Int = 1_000
    /// A little less than a week, so that a daily or weekly schedule does not just miss it.
    private static let fullPassIntervalMs: Int64 = 7 * 86_400_000 - 3_600_000

    /// Where the last complete pass has left off. Nil if this pass has to be a full one.
    private(set) var since: SourcePosition?
    /// Why the first response has set `since` to nil.
    private(set) var fullPassReason: String?
    /// Set by the first response.
    var position: SourcePosition?
    var changed: Set<UInt64> = []
    /// Set if the source lists all that exists. Any other page may be deleted or private.
    var existing: Set<UInt64>?
    var entries: [Entry] = []
    /// Whether a change is from the server's current second. Another one in that second would look the same.
    private(set) var hasUnsettledChange: Bool = false
    let requestsMax: Int
    private var requestCount: Int = 0
    private let fullPassAt: Int64
    private let seenBefore: Set<UInt64>
    private let fetch: @Sendable (WebURL) async throws -> OwnedAnswer

    init(
        since: SourcePosition?, fullPassAt: Int64, requestsMax: Int,
        fetch: @escaping @Sendable (WebURL) async throws -> OwnedAnswer
    ) {
        self.since = since
        self.fullPassAt = fullPassAt
        self.requestsMax = requestsMax
        self.fetch = fetch
        seenBefore = Set(since?.seen ?? [])
    }

    /// No change before this time is news.
    var earliestTime: Int64 { since.map { $0.time - Self.overlapMs } ?? .max }

    static func subject(_ name: String) -> UInt64 { name[...].stableHash | 1 }

    /// Fetches JSON from `address` with these parameters added.
    mutating func get(_ address: String, _ parameters: [(name: String, value: String)]) async throws
        -> (root: JSONNode, headers: [HeaderField])
    {
        requestCount += 1
        guard requestCount <= requestsMax else { throw SourceFault.tooLong }
        let query = parameters.map { "\($0.name)=\(PercentEncoding.encoded($0.value.utf8))" }
        let text = address + (address.contains("?") ? "&" : "?") + query.joined(separator: "&")
        guard let url = try? WebURL(text) else { throw SourceFault.malformed }
        let answer = try await fetch(url)
        guard answer.status == 200 else { throw SourceFault("has status \(answer.status)") }
        guard !answer.isTruncated,
            let root = (try? JSONDocument(answer.body.span, faults: ExtractionFaults()))?.root
        else { throw SourceFault.malformed }
        if position == nil {
            guard let date = CacheRules.value("date", answer.headers).flatMap({ HTTPDate.parse($0[...]) })
            else {
                throw SourceFault("has no Date header")
            }
            begin(at: date.milliseconds)
        }
        return (root, answer.headers)
    }

    /// Records that the list has a change, and returns whether no complete pass has seen it yet.
    ///
    /// - Parameter name: Identifies the change.
    mutating func isNews(_ name: String, at time: Int64) -> Bool {
        let hash = Self.subject(name)
        if let now = position?.time, time >= now - Self.overlapMs, position?.seen.count ?? 0 < Self.seenMax {
            position?.seen.append(hash)
            if time >= now { hasUnsettledChange = true }
        }
        return time >= earliestTime && !seenBefore.contains(hash)
    }

    private mutating func begin(at now: Int64) {
        position = SourcePosition(time: now)
        guard let last = since?.time else { return }
        if now < last { fullPassReason = "the server's clock has gone back" }
        if now - fullPassAt >= Self.fullPassIntervalMs { fullPassReason = "the last full one was a week ago" }
        if fullPassReason != nil { since = nil }
    }
}

extension Response {
    /// The target of the first `link` element with this relation, if it is on the page's own origin.
    func ownLink(rel: String) -> WebURL? {
        links(rel: rel).first { [origin = url.origin] in $0.url.origin == origin }?.url
    }
}
