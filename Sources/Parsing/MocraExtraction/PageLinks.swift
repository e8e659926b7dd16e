package import MocraFastPath
internal import Synchronization

/// The links of a page in document order, each of which is a valid http or https URL.
///
/// Shape: a plain reference (`PlainReference`) stays bytes in an arena until its URL is asked for, and so
/// does an absolute URL that is known to be valid. Others are resolved when they are added.
///
/// Guard of `@unchecked Sendable`: only its builder changes it, before it is shared.
package final class PageLinks: @unchecked Sendable, RandomAccessCollection {
    private enum Target: Sendable {
        /// A plain reference, whose whole text is in the arena.
        case plain(PlainReference, start: UInt32, end: UInt32)
        /// An index into `resolved`.
        case resolved(UInt32)
    }

    private enum Other: Sendable {
        case parsed(WebURL)
        /// A range of the arena.
        case serialized(Range<Int>)
    }

    private struct Entry: Sendable {
        let target: Target
        let kind: PageLink.Kind
        let nofollow: Bool
        var isRepeat: Bool = false
    }

    package let base: WebURL
    /// The links that are not plain, and their URLs once those have been asked for.
    private var others: [Other] = []
    private let otherURLs = Mutex<[WebURL]>([])
    /// If true, a link leads to another path on the host of `base`.
    package private(set) var leavesBase: Bool = false
    package private(set) var hasNofollow: Bool = false
    private var linksToBase: Bool = false
    private let plainBase: PlainReference.Base
    private let queryEncoding: URLQueryEncoding
    private let arena: [UInt8]
    private var entries: [Entry] = []

    /// - Parameter arena: The bytes of all references. `append` takes ranges of it.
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
    @inline(__always)
    func append(_ range: Range<Int>, kind: PageLink.Kind, nofollow: Bool) -> Int? {
        if nofollow { hasNofollow = true }
        let arena = arena
        let plain = PlainReference(range, in: arena.span, base: plainBase)
        if let plain, range.upperBound <= UInt32.max {
            let target = Target.plain(plain, start: UInt32(range.lowerBound), end: UInt32(range.upperBound))
            let isBase = plain.start == plain.end && plain.prefixCount == plainBase.bytes.count
            let isRepeat = isBase && exchange(&linksToBase, with: true)
            if plain.count != plainBase.bytes.count { leavesBase = true }
            entries.append(Entry(target: target, kind: kind, nofollow: nofollow, isRepeat: isRepeat))
            return Int(plain.prefixCount) + range.count - Int(plain.start)
        }
        return append(parsing: range, kind: kind, nofollow: nofollow)
    }

    @inline(never)
    private func append(parsing range: Range<Int>, kind: PageLink.Kind, nofollow: Bool) -> Int? {
        let arena = arena
        if arena.span.extracting(range).isSerializedURL(in: queryEncoding) {
            append(.serialized(range), kind: kind, nofollow: nofollow)
            return range.count
        }
        // A crawl only counts invalid references, so the error is dropped.
        guard let url = try? parse(range) else { return nil }
        append(.parsed(url), kind: kind, nofollow: nofollow)
        return url.href.utf8.count
    }

    private func append(_ other: Other, kind: PageLink.Kind, nofollow: Bool) {
        if nofollow { hasNofollow = true }
        entries.append(Entry(target: .resolved(UInt32(others.count)), kind: kind, nofollow: nofollow))
        others.append(other)
    }

    package func prepend(_ link: PageLink) {
        let target = Target.resolved(UInt32(others.count))
        entries.insert(Entry(target: target, kind: link.kind, nofollow: link.nofollow), at: 0)
        others.append(.parsed(link.url))
    }

    func removeLast() {
        if case .resolved = entries.removeLast().target { others.removeLast() }
    }

    // MARK: Reading

    /// The URLs of the links that are not plain. Complexity: parses some of them, the first time.
    package var resolved: [WebURL] {
        guard !others.isEmpty else { return [] }
        return otherURLs.withLock { urls in
            guard urls.count != others.count else { return urls }
            urls = others.map { other in
                switch other {
                case .parsed(let url): url
                case .serialized(let range): parse(valid: range)
                }
            }
            return urls
        }
    }

    package var startIndex: Int { 0 }
    package var endIndex: Int { entries.count }

    /// Complexity: parses the URL of a plain reference.
    package subscript(index: Int) -> PageLink {
        let entry = entries[index]
        return PageLink(
            url: url(entry.target, withFragment: true), kind: entry.kind, nofollow: entry.nofollow)
    }

    /// The links whose `nofollow` passes the test. Plain references stay bytes.
    package func filtered(byNofollow isKept: (Bool) -> Bool) -> PageLinks {
        guard !entries.allSatisfy({ isKept($0.nofollow) }) else { return self }
        let kept = PageLinks(base: base, queryEncoding: queryEncoding, arena: arena)
        for entry in entries where isKept(entry.nofollow) {
            switch entry.target {
            case .plain(_, let start, let end):
                _ = kept.append(Int(start)..<Int(end), kind: entry.kind, nofollow: entry.nofollow)
            case .resolved(let index):
                kept.append(others[Int(index)], kind: entry.kind, nofollow: entry.nofollow)
            }
        }
        return kept
    }

    /// The `nofollow` links to the host of `base` whose text passes the test. Only those are parsed.
    package func nofollowLinks(onOwnHostWhere isWanted: (Span<UInt8>) -> Bool) -> [WebURL] {
        let arena = arena
        var found: [WebURL] = []
        for entry in entries where entry.nofollow {
            switch entry.target {
            case .plain(_, let start, let end):
                guard isWanted(arena.span.extracting(Int(start)..<Int(end))) else { continue }
            case .resolved(let index):
                let href: String = resolved[Int(index)].href
                guard resolved[Int(index)].hasHost(of: base), isWanted(href.utf8.span) else { continue }
            }
            found.append(url(entry.target, withFragment: false))
        }
        return found
    }

    /// The URL of a link. That of a plain reference comes without its fragment.
    package func target(at index: Int) -> WebURL { url(entries[index].target, withFragment: false) }

    /// True for some of the links that differ from an earlier one only in their fragment.
    package func isRepeat(at index: Int) -> Bool { entries[index].isRepeat }

    /// The concatenated URLs of the plain references, canonicalized by the default rules, and each link's end
    /// offset in them. Repeats and other links take no bytes. These URLs have the host of `base`.
    package func plainURLs() -> (bytes: [UInt8], ends: [UInt32]) {
        let entries = entries
        let arena = arena
        let base = plainBase.bytes
        var total = 0
        let ends = entries.map { entry in
            if case .plain(let plain, _, _) = entry.target, !entry.isRepeat, total < 1 << 30 {
                total += plain.count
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
            for entry in entries where count < total && !entry.isRepeat {
                guard case .plain(let plain, let offset, _) = entry.target else { continue }
                append(base.span.extracting(first: Int(plain.prefixCount)))
                append(arena.span.extracting(Int(offset) + Int(plain.start)..<Int(offset) + Int(plain.end)))
            }
        }
        return (bytes, ends)
    }

    private func parse(_ range: Range<Int>) throws(URLError) -> WebURL {
        let arena = arena
        return try WebURL(utf8: arena.span.extracting(range), base: base, queryEncoding: queryEncoding)
    }

    private func url(_ target: Target, withFragment: Bool) -> WebURL {
        switch target {
        case .resolved(let index): return resolved[Int(index)]
        case .plain(let plain, let start, let end):
            return parse(valid: Int(start)..<(withFragment ? Int(end) : Int(start) + Int(plain.end)))
        }
    }

    private func parse(valid range: Range<Int>) -> WebURL {
        do {
            return try parse(range)
        } catch {
            preconditionFailure("a reference that was found valid does not resolve: \(error)")
        }
    }
}

/// What one pass over a page finds: `PageFacts` whose links are not all resolved yet.
package final class PageScan: Sendable {
    /// The page's facts, with `links` left empty.
    package let summary: PageFacts
    package let links: PageLinks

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
