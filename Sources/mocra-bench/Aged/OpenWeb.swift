internal import Glibc
internal import Synchronization

/// Serves the pages of `site1.test`, `site2.test` and so on.
final class OpenWeb: OriginSite {
    let links: Mutex<OpenWebPage.Links> = Mutex(.ordinary)
    /// While this is set, requests for pages wait for their responses.
    let isHeld: Atomic<Bool> = Atomic(false)
    private let requestCount: Atomic<Int> = Atomic(0)

    /// The requests for pages so far, including those that are held.
    var requests: Int { requestCount.load(ordering: .relaxed) }

    /// Each site has its own loopback address, because an open crawl weighs a domain by the addresses that
    /// link to it.
    static func address(ofSite site: Int) -> UInt32? {
        (1...OpenWebPage.siteCount).contains(site) ? UInt32(0x7F02_0000 + site) : nil
    }

    func response(to head: UnsafePointer<CChar>) -> [UInt8]? {
        let lines = unsafe String(cString: head).lowercased().split(separator: "\r\n" as Character)
        let field = "host: site"
        guard let host = lines.first(where: { $0.hasPrefix(field) })?.dropFirst(field.count),
            let site = Int(host.prefix(while: \.isNumber))
        else { return nil }
        requestCount.add(1, ordering: .relaxed)
        while isHeld.load(ordering: .relaxed) { usleep(20_000) }
        let page = OpenWebPage(
            site: site, port: host.drop { $0 != ":" }.dropFirst(),
            path: lines[0].dropFirst("GET ".count).prefix { $0 != " " }, links: links.withLock { $0 })
        return OriginPages.response(Array(page.html.utf8), type: "text/html; charset=utf-8")
    }
}
