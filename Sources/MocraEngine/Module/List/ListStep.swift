import MocraFastPath

/// Makes a step emit exactly one row for each input of a list, whatever becomes of the input.
enum ListStep {
    /// The fields that describe the input, rather than its page.
    static let inputFieldNames: [String] = ["input", "input_line", "input_attempt", "input_columns"]
    /// The fields that every row may have, in order. The step's own follow them.
    static let fieldNames: [String] =
        inputFieldNames + [
            "url", "redirect_chain", "status", "content_type", "bytes", "wire_bytes", "truncated", "location",
            "error", "message", "fetch_ms", "fetched_at",
        ]

    /// - Parameters:
    ///   - inner: Emits at most one item for a page, whose fields join the row.
    ///   - fields: Those that describe the response also join the row of an error.
    static func wrap(_ inner: ErasedNode, columns: ListColumns = ListColumns(), fields: [SiteField] = [])
        -> ErasedNode
    {
        var node = inner
        node.rules = StepRules(
            reach: .listInput, saving: inner.rules?.saving, readsPDFs: inner.rules?.readsPDFs ?? false)
        node.parse = { response, context in
            let output = try await inner.parse(response, context)
            let row = ListRow(response, columns).joined(with: output.items.splitLines.first)
            return output.replacing(requests: [], items: row)
        }
        node.handleStatus = { response, _ in
            // The redirect's target continues the input.
            if response.redirectTarget != nil, response.failure == nil { return NodeOutput() }
            return .items([ListRow(response, columns, facts: fields.facts(of: response))])
        }
        node.handleFailure = { failure, request, context in
            .items([ListRow(failure, of: request, context, columns)])
        }
        return node
    }
}

/// The fields of `ListStep.fieldNames`.
private struct ListRow: JSONRepresentable {
    private struct Answer: Sendable {
        let status: Int
        let contentType: String?
        let bytes: Int
        let wireBytes: Int
        let isTruncated: Bool
        let location: String?
    }

    private let input: ListInput
    private let columns: ListColumns
    private let url: WebURL
    private let redirectChain: [WebURL]
    private let answer: Answer?
    private let failure: FetchFailure?
    private let fetchMs: Int
    private let fetchedAt: WallClockInstant
    private let facts: [SiteFieldValue]

    init(_ response: borrowing Response, _ columns: ListColumns, facts: [SiteFieldValue] = []) {
        self.columns = columns
        self.facts = facts
        url = response.url
        redirectChain = response.redirectChain
        failure = response.failure
        input = Self.input(of: response.request, redirectChain)
        answer = Answer(
            status: response.status, contentType: response.download.reportedType, bytes: response.bodyBytes,
            wireBytes: response.wireBytes,
            isTruncated: response.isTruncated && response.download.savedFile == nil,
            location: (300..<400).contains(response.status) ? response.header("location") : nil)
        (fetchMs, fetchedAt) = (response.fetchMs, response.fetchedAt)
    }

    init(_ failure: FetchFailure, of request: Request, _ context: ParseContext, _ columns: ListColumns) {
        self.columns = columns
        url = context.redirectChain.isEmpty ? request.reportedURL(after: failure) : request.url
        redirectChain = context.redirectChain
        self.failure = failure
        answer = nil
        facts = []
        input = Self.input(of: request, redirectChain)
        (fetchMs, fetchedAt) = (context.fetchMs, context.at)
    }

    /// The list input behind a request. A URL that an operator has added to the run gets line 0.
    private static func input(of request: Request, _ chain: [WebURL]) -> ListInput {
        ListInput(request) ?? ListInput((chain.first ?? request.url).href, line: 0)
    }

    /// The row, followed by the members of a JSON object.
    func joined(with object: ArraySlice<UInt8>?) -> ItemBatch {
        var row = ItemBatch()
        row.append(self)
        guard let object, object.count > 2 else { return row }
        var line = row.lines
        line.removeLast(2)
        line.append(UInt8(ascii: ","))
        line += object.dropFirst()
        line.append(0x0A)
        return ItemBatch(lines: line, count: 1)
    }

    func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        Self.write("input", json: input.textJSON, to: &writer)
        writer.field("input_line", input.line)
        writer.field("input_attempt", input.attempt)
        if !input.columnsJSON.isEmpty { Self.write("input_columns", json: input.columnsJSON, to: &writer) }
        columns.write(input, to: &writer)
        writer.field("url", input.isValid ? url.href : nil)
        writer.field("redirect_chain", redirectChain.map(\.href))
        if let answer {
            writer.field("status", answer.status)
            writer.field("content_type", answer.contentType)
            writer.field("bytes", answer.bytes)
            writer.field("wire_bytes", answer.wireBytes)
            if answer.isTruncated { writer.field("truncated", true) }
            if let location = answer.location { writer.field("location", location) }
        }
        if let failure {
            writer.field("error", input.isValid ? failure.kind.rawValue : "invalid_url")
            writer.field("message", failure.message)
        }
        writer.field("fetch_ms", fetchMs)
        writer.field("fetched_at", fetchedAt.description)
        for fact in facts { fact.write(to: &writer) }
        writer.endObject()
    }

    private static func write(_ name: String, json: String, to writer: inout JSONWriter) {
        writer.key(name)
        let bytes = Array(json.utf8)
        writer.raw(bytes.span)
    }
}
