package import MocraFastPath

/// Records what a link check needs: every reference of every page, and the result of every URL.
/// `LinkReport` joins the two after the crawl, so their order does not matter.
///
/// ```
/// table log:   target URL | 0 | fragment | 0 | referring page  →  kind of reference
/// table tasks: URL                                             →  LinkResult
/// ```
package struct LinkRecorder: Sendable {
    static let references = StoreTable.log
    static let results = StoreTable.tasks

    /// Stands for the referring page of a seed URL.
    private static let seedReferrer = "(seed)"

    let index: SiteIndex
    private let canonicalization: URLCanonicalization

    package init(index: SiteIndex, canonicalization: URLCanonicalization) {
        (self.index, self.canonicalization) = (index, canonicalization)
    }

    func recordLinks(of response: borrowing Response, assets: SiteAssets) async throws(OutputFailure) {
        let page = response.url.href
        var batch = StoreBatch()
        var key: [UInt8] = []
        func add(_ target: String, fragment: Substring = "", kind: String) {
            Self.setKey(&key, target, fragment: fragment, on: page)
            unsafe batch.put(Self.references, key.span.bytes, kind.utf8.span.bytes)
        }
        for link in response.scan.links {
            add(canonical(link.url), fragment: link.url.fragment ?? "", kind: "link")
        }
        for reference in Self.malformedLinks(of: response) {
            add(HumanText.printable(reference), kind: "link")
        }
        for (asset, url) in assets.found {
            add(url.map(canonical) ?? HumanText.printable(asset.reference), kind: asset.kind.rawValue)
        }
        if !batch.isEmpty { try await write(batch) }
    }

    /// Makes seeds part of the report, even those that are never fetched.
    func recordSeeds(_ urls: [WebURL]) async throws(OutputFailure) {
        var batch = StoreBatch()
        for url in urls {
            batch.put(Self.references, Self.key(canonical(url), on: Self.seedReferrer), Array("link".utf8))
        }
        try await write(batch)
    }

    @inline(never)
    func recordResult(of response: borrowing Response, _ context: ParseContext) async throws(OutputFailure) {
        let result: LinkResult
        if context.notes[.responseReading]?.standIn == .botCheck {
            result = .failed(.blocked, message: "a bot challenge with status \(response.status)")
        } else if let failure = response.failure {
            result =
                failure == .unrenewed(status: response.status)
                ? .unrenewed(status: response.status) : .failed(failure.kind, message: failure.message)
        } else if let target = response.redirectTarget {
            result = .redirect(to: target.href)
        } else if response.isSuccess, response.isHTML {
            let document = response.document
            let names = document.css("[id]::attr(id)").texts + document.css("a[name]::attr(name)").texts
            // Scripts may add anchors. On the crawled site, that is for its owner to judge.
            let mayHaveMore = response.isTruncated || !context.isInScope && !document.css("script").isEmpty
            let isComplete = response.takeExtractionFault() == nil && !mayHaveMore
            result = .page(anchors: Set(names.map(LinkResult.hash)), isComplete: isComplete)
        } else {
            result = .status(response.status)
        }
        try await record(result, for: response.url, context)
    }

    /// Records a URL's result, and its referrer unless a page has, as for an entry of a sitemap or seed list.
    func record(_ result: LinkResult, for url: WebURL, _ context: ParseContext) async throws(OutputFailure) {
        let origin = Self.key(
            (context.redirectChain.first ?? url).href, on: context.parent?.href ?? Self.seedReferrer)
        try await index.use { store throws(StoreError) in
            var batch = StoreBatch()
            batch.put(Self.results, Array(url.href.utf8), result.row)
            if try store.value(Self.references, origin) == nil {
                batch.put(Self.references, origin, Array("link".utf8))
            }
            try store.write(batch, durably: false)
        }
    }

    private static func key(_ target: String, on page: String) -> [UInt8] {
        var key: [UInt8] = []
        setKey(&key, target, fragment: "", on: page)
        return key
    }

    private static func setKey(_ key: inout [UInt8], _ target: String, fragment: Substring, on page: String) {
        key.removeAll(keepingCapacity: true)
        key.append(text: target)
        key.append(0)
        if !fragment.isEmpty { key.append(text: String(fragment)) }
        key.append(0)
        key.append(text: page)
    }

    private func write(_ batch: StoreBatch) async throws(OutputFailure) {
        try await index.use { store throws(StoreError) in try store.write(batch, durably: false) }
    }

    private func canonical(_ url: WebURL) -> String {
        url.withoutCredentials.canonicalized(canonicalization).href
    }

    /// The links that are meant for the web, but are no URLs.
    private static func malformedLinks(of response: borrowing Response) -> [String] {
        guard response.scan.summary.skippedLinks > 0 else { return [] }
        let document = response.document
        let references = document.css("a[href]::attr(href)").texts
        // `SiteAssets` has reported a page that is too costly to search.
        _ = response.takeExtractionFault()
        return references.filter {
            PageAsset.foreignScheme(of: $0[...].trimmed) == nil && document.resolve($0) == nil
        }
    }
}

/// How the fetch of a URL ended.
enum LinkResult: Sendable {
    /// An HTML page, with hashes of its anchors' names.
    case page(anchors: Set<UInt64>, isComplete: Bool)
    case redirect(to: String)
    /// Any other response.
    case status(Int)
    case failed(ErrorKind, message: String)
    /// The refusal of a signed URL that may have expired.
    case unrenewed(status: Int)

    static func hash(_ anchor: String) -> UInt64 { URLFingerprint(anchor.utf8.span).low }

    var row: [UInt8] {
        var writer = RowWriter()
        switch self {
        case .page(let anchors, let isComplete):
            writer.byte(isComplete ? 1 : 2)
            for anchor in anchors { writer.sortable(anchor) }
        case .redirect(let target):
            writer.byte(3)
            writer.text(target)
        case .status(let status):
            writer.byte(4)
            writer.number(status)
        case .failed(let kind, let message):
            writer.byte(5)
            writer.text(kind.rawValue)
            writer.text(message)
        case .unrenewed(let status):
            writer.byte(6)
            writer.number(status)
        }
        return writer.bytes
    }

    init(row: RawSpan) throws(RowError) {
        var reader = RowReader(row)
        switch try reader.byte() {
        case let tag where tag == 1 || tag == 2:
            var anchors: Set<UInt64> = []
            while !reader.isAtEnd { anchors.insert(try reader.sortable64()) }
            self = .page(anchors: anchors, isComplete: tag == 1)
        case 3: self = .redirect(to: try reader.text())
        case 4: self = .status(try reader.count())
        case 5:
            self = .failed(ErrorKind(rawValue: try reader.text()) ?? .internal, message: try reader.text())
        case 6: self = .unrenewed(status: try reader.count())
        default: throw RowError(reason: "an unknown link result", offset: 0)
        }
    }
}
