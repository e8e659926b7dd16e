package import MocraFastPath

/// Which responses are saved as files, and where.
package struct FileSaving: Sendable {
    /// How much of a body tells its type.
    private static let headBytes: Int = 16
    private static let markupHeadBytes: Int = 512

    /// One entry of `types`.
    typealias WantedType = (name: String, types: FileTypes)

    /// What the rules make of one response.
    package struct Choice: Sendable {
        package let type: ContentType?
        let signature: String?
        let name: FileName
        /// The name whose extension counts: `name`, or the link's if a redirect's target has none.
        let typedName: FileName
        let hasType: Bool
        /// The first of `patterns` that matches.
        let pattern: TextPattern?
        package let isSaved: Bool
    }

    package var directory: String
    /// Nil: every type but HTML.
    package var types: FileTypes? {
        didSet {
            wantedTypes = (types?.names ?? []).compactMap { name in FileTypes([name]).map { (name, $0) } }
            takesPages = types?.touches(group: "html") == true
        }
    }
    private(set) var wantedTypes: [WantedType] = []
    private var takesPages: Bool = false
    /// If there are any, the URL must match one.
    package var patterns: [TextPattern] = []
    /// Types that are saved whatever `types` and `patterns` say.
    package var assetTypes: FileTypes?
    /// Whether every response is saved. That includes a page, unless it stands in for a file.
    package var savesAll = false
    /// Whether a site crawl fetches the wanted files that it links to on other hosts.
    package var leavesScope: Bool = true
    /// The extension that all files have in a tar shard. Nil gives each its own.
    package var memberExtension: String?
    /// Set by `forFetch`: whether a page would be the wrong result, the URLs that have redirected, and what
    /// was chosen for a streamed body.
    private var expectsFile: Bool = false
    private var redirectChain: [WebURL] = []
    private var streamed: CallbackSlot<Choice>?
    /// Whether files go to the run's tar shards. `directory` then only holds large ones while they download.
    package var fillsShards: Bool = false

    package init(directory: String) { self.directory = directory }

    /// Whether an HTML page with this `Content-Disposition` may be saved.
    package func mayTakePage(at url: WebURL, disposition: @autoclosure () -> String?) -> Bool {
        takesPages || savesAll && (!expectsFile || Self.namesPage(disposition(), at: url))
    }

    /// The rules of kind `saveType` that it counts.
    package var typeRules: [String] { savesAll ? [] : types?.names ?? ["*"] }

    /// The rules for one fetch. They remember its choice, because a saved body's first bytes are not kept.
    package func forFetch(after redirectChain: [WebURL], expectingFile: @autoclosure () -> Bool) -> FileSaving
    {
        var saving = self
        saving.redirectChain = redirectChain
        saving.streamed = CallbackSlot()
        saving.expectsFile = savesAll && expectingFile()
        return saving
    }

    /// Whether a `Content-Disposition` offers the response as an HTML file.
    package static func namesPage(_ disposition: String?, at url: WebURL) -> Bool {
        disposition?.lowercased().contains("filename") == true
            && FileName(url, type: nil, disposition: disposition).impliedType?.isHTML == true
    }

    package static func type(
        declaredAs field: String?, head: [UInt8], of url: WebURL? = nil, disposition: String? = nil
    ) -> ContentType? {
        let declared = field.flatMap(ContentType.parse)
        let identified = ContentType.identified(by: head, declaredAs: declared) {
            url.flatMap { FileName($0, type: nil, disposition: disposition).ending }
        }
        if let identified { return identified }
        return unsafe ContentType.of(body: head.span.bytes, declaredAs: declared)
    }

    /// Whether a body that begins like this cannot be a file whose type `promisesBinaryFile`.
    package static func isNoFile(_ head: RawSpan) -> Bool {
        head.byteCount == 0 || ContentType.of(body: head, declaredAs: nil)?.isHTML == true
    }

    /// Whether enough of a body has arrived to tell its type.
    static func tellsType(_ head: [UInt8]) -> Bool {
        let first: UInt8? = head.first { !ASCII.isWhitespace($0) && ![0xEF, 0xBB, 0xBF].contains($0) }
        return head.count >= (first ?? UInt8(ascii: "<") == UInt8(ascii: "<") ? markupHeadBytes : headBytes)
    }

    /// Nil if the response has no whole body.
    package func choice(for response: borrowing Response) -> Choice? {
        if response.download.savedFile != nil, let choice = streamed?.callback { return choice }
        return choice(
            for: response.url, after: response.redirectChain, status: response.status,
            head: Self.head(of: response)
        ) { Self.header($0, of: response) }
    }

    private func choice(
        for url: WebURL, after chain: [WebURL], status: Int, head: [UInt8], header: (String) -> String?
    ) -> Choice? {
        // Other successful responses have no body, or only a part of one.
        guard status == 200 || status == 203 else { return nil }
        let disposition = header("content-disposition")
        let type = Self.type(
            declaredAs: header("content-type"), head: head, of: url, disposition: disposition)
        guard type?.isHTML != true || mayTakePage(at: url, disposition: disposition) else { return nil }
        let name = FileName(url, type: type, disposition: disposition)
        let link: WebURL? = name.ending == nil ? chain.first : nil
        let linked: FileName? = link.map { FileName($0, type: nil, disposition: nil) }
        let typedName: FileName = linked?.ending == nil ? name : linked ?? name
        let signature: String? = types == nil ? nil : PayloadType.signature(of: head)
        let hasType = types?.contains(type, name: typedName, signature: signature) ?? (type?.isHTML != true)
        let pattern = hasType ? pattern(for: url, after: chain) : nil
        let isChosen = hasType && (patterns.isEmpty || pattern != nil)
        return Choice(
            type: type, signature: signature, name: name, typedName: typedName, hasType: hasType,
            pattern: pattern,
            isSaved: savesAll || isChosen || assetTypes?.contains(type, name: name) == true)
    }

    /// The first pattern that matches the URL, or the link that has redirected to it.
    private func pattern(for url: WebURL, after chain: [WebURL]) -> TextPattern? {
        patterns.first { pattern in
            pattern.firstMatch(in: url.href) != nil
                || chain.first.flatMap { pattern.firstMatch(in: $0.href) } != nil
        }
    }

    /// The counts for one response.
    package func counts(of choice: Choice, at url: WebURL) -> [RuleCount] {
        func count(_ kind: RuleCount.Kind, _ rule: String?) -> RuleCount {
            RuleCount(
                kind: kind, rule: rule ?? "", matched: rule == nil ? 0 : 1, refused: rule == nil ? 1 : 0,
                example: url.href)
        }
        guard !savesAll else { return [] }
        guard choice.isSaved else { return [count(choice.hasType ? .saveMatch : .saveType, nil)] }
        let wanted: [String] = wantedTypes.filter {
            $0.types.contains(choice.type, name: choice.typedName, signature: choice.signature)
        }.map(\.name)
        return (types == nil ? ["*"] : wanted).map { count(.saveType, $0) }
            + (choice.pattern.map { [count(.saveMatch, $0.description)] } ?? [])
    }

    /// A writer for the body; nil if it is not to be saved.
    ///
    /// - Parameters:
    ///   - chain: The URLs that have redirected to it. Nil for those of `forFetch`.
    ///   - head: The first bytes of the body.
    func writer(
        for url: WebURL, after chain: [WebURL]? = nil, status: Int, head: [UInt8], header: (String) -> String?
    ) -> FileWriter? {
        let chain: [WebURL] = chain ?? redirectChain
        guard let choice = choice(for: url, after: chain, status: status, head: head, header: header),
            choice.isSaved,
            unsafe choice.type?.promisesBinaryFile != true || !Self.isNoFile(head.span.bytes)
        else { return nil }
        streamed?.callback = choice
        let name = choice.name
        // Some servers declare a .gz file's own compression as its encoding, which the client has removed.
        let isDecoded =
            header("content-encoding")?.contains("gzip") == true && !head.starts(with: [0x1F, 0x8B])
        return FileWriter(in: directory, name: isDecoded ? name.decompressed : name, defersPublishing: true)
    }

    /// Whether a file that a feed or sitemap names is worth fetching. Its response decides in the end.
    package func mayTake(_ url: WebURL, declaredAs declared: String) -> Bool {
        let url = url.foldingSpelling
        guard patterns.isEmpty || patterns.contains(where: { $0.firstMatch(in: url.href) != nil }) else {
            return false
        }
        guard let types, let type = ContentType.parse(declared), type.essence != ContentType.binary else {
            return true
        }
        return types.touches(group: String(type.essence.prefix { $0 != "/" }))
            || types.contains(type, name: FileName(url, type: type, disposition: nil))
    }

    /// Whether links to other hosts are fetched if `showsWantedFile`.
    var takesLinkedFiles: Bool { leavesScope && (types != nil || !patterns.isEmpty) }

    /// Whether a link's URL shows that it leads to a wanted file, by its extension or by a pattern.
    package func showsWantedFile(_ url: WebURL) -> Bool {
        // Most links to other hosts end here.
        guard !patterns.isEmpty || url.path.utf8.suffix(11).contains(UInt8(ascii: ".")),
            case let url = url.foldingSpelling,
            patterns.isEmpty || matchesOwnAddress(of: url)
        else { return false }
        let name = FileName(url, type: nil, disposition: nil)
        let type = name.impliedType
        guard type?.isHTML != true else { return false }
        return types?.contains(type, name: name) != false || !patterns.isEmpty && type == nil
    }

    /// A query that holds another URL, as that of a share link does, says nothing about the link's own.
    private func matchesOwnAddress(of url: WebURL) -> Bool {
        guard patterns.contains(where: { $0.firstMatch(in: url.href) != nil }) else { return false }
        guard let query = url.query, query.contains("//") || query.uppercased().contains("%2F%2F") else {
            return true
        }
        let address: String = String(url.href.prefix { $0 != "?" })
        return patterns.contains { $0.firstMatch(in: address) != nil }
    }

    /// Whether the target of a redirect may be a wanted file, as far as the URLs tell.
    func mayBeWantedFile(_ url: WebURL, after chain: [WebURL]) -> Bool {
        // A folder is a page, unless it is named like a record, as `/file/4/` is.
        let isFolder: Bool =
            url.path.hasSuffix("/")
            && url.path.split(separator: "/").last?.contains(where: \.isNumber) != true
        guard url.query != nil || !isFolder,
            patterns.isEmpty || pattern(for: url, after: chain) != nil
        else { return false }
        let name = FileName(url, type: nil, disposition: nil)
        guard let type = name.impliedType else { return true }
        return !type.isHTML && types?.contains(type, name: name) != false
    }

    /// Why a successful response was not saved.
    package func failure(toSave response: borrowing Response) -> FetchFailure {
        let choice = choice(for: response)
        let message: String =
            if response.status != 200, response.status != 203 {
                "the server returned status \(response.status)"
            } else if let choice, !choice.isSaved, choice.hasType {
                "the URL does not match --save-match"
            } else if let choice, !choice.isSaved {
                "the file's type is \(choice.type?.essence ?? "unknown"), which --save-type does not accept"
            } else if choice == nil {
                "the response is an HTML page, and not a file"
            } else {
                "the response was truncated"
            }
        return FetchFailure(kind: .decode, message: message, isRetryable: false)
    }

    /// The response's file. A body that was not streamed, such as one from the cache, is written now.
    package func file(of response: borrowing Response, patience: UploadPatience? = nil)
        async throws(OutputFailure)
        -> SavedFile?
    {
        if let file = response.savedCopy { return file }
        guard !fillsShards, let file = try await body(of: response, patience: patience) else { return nil }
        do {
            return try await FileWriter.publish(file)
        } catch {
            throw .file(error)
        }
    }

    /// As `file`, but a local one is still `unpublished`.
    package func body(of response: borrowing Response, patience: UploadPatience? = nil)
        async throws(OutputFailure)
        -> SavedFile?
    {
        if let file = response.download.savedFile { return file }
        guard !response.isTruncated, response.download.spool == nil else { return nil }
        let head = Self.head(of: response)
        guard
            let writer = writer(
                for: response.url, after: response.redirectChain, status: response.status, head: head,
                header: { Self.header($0, of: response) })
        else { return nil }
        do {
            return try await writer.finish(with: response.bodyCopy(), patience: patience)
        } catch {
            throw .file(error)
        }
    }

    private static func header(_ name: String, of response: borrowing Response) -> String? {
        name == "content-type" ? response.download.typeField : response.header(name)
    }

    private static func head(of response: borrowing Response) -> [UInt8] {
        response.withBody { body in unsafe body.withUnsafeBytes { unsafe Array($0.prefix(512)) } }
    }
}

/// A step could not write to the disk. This ends the run, and the page stays queued.
package enum OutputFailure: Error, CustomStringConvertible {
    case file(SinkError)
    case index(StoreError)

    package var description: String {
        switch self {
        case .file(let error): error.description
        case .index(let error): error.description
        }
    }
}
