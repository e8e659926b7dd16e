import MocraFastPath

/// How a crawl has come to a page, which decides who keeps the item among copies.
struct PageStanding: Sendable {
    enum Canonical: UInt8, Sendable {
        case own, unstated, other
    }

    /// The hash of the URL that was linked to, before any redirect.
    var link: UInt64 = 0
    /// Whether it is a seed or an entry of a sitemap.
    var isListed: Bool = false
    /// Whether its title or heading is the text of a link that led to it first.
    var isTitled: Bool = false
    var canonical: Canonical = .unstated
    var parent: WebURL?

    init() {}

    init(_ reader: inout RowReader) throws(RowError) {
        link = try reader.sortable64()
        let flags: UInt8 = try reader.byte()
        isListed = flags & 1 != 0
        isTitled = flags & 2 != 0
        canonical = Canonical(rawValue: flags >> 2) ?? .unstated
        let href: String = try reader.text()
        parent = try? WebURL(href)
    }

    func write(to writer: inout RowWriter) {
        writer.sortable(link)
        writer.byte(canonical.rawValue << 2 | (isTitled ? 2 : 0) | (isListed ? 1 : 0))
        writer.text(parent?.href ?? "")
    }
}

/// The hashes of a title such as "Valves - Pump manual 2.0".
struct PageTitle: Sendable {
    private static let separators: Set<Substring> = ["-", "|", "–", "—", "·", "::", "»"]

    private static let versionNames: Set<Substring> = ["stable", "latest", "dev"]

    private(set) var whole: UInt64 = 0
    /// Of all up to the first word of the last part, which is how a site's name begins.
    private(set) var start: UInt64 = 0
    /// Of all but a version in the last part.
    private(set) var unversioned: UInt64 = 0
    /// Of the last part. 0 without parts.
    private(set) var ending: UInt64 = 0

    init(_ title: String?) {
        guard let title else { return }
        whole = title[...].stableHash
        start = whole
        unversioned = whole
        let parts: [String] = Self.parts(of: title)
        guard parts.count > 1, let last = parts.last else { return }
        start = (parts.dropLast().joined(separator: "\n") + "\n" + last.prefix { $0 != " " })[...].stableHash
        let name: [Substring] = last.split(separator: " ").filter { word in
            !Self.versionNames.contains(word) && !(word.contains(".") && word.last?.isNumber == true)
        }
        unversioned = start ^ name.joined(separator: " ")[...].stableHash
        ending = last[...].stableHash
    }

    static func parts(of title: String) -> [String] {
        title[...].utf8.split(separator: UInt8(ascii: " ")).map(Substring.init)
            .split(whereSeparator: separators.contains).map { $0.joined(separator: " ") }
    }

    init(_ reader: inout RowReader) throws(RowError) {
        whole = try reader.sortable64()
        start = try reader.sortable64()
        unversioned = try reader.sortable64()
        ending = try reader.sortable64()
    }

    func write(to writer: inout RowWriter) {
        for word in [whole, start, unversioned, ending] { writer.sortable(word) }
    }
}
