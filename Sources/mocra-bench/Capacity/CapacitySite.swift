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

/// Serves `OriginPages` in turn at any path but the stable ones, and reports its totals.
final class CapacitySite: OriginSite {
    /// Each path of this prefix and a number has a page that never changes, with a validator.
    static let stablePath: String = "/stable/"
    static let notModified: [UInt8] = Array("HTTP/1.1 304 Not Modified\r\n\(validator)\r\n".utf8)
    private static let validator: String = "ETag: \"1\"\r\n"
    private static let stableRequest: String = "GET " + stablePath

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
        let prefixBytes: Int = Self.stableRequest.utf8.count
        let isStable: Bool = unsafe strncmp(head, Self.stableRequest, prefixBytes) == 0
        if isStable, unsafe Self.has("\"1\"", in: "\nif-none-match:", head: head) { return Self.notModified }
        let turn: Int = pageCount.add(1, ordering: .relaxed).oldValue
        var response: [UInt8] = pages.response(
            serial: isStable ? max(0, unsafe strtol(head + prefixBytes, nil, 10)) : turn,
            acceptsGzip: unsafe Self.has("gzip", in: "\naccept-encoding:", head: head),
            acceptsBrotli: unsafe Self.has("br", in: "\naccept-encoding:", head: head))
        if isStable, let statusEnd = response.firstIndex(of: UInt8(ascii: "\n")) {
            response.insert(contentsOf: Self.validator.utf8, at: statusEnd + 1)
        }
        byteCount.add(response.count, ordering: .relaxed)
        return response
    }

    /// Whether the header that begins with `name` contains `text`.
    private static func has(_ text: String, in name: String, head: UnsafePointer<CChar>) -> Bool {
        var line = unsafe strstr(head, "\n")
        while let start = unsafe line, unsafe strncasecmp(start, name, name.utf8.count) != 0 {
            unsafe line = strstr(start + 1, "\n")
        }
        guard let field = unsafe line, let found = unsafe strstr(field, text) else { return false }
        return unsafe field.distance(to: found) < Int(strcspn(field, "\r"))
    }
}
