/// The hosts and links of the broad benchmark's synthetic web, as pure functions of host and page numbers.
///
/// The script in `BroadOrigin` computes the same functions. If they ever differ, every crawl fails its check.
struct BroadWeb: Sendable {
    enum Health {
        case normal, slow, unresolvable, refusing, silent

        var isDead: Bool { self != .normal && self != .slow }
    }

    /// The modulus and multiplier of the MINSTD generator, whose products are exact in Lua's doubles.
    static let modulus = 2_147_483_647
    static let multiplier = 48_271
    static let slowMs = 3_000

    var hosts = 100_000
    var domains = 4_096
    var latencyMs = 200
    var slowPercent = 2
    var deadPercent = 3
    var usesTLS = false
    /// Every host has 1,000 pages, and none uses gzip or HTTP/2.
    var isUniform = false
    /// Each host is a domain of its own, as `RealisticOrigin` describes. None is slow or silent.
    var isRealistic = false

    func health(of host: Int) -> Health {
        let draw = Self.draw(host, 1)
        if draw % 100 < deadPercent {
            return [.unresolvable, .refusing, isRealistic ? .unresolvable : .silent][draw / 100 % 3]
        }
        return draw % 100 < deadPercent + slowPercent ? .slow : .normal
    }

    /// Half of the hosts have 32 pages, a quarter 64, and so on up to 16,384.
    func pageCount(of host: Int) -> Int {
        isUniform ? 1_000 : 32 << min(9, Self.draw(host, 2).trailingZeroBitCount)
    }

    func rootURL(of host: Int) -> String {
        let draw = Self.draw(host, 3)
        let isHTTP2 = isRealistic ? draw % 5 > 0 : usesTLS && !isUniform && draw % 2 == 0
        let port = health(of: host) == .refusing ? ":81" : isHTTP2 ? ":8443" : ""
        // The number has a fixed width, because the origin overwrites a same-length name in a certificate.
        if isRealistic { return "https://d\(String(10_000_000 + host).dropFirst()).test\(port)/" }
        return "\(usesTLS ? "https" : "http")://h\(host).d\(host % domains).test\(port)/"
    }

    /// Visits a page's 100 links: 60 for navigation, the next page, 34 other pages and five hosts' roots.
    func forEachLink(host: Int, page: Int, _ visit: (_ host: Int, _ page: Int) -> Void) {
        let count = pageCount(of: host)
        for target in 0..<60 { visit(host, target % count) }
        visit(host, (page + 1) % count)
        var state = Self.draw(host, page + 5)
        for link in 0..<39 {
            state = state * Self.multiplier % Self.modulus
            if link < 34 { visit(host, state % count) } else { visit(state % hosts, 0) }
        }
    }

    /// The numbers in a URL such as `https://h7.d7.test/page/12`. The root is page 0.
    static func location(of url: String) -> (host: Int, page: Int)? {
        let parts = url.split(separator: "/")
        guard parts.count >= 2, let host = Int(parts[1].dropFirst().prefix { $0 != "." }),
            let page = parts.count == 4 ? Int(parts[3]) : 0
        else { return nil }
        return (host, page)
    }

    /// A pseudorandom number. The squaring keeps a host's draws for different salts independent.
    private static func draw(_ host: Int, _ salt: Int) -> Int {
        let linear = (host * 7_919 + salt * 104_729) % modulus * multiplier % modulus
        let low = linear % 65_536
        return (linear + low * low) % modulus * multiplier % modulus
    }
}

extension BroadWeb {
    init(realisticDomains count: Int) {
        self.init(
            hosts: count, domains: count, slowPercent: 0, deadPercent: 10, usesTLS: true, isRealistic: true)
    }
}
