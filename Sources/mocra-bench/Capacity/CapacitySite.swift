internal import Glibc
internal import MocraEngine
internal import Synchronization

/// What an origin reports at `/_status`.
struct OriginStatus: Codable {
    /// The CPU time of the origin's process so far.
    var cpuSeconds: Double
    var cores: Int
    var pageKib: Int
    /// The number of different pages, if they come from a WARC file.
    var archivedPages: Int?
    /// `OriginPages.version`. Nil for the first version, which had no Brotli.
    var pagesVersion: Int?
    /// Totals of the responses with a page.
    var pages: Int
    var bytes: Int
}

/// Serves `OriginPages` in turn at any path, and reports its totals.
final class CapacitySite: OriginSite {
    private let pageKiB: Int
    private let archivedPages: Int?
    private let pages: OriginPages
    private let pageCount: Atomic<Int> = Atomic(0)
    private let byteCount: Atomic<Int> = Atomic(0)

    init(_ content: OriginContent) throws {
        pageKiB = content.meanKiB
        archivedPages = content.isArchived ? content.pages.count : nil
        pages = try OriginPages(content)
    }

    func response(to head: UnsafePointer<CChar>) -> [UInt8]? {
        let statusRequest = "GET /_status "
        if unsafe strncmp(head, statusRequest, statusRequest.utf8.count) == 0 {
            let usage = Usage.now()
            let status = OriginStatus(
                cpuSeconds: (usage.userUs + usage.systemUs) / 1e6, cores: ProcessorCount.available,
                pageKib: pageKiB, archivedPages: archivedPages, pagesVersion: OriginPages.version,
                pages: pageCount.load(ordering: .relaxed),
                bytes: byteCount.load(ordering: .relaxed))
            return (try? status.jsonLine()).map {
                OriginPages.response(Array($0.utf8), type: "application/json")
            }
        }
        let serial = pageCount.add(1, ordering: .relaxed).oldValue
        let response = pages.response(
            serial: serial, acceptsGzip: unsafe Self.accepts("gzip", head: head),
            acceptsBrotli: unsafe Self.accepts("br", head: head))
        byteCount.add(response.count, ordering: .relaxed)
        return response
    }

    private static func accepts(_ coding: String, head: UnsafePointer<CChar>) -> Bool {
        let name = "\naccept-encoding:"
        var line = unsafe strstr(head, "\n")
        while let start = unsafe line, unsafe strncasecmp(start, name, name.utf8.count) != 0 {
            unsafe line = strstr(start + 1, "\n")
        }
        guard let field = unsafe line, let found = unsafe strstr(field, coding) else { return false }
        return unsafe field.distance(to: found) < Int(strcspn(field, "\r"))
    }
}
