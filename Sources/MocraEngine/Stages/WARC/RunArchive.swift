import MocraFastPath

/// The archives of a run, and what requests look like that were sent.
struct RunArchive: Sendable {
    private let sinks: [any ArchiveSink]
    private let userAgent: String
    private let acceptEncoding: String

    /// Nil where no sink is one.
    init?(_ all: [any Sink], _ configuration: EngineConfiguration, isDurable: Bool) {
        sinks = all.compactMap { $0 as? any ArchiveSink }
        guard !sinks.isEmpty else { return nil }
        userAgent = configuration.download.effectiveUserAgent
        acceptEncoding = configuration.download.fetch.acceptEncoding
        let facts = [
            ("robots", configuration.politeness.robots.rawValue), ("http-header-user-agent", userAgent),
        ]
        for sink in sinks { sink.begin(isDurable: isDurable, facts.map { ($0.0, $0.1) }) }
    }

    /// The sinks that take items.
    static func others(_ sinks: [any Sink]) -> [any Sink] { sinks.filter { !($0 is any ArchiveSink) } }

    func add(_ page: ArchivedPage, _ request: FetchRequest) -> [ArchiveReceipt] {
        var page = page
        page.url = request.url.href
        page.isHead = request.method == "HEAD"
        do throws(FetchError) {
            page.request = try request.text(userAgent: userAgent, acceptEncoding: acceptEncoding)
        } catch {
            // A downloader of the author's own may send what the fetch core refuses to.
            page.request = Array("\(request.method) \(request.url.requestTarget) HTTP/1.1\r\n\r\n".utf8)
        }
        return sinks.map { $0.add(page) }
    }

    /// Adds a response that is not a page, such as a robots.txt. Nothing waits for its record.
    func add(_ download: borrowing Download, _ request: FetchRequest) { _ = add(download, awaiting: request) }

    /// As above, for a caller that waits.
    func add(_ download: borrowing Download, awaiting request: FetchRequest) -> [ArchiveReceipt] {
        var page = download.archived()
        page.date = .now()
        return add(page, request)
    }
}
