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

/// How far a change source has been read. A cache may have kept the list, so only what it lists counts.
struct SourcePosition: Sendable {
    /// By the server's clock, in milliseconds since 1970. It only times the full passes.
    var time: Int64
    /// The highest id of an entry.
    var lastID: Int = 0
    /// The highest version of an entry, if versions are times.
    var lastEdit: Int64 = 0
    var former: FormerPosition?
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

    /// The version that the source lists for an entry.
    struct Version {
        let number: Int64
        /// Whether it is beyond `since`. That decides for a page whose own version is not known.
        let isRecent: Bool
    }

    /// Where the last complete pass has left off. Nil if this pass has to be a full one.
    private(set) var since: SourcePosition?
    /// Why the first response has set `since` to nil.
    private(set) var fullPassReason: String?
    /// Set by the first response.
    var position: SourcePosition?
    var versions: [UInt64: Version] = [:]
    /// The subjects that have changed without a new version, such as those that show an edited template.
    var changed: Set<UInt64> = []
    /// Set if the source lists all that exists. Any other page may be deleted or private.
    var existing: Set<UInt64>?
    var entries: [Entry] = []
    /// Whether a change is from the server's current second. Another one in that second would look the same.
    private(set) var hasUnsettledChange: Bool = false
    let requestsMax: Int
    private var requestCount: Int = 0
    private let fullPassAt: Int64
    private let fetch: @Sendable (WebURL) async throws -> OwnedAnswer

    init(
        since: SourcePosition?, fullPassAt: Int64, requestsMax: Int,
        fetch: @escaping @Sendable (WebURL) async throws -> OwnedAnswer
    ) {
        self.since = since
        self.fullPassAt = fullPassAt
        self.requestsMax = requestsMax
        self.fetch = fetch
    }

    /// Whether the source says that a page differs from what was read.
    func names(_ page: PageCoverage, hasItem: Bool) -> Bool {
        if page.subject != 0 && existing?.contains(page.subject) == false || changed.contains(page.subject) {
            return true
        }
        // A dropped copy stays one when the page that it shows is edited.
        if hasItem, changed.contains(page.shown) || versions[page.shown]?.isRecent == true { return true }
        guard let listed = versions[page.subject] else { return false }
        guard page.version != 0 else { return listed.isRecent }
        // A page that shows its version may be ahead of the list.
        return page.showsVersion ? listed.number > page.version : listed.number != page.version
    }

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

    /// Records the time of an edit that has no version but that time.
    mutating func noteEdit(at time: Int64) {
        guard let last = position else { return }
        // An import may have left a time in the future, which later edits would not exceed.
        if time < last.time + 2_000 { position?.lastEdit = max(last.lastEdit, time) }
        if (last.time..<last.time + 2_000).contains(time) { hasUnsettledChange = true }
    }

    private mutating func begin(at now: Int64) {
        position = SourcePosition(time: now)
        guard let last = since?.time else { return }
        if now < last { fullPassReason = "the server's clock has gone back" }
        if now - fullPassAt >= ScheduleRow.fullPassIntervalMs {
            fullPassReason = "the last full one was a week ago"
        }
        if fullPassReason != nil { since = nil }
    }
}

extension Response {
    /// The target of the first `link` element with this relation, if it is on the page's own origin.
    func ownLink(rel: String) -> WebURL? {
        links(rel: rel).first { [origin = url.origin] in $0.url.origin == origin }?.url
    }
}
