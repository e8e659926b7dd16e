import MocraFastPath

/// The cookies that a site has set while it gets none back, as far as a test needs them.
struct OfferedCookies: Sendable {
    struct Offer: Sendable {
        /// A value of this length identifies a session. A shorter one is a choice, such as a language.
        private static let tokenBytesMin: Int = 16

        let url: WebURL
        /// The value of the Set-Cookie header.
        let field: String
        /// False if it is a link's choice or its redirect has set it, since a visitor need not follow that.
        var isForAll: Bool

        fileprivate var pair: Substring.UTF8View { field.utf8.prefix { $0 != UInt8(ascii: ";") } }
        fileprivate var name: Substring.UTF8View { pair.prefix { $0 != UInt8(ascii: "=") } }
        fileprivate var isToken: Bool { pair.count - name.count > Self.tokenBytesMin }
    }

    private static let bytesMax: Int = 8 << 10

    private var offers: [Offer] = []

    init() {}

    var isEmpty: Bool { offers.isEmpty }

    /// Keeps the latest token, and the first choice that is for all. Returns whether the name is new.
    mutating func add(_ offer: Offer) -> Bool {
        let index = offers.firstIndex { $0.name.elementsEqual(offer.name) }
        if let index, offers[index].isForAll, !(offer.isToken && offers[index].isToken) { return false }
        let earlier = index.map { offers[$0] }
        let bytes = offers.reduce(0) { $0 + $1.field.utf8.count + $1.url.href.utf8.count }
        guard bytes + offer.field.utf8.count - (earlier?.field.utf8.count ?? 0) <= Self.bytesMax else {
            return false
        }
        if let index { offers.remove(at: index) }
        offers.append(
            Offer(url: offer.url, field: offer.field, isForAll: offer.isForAll || earlier?.isForAll == true))
        return index == nil
    }

    /// Whether the offer only repeats or renews a cookie that every visitor gets.
    func isUsual(_ offer: Offer) -> Bool {
        offers.contains {
            $0.isForAll
                && (offer.isToken ? $0.name.elementsEqual(offer.name) : $0.pair.elementsEqual(offer.pair))
        }
    }

    /// Those that a browser has when it asks for this page.
    func offers(for page: PendingRequest) -> [Offer] {
        offers.filter { $0.isForAll || $0.url == page.request.url || page.redirectChain.contains($0.url) }
    }

    /// The Cookie header of that browser; nil if it has none.
    func field(for page: PendingRequest, at now: WallClockInstant) -> String? {
        var jar = CookieJar()
        // A browser ignores an invalid cookie too.
        for offer in offers(for: page) { try? jar.set(offer.field, from: offer.url, at: now) }
        return jar.field(for: page.request.url, at: now)
    }

    init(_ reader: inout RowReader) throws(RowError) {
        for _ in 0..<(try reader.count()) {
            let (href, field, isForAll) = (try reader.text(), try reader.text(), try reader.byte() == 1)
            if let url = try? WebURL(href) {
                offers.append(Offer(url: url, field: field, isForAll: isForAll))
            }
        }
    }

    func write(to writer: inout RowWriter) {
        writer.number(offers.count)
        for offer in offers {
            writer.text(offer.url.href)
            writer.text(offer.field)
            writer.byte(offer.isForAll ? 1 : 0)
        }
    }
}
