package import MocraFastPath

/// The links of a page in document order, each of which is a valid http or https URL.
///
/// Shape: a plain reference (`PlainReference`) stays bytes in an arena until its URL is asked for. Others are
/// resolved when they are added.
package struct PageLinks: Sendable, RandomAccessCollection {
    private enum Target: Sendable {
        /// With the whole reference in the arena.
        case plain(PlainReference, start: UInt32, end: UInt32)
        /// An index into `resolved`.
        case resolved(UInt32)
    }

    private struct Entry: Sendable {
        let target: Target
        let kind: PageLink.Kind
        let nofollow: Bool
    }

    package let base: WebURL
    /// The URLs of the links that are not plain.
    package private(set) var resolved: [WebURL] = []
    private let plainBase: PlainReference.Base
    private let queryEncoding: URLQueryEncoding
    private let arena: [UInt8]
    private var entries: [Entry] = []

    /// - Parameter arena: The references that `append` will name.
    package init(
        base: WebURL, queryEncoding: URLQueryEncoding = .utf8, arena: [UInt8] = [], capacity: Int = 0
    ) {
        self.base = base
        self.queryEncoding = queryEncoding
        self.arena = arena
        plainBase = PlainReference.Base(base)
        entries.reserveCapacity(capacity)
    }

    // MARK: Building

    /// Adds the reference at `range` of the arena. Returns about the length of its URL, or nil, adding
    /// nothing, if it is no http or https URL.
    mutating func append(_ range: Range<Int>, kind: PageLink.Kind, nofollow: Bool) -> Int? {
        let plain = PlainReference(range, in: arena.span, base: plainBase)
        if let plain, range.upperBound <= UInt32.max {
            let target = Target.plain(plain, start: UInt32(range.lowerBound), end: UInt32(range.upperBound))
            entries.append(Entry(target: target, kind: kind, nofollow: nofollow))
            return Int(plain.prefixCount) + range.count - Int(plain.start)
        }
        // Why a reference is no http URL is of no use to a crawl; how many there are is.
        guard let url = try? parse(range) else { return nil }
        entries.append(Entry(target: .resolved(UInt32(resolved.count)), kind: kind, nofollow: nofollow))
        resolved.append(url)
        return url.href.utf8.count
    }

    package mutating func prepend(_ link: PageLink) {
        let target = Target.resolved(UInt32(resolved.count))
        entries.insert(Entry(target: target, kind: link.kind, nofollow: link.nofollow), at: 0)
        resolved.append(link.url)
    }

    mutating func removeLast() {
        if case .resolved = entries.removeLast().target { resolved.removeLast() }
    }

    // MARK: Reading

    package var startIndex: Int { 0 }
    package var endIndex: Int { entries.count }

    /// Complexity: parses the URL of a plain reference.
    package subscript(index: Int) -> PageLink {
        let entry = entries[index]
        return PageLink(
            url: url(entry.target, withFragment: true), kind: entry.kind, nofollow: entry.nofollow)
    }

    /// The URL of a link. That of a plain reference comes without its fragment.
    package func target(at index: Int) -> WebURL { url(entries[index].target, withFragment: false) }

    /// The URLs of the plain references under the default canonicalization, one after the other, and where
    /// each link's ends. Other links take no bytes. These URLs have the host of `base`.
    package func plainURLs() -> (bytes: [UInt8], ends: [UInt32]) {
        var total = 0
        let ends = entries.map { entry in
            if case .plain(let plain, _, _) = entry.target, total < 1 << 30 {
                total += Int(plain.prefixCount) + Int(plain.end - plain.start)
            }
            return UInt32(total)
        }
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: total) { buffer, count in
            func append(_ part: Span<UInt8>) {
                let target = unsafe UnsafeMutableRawBufferPointer(
                    UnsafeMutableBufferPointer(rebasing: buffer[count...]))
                unsafe part.withUnsafeBytes { unsafe target.copyMemory(from: $0) }
                count += part.count
            }
            for entry in entries where count < total {
                guard case .plain(let plain, let offset, _) = entry.target else { continue }
                append(plainBase.bytes.span.extracting(first: Int(plain.prefixCount)))
                append(arena.span.extracting(Int(offset) + Int(plain.start)..<Int(offset) + Int(plain.end)))
            }
        }
        return (bytes, ends)
    }

    private func parse(_ range: Range<Int>) throws(URLError) -> WebURL {
        try WebURL(utf8: arena.span.extracting(range), base: base, queryEncoding: queryEncoding)
    }

    private func url(_ target: Target, withFragment: Bool) -> WebURL {
        switch target {
        case .resolved(let index): return resolved[Int(index)]
        case .plain(let plain, let start, let end):
            let range = Int(start)..<(withFragment ? Int(end) : Int(start) + Int(plain.end))
            do {
                return try parse(range)
            } catch {
                preconditionFailure("a plain reference does not resolve: \(error)")
            }
        }
    }
}

/// What one pass over a page finds: `PageFacts` whose links are not all resolved yet.
package struct PageScan: Sendable {
    /// Without its links.
    package var summary: PageFacts
    package var links: PageLinks

    package init(summary: PageFacts, links: PageLinks) {
        self.summary = summary
        self.links = links
    }

    package var facts: PageFacts {
        var facts = summary
        facts.links = Array(links)
        return facts
    }
}
