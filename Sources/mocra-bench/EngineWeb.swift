// The sites that `mocra-bench engine` crawls. A private nginx serves a few files as many pages on many hosts.
/// A web without end on loopback addresses.
///
/// Links are relative, so that one file is as many pages as there are paths: a page has ten links to pages
/// below it that nobody else links to, and all others lead to its forebears' pages, which are known by then.
/// The web of small pages ends at a depth that the path names, below which a page links to its neighbours
/// alone; so as a whole it has one new link a page. The web of large pages has no end.
final class EngineWeb {
    enum PageSize: String, CaseIterable {
        case small = "1k"
        case large = "32k"

        var bytes: Int { self == .small ? 1_024 : 32_768 }
        /// Links of a page.
        var links: Int { self == .small ? 10 : 100 }
    }

    static let hostsMax = 64
    /// New links of a page.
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

    // MARK: Its pages

    /// How many pages the web of small ones has below a start, at least `pages` over all hosts.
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

    /// A page of exactly its size.
    static func page(_ size: PageSize, isLeaf: Bool, newLinks: Int? = nil) -> String {
        var text = "<!DOCTYPE html><html><head><title>A page of a known size</title></head><body>\n"
        for link in 0..<(newLinks ?? 0) { text += "<a href=\"\(link)/\">\(link)</a>\n" }
        for link in 0..<(newLinks == nil ? size.links : 0) {
            // Up one level for each ten: the ten beside it, then those beside its parent, and so on.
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
        // A regular expression goes before a prefix, so the leaves of a depth are told from what is above.
        let leaves = (1...depthMax).map { depth in
            "location ~ \"^/1k/\(depth)/([0-9]/){\(depth)}$\" { try_files /leaf.html =404; }"
        }
        return """
            access_log off;
            server {
                \(listens.joined(separator: "\n    "))
                \(leaves.joined(separator: "\n    "))
                location /1k/ { try_files /1k.html =404; }
                location / { try_files /32k.html =404; }
            }
            """
    }
}
