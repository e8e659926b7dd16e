internal import Glibc

/// A small page of a web of endless sites. Its site, path and links decide its bytes.
struct OpenWebPage {
    /// How many links of each kind a page has.
    struct Links {
        /// Real pages average 83 links to their own host and 24 to others.
        static let ordinary: Links = Links(menu: 71, new: 12, partners: 16, outside: 8)
        /// These fill a state quickly.
        static let growing: Links = Links(new: 370, outside: 10, giants: 20)

        /// To the same paths of the site on every page.
        var menu: Int = 0
        /// To new URLs of the site.
        var new: Int
        /// To the same other sites on every page of a site.
        var partners: Int = 0
        /// To other sites: half to home pages, and half to new URLs.
        var outside: Int
        /// To new URLs of the three most popular sites.
        var giants: Int = 0

        var newURLsMin: Int { new + outside / 2 + giants }
    }

    /// SplitMix64.
    private struct Generator {
        var state: UInt64

        mutating func next() -> UInt64 {
            state &+= 0x9E37_79B9_7F4A_7C15
            var mixed = (state ^ state >> 30) &* 0xBF58_476D_1CE4_E5B9
            mixed = (mixed ^ mixed >> 27) &* 0x94D0_49BB_1331_11EB
            return mixed ^ mixed >> 31
        }

        /// Site N comes up in proportion to 1/N, which is Zipf's law.
        mutating func site() -> Int { Int(pow(Double(siteCount), Double(next() >> 11) / 0x1p53)) }
    }

    /// Increase it when a change to the pages changes the cost of a crawl.
    static let version: Int = 1
    static let siteCount: Int = 8_000_000

    private static let wordBits: UInt64 = 14
    /// Paths are made of words, so that they compress about as real ones do.
    private static let words: [String] = {
        var random = Generator(state: 0)
        return (0..<1 << wordBits).map { (index: Int) in
            let letters = (0..<5 + index % 4).map { _ in UInt8(ascii: "a") + UInt8(random.next() % 26) }
            return String(decoding: letters, as: UTF8.self)
        }
    }()

    private(set) var html: String = "<!doctype html><title>"
    private let port: Substring

    init(site: Int, port: Substring, path: Substring, links: Links) {
        self.port = port
        var perSite = Generator(state: UInt64(site))
        var perPage = Generator(state: perSite.next())
        for byte in path.utf8 { perPage.state = perPage.next() ^ UInt64(byte) }
        addWords(perPage.next(), after: " ")
        html += "</title><p>"
        // Each page has its own text, or the crawler would take a site for a trap.
        for _ in 0..<16 { addWords(perPage.next(), after: " ") }
        html += "</p>"
        for _ in 0..<links.menu { addLink(article: perSite.next()) }
        for _ in 0..<links.new { addLink(article: perPage.next()) }
        for _ in 0..<links.partners { addLink(site: perSite.site(), article: nil) }
        for index in 0..<links.outside {
            addLink(site: perPage.site(), article: index.isMultiple(of: 2) ? nil : perPage.next())
        }
        for index in 0..<links.giants { addLink(site: 1 + index % 3, article: perPage.next()) }
    }

    private mutating func addLink(site: Int? = nil, article: UInt64?) {
        html += "<a href=\""
        if let site { html += "http://site\(site).test:\(port)" }
        html += "/"
        if let article {
            html += "news/story"
            addWords(article, after: "-")
        }
        html += "\">Read</a>"
    }

    private mutating func addWords(_ number: UInt64, after separator: String) {
        var rest = number
        for _ in 0..<4 {
            html += separator
            html += Self.words[Int(rest & (1 << Self.wordBits - 1))]
            rest >>= Self.wordBits
        }
    }
}
