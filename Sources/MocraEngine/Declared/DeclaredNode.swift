import MocraFastPath

/// A validated step of a declared module. It turns seeds and inputs into requests, and pages into items,
/// links and inputs.
struct DeclaredNode: Sendable {
    var key: NodeKey
    /// The module's seeds; if it has none, `request.url` is the seed. Nil for all steps but the first.
    var starts: DeclaredStarts?
    var request = DeclaredRequest()
    /// Selects one element per item. If nil, the page is one item.
    var each: PageExpression?
    var fields: [DeclaredField] = []
    var follows: [DeclaredFollow] = []
    var pagination: DeclaredPagination?
    var submissions: [DeclaredSubmission] = []
    var rendering: DeclaredRendering?
    var edges: [DeclaredEdge] = []
    /// Whether its items go to the sinks.
    var emits = true
    /// The names of those sinks. Nil for the module's.
    var sinks: [String]?
    /// The fields that identify its items.
    var itemKey: [String]?
    /// The join rule; nil unless the step is a join.
    var join: JoinRule?
    /// How often work may loop back to it.
    var lapsMax = 0
    /// The approval that each of its inputs needs, if any.
    var wait: DeclaredWait?
    /// Whether its requests carry their input in `meta`.
    var keepsInput = false
    /// Set if it emits items with `file` fields.
    var files: DeclaredFiles?
    /// Whether its result for a page depends on its input. If not, inputs with equal requests share one
    /// fetch.
    var readsInput = false

    /// The fields of the step's input, as a JSON object.
    private static let inputNote: RequestNote<String> = RequestNote(.stepInput)
    private static let charsetNote: RequestNote<String> = RequestNote(.stepCharset)

    // MARK: Requests

    func request(
        to url: WebURL? = nil, _ input: DeclaredInput, page: String? = nil,
        as declared: DeclaredRequest? = nil
    ) throws -> Request {
        addressed(try (declared ?? request).request(to: url, input, page: page), input)
    }

    /// The request that submits a form to this step.
    func request(submitting submission: Request, _ input: DeclaredInput, page: String) throws -> Request {
        addressed(try request.request(submitting: submission, input, page: page), input)
    }

    /// The request for an item that came along an edge.
    private func request(for input: DeclaredInput) throws -> Request {
        var request = try request(input, page: input.page)
        let hasOwnHeaders = self.request.headers.contains { !$0.value.inputs.isEmpty }
        if !readsInput, !hasOwnHeaders, !request.isPlain { request.work = RequestWork() }
        return request
    }

    private func addressed(_ request: Request, _ input: DeclaredInput) -> Request {
        var request = request
        request.node = key
        if pagination != nil, let charset = input.charset { request.notes[Self.charsetNote] = charset }
        if keepsInput, !input.fields.isEmpty {
            var writer = JSONWriter()
            writer.beginObject()
            for (name, value) in input.fields.sorted(by: { $0.key < $1.key }) { writer.field(name, value) }
            writer.endObject()
            request.notes[Self.inputNote] = String(decoding: writer.bytes, as: UTF8.self)
        }
        return request
    }

    private func start() throws -> [Request] {
        if let inputs = starts?.inputs {
            return try inputs.map { input in
                var request = try request(to: input.url, DeclaredInput())
                input.attach(to: &request)
                return request
            }
        }
        let search = DeclaredSitemap(first: self)
        guard let starts, !starts.isEmpty else {
            guard request.url != nil else {
                throw DeclaredError(message: "the module has no start: send it seeds or tasks")
            }
            return try search.addingSearch(to: [try request(DeclaredInput())])
        }
        let pages = try search.addingSearch(to: try starts.urls.map { try request(to: $0, DeclaredInput()) })
        return try BareDomains(starts.bareDomains).marking(pages)
            + starts.sitemaps.map { try search.withHeaders(SiteSitemap.request($0, level: 0, pages: key)) }
    }

    /// The input that a page's request carries; empty if the step does not keep inputs.
    private func input(of page: borrowing Response) throws -> DeclaredInput { try input(of: page.request) }

    private func input(of page: Request) throws -> DeclaredInput {
        var input = DeclaredInput()
        if let charset = page.notes[Self.charsetNote] {
            (input.charset, input.page) = (charset, page.url.href)
        }
        guard let text = page.notes[Self.inputNote] else { return input }
        let root = try JSONDocument(text).root
        input.fields = Dictionary(zip(root.names, root.elements.map(DeclaredValue.init))) { $1 }
        return input
    }

    var stepRendering: StepRendering? {
        guard let rendering else { return nil }
        return StepRendering(mode: rendering.mode, screenshotDirectory: rendering.screenshotDirectory) {
            page in
            try rendering.options(
                try input(of: page), page: page.url.href, trustedOrigins: request.trustedOrigins)
        }
    }

    // MARK: Pages

    /// - Parameter nodes: The module's steps, by key.
    private func parse(
        _ page: borrowing Response, _ nodes: DeclaredNodes, _ context: ParseContext
    ) throws -> NodeOutput {
        var output = NodeOutput()
        var budget = DeclaredBudget(page)
        let parts = each.map { $0.parts(of: page) } ?? [.page]
        let items = try items(parts, of: page, &output, &budget, context)
        var matches: [(selector: String, isMatched: Bool)] = each == nil ? [] : [("each", !parts.isEmpty)]
        defer { context.saw(matches, on: page.url) }
        for (index, follow) in follows.enumerated() {
            guard let node = nodes[follow.to] else { continue }
            let urls = follow.urls(of: page)
            matches.append(("follow[\(index)]", !urls.isEmpty))
            // Links back to this step are fetched with GET if its body is meant for `request.url`, or has a
            // password that must be sent only once.
            let isGet = node.key == key && (request.url != nil || request.hasPassword)
            let declared = isGet ? node.request.asGet : node.request
            for url in urls {
                var link = try node.request(to: url, DeclaredInput(), page: page.url.href, as: declared)
                link.origin = .link
                output.follow(link)
            }
        }
        var repeatedItems = 0
        if let pagination {
            var entries = entries(parts, items, of: page)
            entries.hasItems = fields.isEmpty ? !output.requests.isEmpty : !items.isEmpty
            let step = try pagination.step(after: page, entries: entries, self, try input(of: page))
            if var warning = step.warning {
                (warning.subject, warning.example) = ("\(context.module)/\(key.name)", page.url.href)
                output.warn(warning)
            }
            if let isMatched = step.isMatched { matches.append(("paginate", isMatched)) }
            output.follow(contentsOf: step.requests)
            repeatedItems = step.repeatedItems
        }
        let charset = !edges.isEmpty && page.isHTML ? page.document.queryEncoding : .utf8
        for (ordinal, item) in items.enumerated().dropFirst(repeatedItems) {
            if let files {
                try files.emit(item.values, of: fields, on: page.url, context, to: &output)
            } else if emits, !fields.isEmpty {
                output.emit(item)
            }
            guard !edges.isEmpty || !submissions.isEmpty else { continue }
            var input = item.input(page.url)
            if charset != .utf8 { input.charset = charset.name }
            try dispatch(input, nodes, &output, &budget)
            try submit(input, ordinal: ordinal, on: page, nodes, &output, &budget)
        }
        return output
    }

    /// Submits the step's forms for one item. If the target step reads its input, equal submissions of
    /// different items are not deduplicated.
    private func submit(
        _ item: DeclaredInput, ordinal: Int, on page: borrowing Response, _ nodes: DeclaredNodes,
        _ output: inout NodeOutput, _ budget: inout DeclaredBudget
    ) throws {
        for submission in submissions {
            guard let node = nodes[submission.to] else { continue }
            var input = item
            input.fields.merge(try self.input(of: page).fields) { own, _ in own }
            let values = submission.over.map { (input.fields[$0] ?? .null).elements }
            for value in values ?? [.null] {
                if let name = submission.over { input.fields[name] = value }
                let form = try submission.form.request(
                    on: page, input, trustedOrigins: request.trustedOrigins)
                var request = try node.request(submitting: form, input, page: page.url.href)
                try budget.spend(request.body.count)
                if node.readsInput {
                    let place = "\(page.url.href) \(page.request.work?.salt ?? 0) \(ordinal) \(value.text)"
                    let salt = PaginationHistory.hash(Array(place.utf8) + page.request.body)
                    request.work = RequestWork(salt: salt, (form.work?.traits ?? []).union(.proposed))
                }
                output.follow(request)
            }
        }
    }

    /// Hashes of what a page lists, by which pagination recognises a repeated page.
    private func entries(_ parts: [DeclaredPart], _ items: [DeclaredItem], of page: borrowing Response)
        -> DeclaredPagination.Entries
    {
        var bytesLeft = 8 * page.bodyBytes
        var hashes: [UInt64] = []
        // Rows that differ only outside the extracted fields are still different rows.
        for part in parts where bytesLeft > 0 {
            let (content, cost) = part.content
            bytesLeft -= cost
            if !content.isEmpty { hashes.append(PaginationHistory.hash(content)) }
        }
        let rows = hashes
        if each == nil || fields.isEmpty {
            for follow in follows { hashes += follow.expression.urls(of: page).map(\.fingerprint.low) }
        }
        var isList = each != nil || (fields.isEmpty && !follows.isEmpty) || !hashes.isEmpty
        for item in items where !fields.isEmpty {
            var writer = JSONWriter()
            writer.beginArray()
            // A placeholder such as {{page.url}} would make every page look new.
            for (field, value) in zip(fields, item.values) {
                if field.readsPage { writer.value(value) }
                if field.kind == .list { isList = true }
            }
            writer.endArray()
            hashes.append(PaginationHistory.hash(writer.bytes))
        }
        guard isList else {
            return .init(all: [PaginationHistory.hash(Array(page.text().utf8))], isList: false)
        }
        let own = each == nil || fields.isEmpty ? [] : Array(hashes.suffix(items.count))
        return .init(all: hashes, items: own, rows: rows.count == own.count ? zip(rows, own).map(^) : own)
    }

    /// The items of a page, without those that lack a required field. If all do, the page has probably
    /// changed, and this throws.
    private func items(
        _ parts: [DeclaredPart], of page: borrowing Response, _ output: inout NodeOutput,
        _ budget: inout DeclaredBudget,
        _ context: ParseContext
    ) throws -> [DeclaredItem] {
        let input = try input(of: page)
        var state = DeclaredField.PageState(parts: parts)
        var items: [DeclaredItem] = []
        var missing: [String: Int] = [:]
        var left = 0
        var first: MissingRequiredFields?
        var matched = [Bool](repeating: false, count: fields.count)
        for part in parts {
            switch try item(part, of: page, input, &state, matched: &matched) {
            case .success(let item):
                try budget.spend(item.bytes)
                if !item.isEmpty { items.append(item) }
            case .failure(let error):
                first = first ?? error
                left += 1
                for name in error.names { missing[name, default: 0] += 1 }
            }
        }
        // Missing required fields are reported below.
        let tried = zip(fields, matched).filter { !parts.isEmpty && ($0.1 || !$0.0.isRequired) }
        context.saw(tried.map { ("field \($0.name)", $1) }, on: page.url)
        let required = fields.filter(\.isRequired).map(\.name)
        if let watch = context.fieldWatch, !required.isEmpty {
            // A page on which `each` finds nothing counts as an item that lacks everything.
            let isBare = parts.isEmpty
            if isBare { missing = Dictionary(required.map { ($0, 1) }) { first, _ in first } }
            watch.saw(
                items.count + left + (isBare ? 1 : 0), missing: missing, module: context.module,
                node: key.name)
        }
        if items.isEmpty, var first {
            first.explanations = state.problems.explanations(for: first.names)
            throw first
        }
        for warning in state.problems.warnings(node: "\(context.module)/\(key.name)", url: page.url.href) {
            output.warn(warning)
        }
        output.skip(left, for: .incomplete)
        return items
    }

    private func item(
        _ part: DeclaredPart, of page: borrowing Response, _ input: DeclaredInput,
        _ state: inout DeclaredField.PageState, matched: inout [Bool]
    ) throws -> Result<DeclaredItem, MissingRequiredFields> {
        // An item without any field from the page is never considered empty.
        var item = DeclaredItem(fields: fields)
        item.values.reserveCapacity(fields.count)
        item.isEmpty = fields.contains(where: \.readsPage)
        var missing: [String] = []
        for (index, field) in fields.enumerated() {
            let found = try field.value(in: part, of: page, input, &state)
            guard let found else {
                if !field.readsPage { matched[index] = true }
                if field.isRequired, field.fallback == nil { missing.append(field.name) }
                item.values.append(field.fallback ?? .null)
                continue
            }
            matched[index] = true
            if field.readsPage { item.isEmpty = false }
            item.values.append(found)
        }
        return missing.isEmpty ? .success(item) : .failure(MissingRequiredFields(names: missing))
    }

    private func dispatch(
        _ input: DeclaredInput, _ nodes: DeclaredNodes, _ output: inout NodeOutput,
        _ budget: inout DeclaredBudget
    ) throws {
        var isChosen = false
        for edge in edges {
            if case .those(let condition) = edge.choice, condition.holds(for: input) { isChosen = true }
        }
        for edge in edges {
            switch edge.choice {
            case .those(let condition) where !condition.holds(for: input): continue
            case .others where isChosen: continue
            default: break
            }
            let values = edge.over.map { name in (input.fields[name] ?? .null).entries.map { (name, $0) } }
            for value in values ?? [("", .null)] {
                var input = input
                if edge.over != nil { input.fields[value.0] = value.1 }
                try budget.spend(input.fields.values.reduce(0) { $0 + $1.bytes })
                if let joinKey = edge.joinKey {
                    output.join(edge.to, input, key: try joinKey.text(input, page: input.page))
                } else if let wait = nodes[edge.to]?.wait {
                    output.next(edge.to, input, after: try wait.approval(of: input))
                } else {
                    output.next(edge.to, input)
                }
            }
        }
    }
}

/// The required fields that an item lacks.
private struct MissingRequiredFields: Error, CustomStringConvertible {
    var names: [String]
    var explanations: [String] = []

    var description: String {
        let list = names.map(\.debugDescription).joined(separator: ", ")
        let summary =
            names.count == 1
            ? "the required field \(list) is missing" : "required fields are missing: \(list)"
        return summary + explanations.map { " (\($0))" }.joined()
    }
}

/// An item, with its fields in declaration order.
private struct DeclaredItem: JSONRepresentable {
    let fields: [DeclaredField]
    /// One for each field.
    var values: [DeclaredValue] = []
    /// Whether none of its fields was found on the page.
    var isEmpty = true

    var bytes: Int { values.reduce(0) { $0 + $1.bytes } }

    func input(_ page: WebURL) -> DeclaredInput {
        DeclaredInput(fields: Dictionary(zip(fields.lazy.map(\.name), values)) { $1 }, page: page.href)
    }

    func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        for index in values.indices {
            writer.key(fields[index].name)
            values[index].writeJSON(to: &writer)
        }
        writer.endObject()
    }
}

/// A step's `wait` key: each of its inputs needs approval.
struct DeclaredWait: Sendable {
    var reason: DeclaredTemplate
    /// The input's fields to show; nil for all.
    var shown: [String]?
    var timeout: Duration?
    var timeoutDecision: Decision

    func approval(of input: DeclaredInput) throws -> Approval {
        let shown = input.fields.filter { name, _ in self.shown?.contains(name) ?? true }
        return Approval(
            try reason.text(input, page: input.page), facts: shown.mapValues(\.text), timeout: timeout,
            timeoutDecision: timeoutDecision)
    }
}

/// Limits the bytes extracted from one page. Nested matches could otherwise repeat its text many times.
private struct DeclaredBudget {
    private var bytesLeft: Int

    init(_ page: borrowing Response) { bytesLeft = 16 << 20 + 8 * page.bodyBytes }

    mutating func spend(_ bytes: Int) throws(DeclaredError) {
        bytesLeft -= bytes
        guard bytesLeft >= 0 else {
            throw DeclaredError(message: "the extracted items exceed 16 MiB plus 8 times the page size")
        }
    }
}

typealias DeclaredNodes = [NodeKey: DeclaredNode]

// MARK: Type erasure

extension DeclaredNode {
    /// The step as a workflow runs it. `nodes` are all the steps of its module.
    func erased(_ nodes: DeclaredNodes) -> ErasedNode {
        let readsContent = fields.contains(where: \.readsContent)
        var node = erased(nodes, readsContent: readsContent)
        node.traits = .isDeclared
        if readsContent { node.rules = StepRules(readsPDFs: true) }
        return starts?.inputs == nil ? node : ListStep.wrap(node)
    }

    private func erased(_ nodes: DeclaredNodes, readsContent: Bool) -> ErasedNode {
        let expectsItems: Bool = nodes.values.contains { $0.emits && !$0.fields.isEmpty }
        // With an inferred type, the closure would run on the global executor. Pages would then queue there
        // ahead of the node's API and lease renewals.
        let parse: @Sendable (borrowing Response, ParseContext) async throws -> NodeOutput = {
            page, context in
            if readsContent { await page.convertDocument() }
            var output = try self.parse(page, nodes, context)
            output.notes[flag: .expectsItems] = expectsItems
            return output
        }
        let type = ObjectIdentifier(DeclaredNode.self)
        if starts != nil {
            return ErasedNode(
                key: key, type: type, inputType: "nothing", takesNoInput: true, lapsMax: lapsMax,
                takes: { $0 is NoInput }, encode: { _ in [] }, decode: { _ in NoInput() },
                generate: { _, _ in try self.start() }, parse: parse)
        }
        let joined = join.map { JoinForm(rule: $0, DeclaredInput.self) }
        return ErasedNode(
            key: key, type: type, inputType: "an item", takesNoInput: false, lapsMax: lapsMax, join: joined,
            takes: { joined == nil ? $0 is DeclaredInput : $0 is Joined<DeclaredInput> },
            encode: { input in
                switch input {
                case let input as DeclaredInput: try MessagePackEncoder(.standard).encode(input)
                case let input as Joined<DeclaredInput>: try MessagePackEncoder(.standard).encode(input)
                default: throw Self.wrongInput(input)
                }
            },
            decode: { bytes in
                guard joined != nil else {
                    return try MessagePackDecoder(.standard).decode(DeclaredInput.self, from: bytes)
                }
                return try MessagePackDecoder(.standard).decode(Joined<DeclaredInput>.self, from: bytes)
            },
            generate: { input, _ in
                switch input {
                case let input as DeclaredInput: [try self.request(for: input)]
                case let input as Joined<DeclaredInput>: [try self.request(for: Self.merged(input))]
                default: throw Self.wrongInput(input)
                }
            }, parse: parse)
    }

    /// Merges the fields of a join's parts. The first part that has a field wins.
    private static func merged(_ input: Joined<DeclaredInput>) -> DeclaredInput {
        var fields: [String: DeclaredValue] = ["key": .text(input.key)]
        for part in input.parts { fields.merge(part.fields) { first, _ in first } }
        return DeclaredInput(fields: fields)
    }

    private static func wrongInput(_ input: any Sendable) -> DeclaredError {
        DeclaredError(message: "found an input of type \(Swift.type(of: input)), accepted: an item")
    }
}
