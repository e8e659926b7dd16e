import MocraFastPath

/// Which responses are saved as files, and where.
package struct FileSaving: Sendable {
    private static let binary: String = "application/octet-stream"
    /// How much of a body tells its type.
    private static let headBytes: Int = 8
    private static let markupHeadBytes: Int = 512

    /// One entry of `types`.
    typealias WantedType = (name: String, types: FileTypes)

    /// What the rules make of one response.
    struct Choice {
        let type: ContentType?
        let name: FileName
        let hasType: Bool
        /// The first of `patterns` that matches.
        let pattern: TextPattern?
        let isSaved: Bool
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
    /// Whether every response is saved, pages included.
    var savesAll = false
    /// Whether files go to the run's tar shards. `directory` then only holds large ones while they download.
    package var fillsShards: Bool = false

    package init(directory: String) { self.directory = directory }

    var mayTakePages: Bool { savesAll || takesPages }

    /// The rules of kind `saveType` that it counts.
    var typeRules: [String] { savesAll ? [] : types?.names ?? ["*"] }

    static func type(declaredAs declared: String?, head: [UInt8]) -> ContentType? {
        let type = unsafe ContentType.of(
            body: head.span.bytes, declaredAs: declared.flatMap(ContentType.parse))
        return type?.essence ?? binary == binary ? .sniffed(fileStartingWith: head) ?? type : type
    }

    /// Whether a body that begins like this cannot be a file whose type `promisesBinaryFile`.
    static func isNoFile(_ head: RawSpan) -> Bool {
        head.byteCount == 0 || ContentType.of(body: head, declaredAs: nil)?.isHTML == true
    }

    /// Whether enough of a body has arrived to tell its type.
    static func tellsType(_ head: [UInt8]) -> Bool {
        let first: UInt8? = head.first { !ASCII.isWhitespace($0) && ![0xEF, 0xBB, 0xBF].contains($0) }
        return head.count >= (first ?? UInt8(ascii: "<") == UInt8(ascii: "<") ? markupHeadBytes : headBytes)
    }

    /// Nil if the response has no whole body.
    func choice(for response: borrowing Response) -> Choice? {
        choice(for: response.url, status: response.status, head: Self.head(of: response)) {
            Self.header($0, of: response)
        }
    }

    private func choice(for url: WebURL, status: Int, head: [UInt8], header: (String) -> String?) -> Choice? {
        // Other successful responses have no body, or only a part of one.
        guard status == 200 || status == 203 else { return nil }
        let type = Self.type(declaredAs: header("content-type"), head: head)
        guard type?.isHTML != true || mayTakePages else { return nil }
        let name = FileName(url, type: type, disposition: header("content-disposition"))
        let hasType = types?.contains(type, name: name) ?? (type?.isHTML != true)
        let pattern = hasType ? patterns.first { $0.firstMatch(in: url.href) != nil } : nil
        let isChosen = hasType && (patterns.isEmpty || pattern != nil)
        return Choice(
            type: type, name: name, hasType: hasType, pattern: pattern,
            isSaved: savesAll || isChosen || assetTypes?.contains(type, name: name) == true)
    }

    /// The counts for one response.
    func counts(of choice: Choice, at url: WebURL) -> [RuleCount] {
        func count(_ kind: RuleCount.Kind, _ rule: String?) -> RuleCount {
            RuleCount(
                kind: kind, rule: rule ?? "", matched: rule == nil ? 0 : 1, refused: rule == nil ? 1 : 0,
                example: url.href)
        }
        guard !savesAll else { return [] }
        guard choice.isSaved else { return [count(choice.hasType ? .saveMatch : .saveType, nil)] }
        let wanted: [String] = wantedTypes.filter { $0.types.contains(choice.type, name: choice.name) }.map(
            \.name)
        return (types == nil ? ["*"] : wanted).map { count(.saveType, $0) }
            + (choice.pattern.map { [count(.saveMatch, $0.description)] } ?? [])
    }

    /// A writer for the body; nil if it is not to be saved.
    ///
    /// - Parameter head: The first bytes of the body.
    func writer(for url: WebURL, status: Int, head: [UInt8], header: (String) -> String?) -> FileWriter? {
        guard let choice = choice(for: url, status: status, head: head, header: header), choice.isSaved,
            unsafe choice.type?.promisesBinaryFile != true || !Self.isNoFile(head.span.bytes)
        else { return nil }
        let name = choice.name
        // Some servers declare a .gz file's own compression as its encoding, which the client has removed.
        let isDecoded =
            header("content-encoding")?.contains("gzip") == true && !head.starts(with: [0x1F, 0x8B])
        return FileWriter(in: directory, name: isDecoded ? name.decompressed : name, defersPublishing: true)
    }

    /// Whether a file that a feed or sitemap names is worth fetching. Its response decides in the end.
    func mayTake(_ url: WebURL, declaredAs declared: String) -> Bool {
        let url = url.foldingSpelling
        guard patterns.isEmpty || patterns.contains(where: { $0.firstMatch(in: url.href) != nil }) else {
            return false
        }
        guard let types, let type = ContentType.parse(declared), type.essence != Self.binary else {
            return true
        }
        return types.touches(group: String(type.essence.prefix { $0 != "/" }))
            || types.contains(type, name: FileName(url, type: type, disposition: nil))
    }

    /// The response's file. A body that was not streamed, such as one from the cache, is written now.
    func file(of response: borrowing Response, patience: UploadPatience? = nil) async throws(OutputFailure)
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
    func body(of response: borrowing Response, patience: UploadPatience? = nil) async throws(OutputFailure)
        -> SavedFile?
    {
        if let file = response.download.savedFile { return file }
        guard !response.isTruncated, response.download.spool == nil else { return nil }
        let head = Self.head(of: response)
        guard
            let writer = writer(
                for: response.url, status: response.status, head: head,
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
