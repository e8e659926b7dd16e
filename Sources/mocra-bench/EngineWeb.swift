// The sites that `mocra-bench engine` crawls. A private nginx serves a few files as many pages on many hosts.
/// Generated sites on loopback addresses.
///
/// Links are relative, so one file serves as the page at every path. A page has ten links to its children,
/// which no earlier page links to. Its other links lead to its ancestors' children, which the crawl already
/// knows. The small-page site ends at a depth given in the path, where pages link only to their siblings, so
/// it averages one new link per page. The large-page site is endless.
final class EngineWeb {
    enum PageSize: String, CaseIterable {
        case small = "1k"
        case large = "32k"

        var bytes: Int { self == .small ? 1_024 : 32_768 }
        /// The number of links per page.
        var links: Int { self == .small ? 10 : 100 }
    }

    static let hostsMax = 64
    /// The number of new links per page.
    private static let branches = 10
    private static let depthMax = 6

    private let server: NginxProcess

    var port: UInt16 { server.port }

    /// Starts nginx on `core`.
    ///
    /// - Parameter newLinks: Gives the large pages this many links instead, all of them new.
    init(core: Int, newLinks: Int? = nil) throws {
        let pages = PageSize.allCases.map {
            (
                name: "\($0.rawValue).html",
                text: Self.page($0, isLeaf: false, newLinks: $0 == .large ? newLinks : nil)
            )
        }
        server = try NginxProcess(
            core: core, files: pages + [("leaf.html", Self.page(.small, isLeaf: true))], Self.configuration)
    }

    // MARK: Pages

    /// The tree depth and the number of hosts that give the small-page site at least `pages` pages.
    static func shape(pages: Int) -> (depth: Int, hosts: Int) {
        var depth = 1
        while depth < depthMax, hostsMax * treePages(depth) < pages { depth += 1 }
        return (depth, min(hostsMax, (pages + treePages(depth) - 1) / treePages(depth)))
    }

    /// 1 + 10 + 100 + … down to `depth`.
    static func treePages(_ depth: Int) -> Int {
        var pages = 1
        for _ in 0..<depth { pages = pages * branches + 1 }
        return pages
    }

    static func start(_ size: PageSize, host: Int, depth: Int, port: UInt16) -> String {
        let folder = size == .small ? "1k/\(depth)/" : "32k/"
        return "http://127.0.1.\(host + 1):\(port)/\(folder)"
    }

    /// Generates a page, padded to exactly `size.bytes`.
    static func page(_ size: PageSize, isLeaf: Bool, newLinks: Int? = nil) -> String {
        var text = "<!DOCTYPE html><html><head><title>A page of a known size</title></head><body>\n"
        for link in 0..<(newLinks ?? 0) { text += "<a href=\"\(link)/\">\(link)</a>\n" }
        for link in 0..<(newLinks == nil ? size.links : 0) {
            // Each group of ten links starts one level higher: children, then siblings, and so on.
            let levels = link / branches + (isLeaf ? 1 : 0)
            let target = String(repeating: "../", count: levels) + "\(link % branches)/"
            text +=
                size == .small
                ? "<a href=\"\(target)\">\(link)</a>\n"
                : "<p>Entry \(link): <a href=\"\(target)\">the item \(link)</a></p>\n"
        }
        let tail = "</body></html>\n"
        let filler = "<p>Some words that are here to be counted as text, and a few more.</p>\n"
        while text.utf8.count + filler.utf8.count + tail.utf8.count <= size.bytes { text += filler }
        let room = size.bytes - text.utf8.count - tail.utf8.count
        return text + String(repeating: " ", count: room) + tail
    }

    private static func configuration(port: UInt16) -> String {
        let listens = (1...hostsMax).map { "listen 127.0.1.\($0):\(port) backlog=4096;" }
        // nginx takes the first expression that matches, so paths at the last depth get the leaf page. Other
        // URLs get 404, or a crawl would take the equal pages for missing ones.
        let leaves = (1...depthMax).map { depth in
            "location ~ \"^/1k/\(depth)/([0-9]/){\(depth)}$\" { try_files /leaf.html =404; }"
        }
        return """
            access_log off;
            server {
                \(listens.joined(separator: "\n    "))
                \(leaves.joined(separator: "\n    "))
                location ~ "^/1k/([0-9]+/)*$" { try_files /1k.html =404; }
                location ~ "^/(32k/)?([0-9]+/)*$" { try_files /32k.html =404; }
                location / { return 404; }
            }
            """
    }
}
