import MocraFastPath

/// The built-in step that fetches the files of items' `file` fields.
///
/// An item travels in the request for its next file, and is emitted after the last. It is therefore stored,
/// retried and sharded like any request. Its JSON has `\nURL\n` in place of each file that is still to come.
struct DeclaredFiles: Sendable {
    static let key: NodeKey = "item_files"

    private static let itemNote: RequestNote<String> = RequestNote(.fileItem)
    static let pageNote: RequestNote<String> = RequestNote(.filePage)
    private static let stepNote: RequestNote<String> = RequestNote(.fileStep)
    /// The most files per item. Each request repeats the item, so the cost grows quadratically.
    private static let filesMax = 1_000

    private let saving: FileSaving
    private var template = DeclaredRequest()
    /// The step that makes the items, if it has its own sinks or `item_key`.
    private var step: String?

    /// - Parameter headers: The module's.
    init(directory: String, headers: [DeclaredRequest.Member], trustedOrigins: TrustedOrigins) {
        var saving = FileSaving(directory: directory)
        saving.savesAll = true
        self.saving = saving
        template.headers = headers.filter { $0.value.inputs.isEmpty }
        template.trustedOrigins = trustedOrigins
    }

    /// A copy whose items go to the sinks of `node`, although this step emits them.
    func routed(as node: DeclaredNode) -> DeclaredFiles {
        var files = self
        files.step = node.sinks == nil && node.itemKey == nil ? nil : node.key.name
        return files
    }

    /// Emits an item, or requests its first file. Outside a crawl, the files remain URLs.
    func emit(
        _ values: [DeclaredValue], of fields: [DeclaredField], on page: WebURL,
        _ context: ParseContext, to output: inout NodeOutput
    ) throws {
        var writer = JSONWriter()
        var count = 0
        func write(file value: DeclaredValue) {
            // A field's default need not be a URL.
            guard context.isCrawling, case .text(let text) = value, let url = try? WebURL(text) else {
                return writer.value(value)
            }
            count += 1
            guard count > Self.filesMax else { return writer.raw(Array("\n\(url.href)\n".utf8).span) }
            let failure = FetchFailure(
                kind: .budget, message: "the item has more than \(Self.filesMax) files", isRetryable: false)
            writer.value(Outcome(url: url.href, result: .failure(failure)))
            output.warn(.fileFailed(url.href, failure))
        }
        writer.beginObject()
        for (field, value) in zip(fields, values) {
            writer.key(field.name)
            if !field.isFile {
                writer.value(value)
            } else if field.kind == .list, value != .null {
                writer.beginArray()
                for element in value.elements { write(file: element) }
                writer.endArray()
            } else {
                write(file: value)
            }
        }
        writer.endObject()
        try advance(writer.bytes, page: page.href, step: step, &output)
    }

    /// Whether a link is to a file, so that an HTML page at its final URL is a sign-in form or an error.
    /// A link to the item's own page asks for a copy of that.
    static func expectsFile(_ request: Request, after redirectChain: [WebURL]) -> Bool {
        let link: WebURL = redirectChain.first ?? request.url
        let isPage: Bool =
            link.href == request.notes[pageNote]
            || FileName(link, type: nil, disposition: nil).impliedType?.isHTML == true
        return !isPage || GateURL.isSuggested(byRedirectOf: link, to: request.url)
    }

    /// The workflow with this step, if any of its nodes needs it.
    static func addingStep(to workflow: Workflow, for nodes: [DeclaredNode]) -> Workflow {
        guard let files = nodes.lazy.compactMap(\.files).first else { return workflow }
        let arrow = WorkflowArrow(from: 0, to: workflow.nodes.count)
        return Workflow(nodes: workflow.nodes + [files.erased], arrows: (workflow.arrows ?? []) + [arrow])
    }

    private var erased: ErasedNode {
        let parse: @Sendable (borrowing Response, ParseContext) async throws -> NodeOutput = {
            response, context in
            guard context.isCrawling, response.failure != nil || response.redirectTarget == nil else {
                return NodeOutput()
            }
            let folder = AccountFolder(of: context.account, in: saving)
            // An image may be declared as HTML, so the fetch has the last word.
            if response.isHTML, 200..<300 ~= response.status, response.download.savedFile == nil,
                Self.expectsFile(response.request, after: response.redirectChain),
                !FileSaving.namesPage(response.header("content-disposition"), at: response.url)
            {
                let failure = FetchFailure(
                    kind: .decode, message: "the link led to the HTML page \(response.url.href)",
                    isRetryable: false)
                return try output(after: response.request, .failure(response.failure ?? failure))
            }
            if let file = try await folder.saving.file(of: response) {
                var output = try output(after: response.request, .success(folder.listed(file)))
                output.notes[.fileHash] = file.hash
                return output
            }
            let failure = FetchFailure(
                kind: ErrorKind(status: response.status) ?? .protocol,
                message: response.isTruncated
                    ? "the response was truncated" : "the server returned status \(response.status)",
                isRetryable: false)
            return try output(after: response.request, .failure(response.failure ?? failure))
        }
        var node = ErasedNode(
            key: Self.key, type: ObjectIdentifier(Self.self), inputType: "nothing", takesNoInput: false,
            takes: { _ in false }, encode: { _ in [] }, decode: { _ in NoInput() }, generate: { _, _ in [] },
            parse: parse)
        node.handleStatus = parse
        node.handleFailure = { failure, request, _ in try output(after: request, .failure(failure)) }
        node.rules = StepRules(reach: .itemFile, saving: saving)
        return node
    }

    /// Puts a file's outcome into its item, and continues with that.
    private func output(after request: Request, _ result: Result<SavedFile, FetchFailure>) throws
        -> NodeOutput
    {
        guard let (front, url, back) = Self.split(Array((request.notes[Self.itemNote] ?? "").utf8)) else {
            throw DeclaredError(message: "the request for a file has lost its item")
        }
        var output = NodeOutput()
        output.notes[flag: .skipsReview] = true
        switch result {
        case .success(let file): if let warning = file.warning(for: request.url) { output.warn(warning) }
        case .failure(let failure): output.warn(.fileFailed(url, failure))
        }
        var writer = JSONWriter()
        writer.value(Outcome(url: url, result: result))
        let origin = request.notes[Self.stepNote]
        output.itemStep = origin.map { NodeKey($0) }
        try advance(front + writer.bytes + back, page: request.notes[Self.pageNote], step: origin, &output)
        return output
    }

    private func advance(_ item: [UInt8], page: String?, step: String?, _ output: inout NodeOutput) throws {
        guard let (_, url, _) = Self.split(item) else { return output.emit(DeclaredValue.json(item)) }
        var request = try template.request(to: try WebURL(url), DeclaredInput(), page: page)
        request.node = Self.key
        request.isStep = false
        request.dontFilter = true
        request.notes[Self.itemNote] = String(decoding: item, as: UTF8.self)
        request.notes[Self.pageNote] = page
        request.notes[Self.stepNote] = step
        output.follow(request)
    }

    /// The next file's URL with the text around it; nil for a complete item.
    private static func split(_ item: [UInt8]) -> (front: [UInt8], url: String, back: [UInt8])? {
        let parts = item.split(separator: UInt8(ascii: "\n"), maxSplits: 2)
        guard parts.count == 3 else { return nil }
        return (Array(parts[0]), String(decoding: parts[1], as: UTF8.self), Array(parts[2]))
    }

    private struct Outcome: JSONRepresentable {
        let url: String
        let result: Result<SavedFile, FetchFailure>

        func writeJSON(to writer: inout JSONWriter) {
            writer.beginObject()
            writer.field("url", url)
            switch result {
            case .success(let file): file.writeFields(to: &writer)
            case .failure(let failure):
                writer.field("error", failure.kind.rawValue)
                writer.field("message", failure.message)
            }
            writer.endObject()
        }
    }
}

extension CrawlWarning {
    static func fileFailed(_ url: String, _ failure: FetchFailure) -> CrawlWarning {
        CrawlWarning(
            "file_failed", example: url,
            cause: "files were not saved, the first because \(failure.message)")
    }
}
