import MocraFastPath

/// Reads `[[modules.nodes]]` and `[[modules.edges]]`.
struct DeclaredNodeReader {
    private let faults: FaultList
    private let secrets: DeclaredSecrets
    /// The module's key path, for error messages.
    private let path: String
    /// The module's default locale.
    var locale: ValueLocale?
    /// XPath prefixes that the module binds.
    var namespaces: [String: String] = [:]

    init(_ faults: FaultList, _ secrets: DeclaredSecrets, _ path: String) {
        self.faults = faults
        self.secrets = secrets
        self.path = path
    }

    func nodes(_ list: [FileValue]) -> [DeclaredNode] {
        let keys = list.map { value -> String in
            guard case .table(let entries) = value.kind else { return "" }
            return entries.first { $0.key == "key" }?.value.typed ?? ""
        }
        return list.enumerated().compactMap { index, value in
            guard var table = TableReader(value, "\(path).nodes[\(index)]", faults) else { return nil }
            return node(&table, keys)
        }
    }

    private func node(_ table: inout TableReader, _ keys: [String]) -> DeclaredNode {
        let key = table.text("key")
        if key == nil { table.fault("key", "missing") }
        if key == SiteSitemap.key.name {
            table.fault("key", "\"sitemap\" is reserved: choose another key")
        }
        var node = DeclaredNode(key: NodeKey(key ?? ""))
        if let value = table.value("request") { node.request = request(value, table.path(of: "request")) }
        if let value = table.value("each"),
            let value = expression(value, table.path(of: "each")),
            var each = TableReader(value, table.path(of: "each"), faults)
        {
            node.each = each.expression(namespaces)
            each.finish()
            if case .regex? = node.each { table.fault("each", value, "accepted: css, xpath or json") }
        }
        if let value = table.value("fields"),
            var fields = TableReader(value, table.path(of: "fields"), faults)
        {
            let reader = DeclaredFieldReader(
                faults: faults, secrets: secrets, locale: locale, namespaces: namespaces)
            node.fields = fields.all().compactMap { entry in
                let path = fields.path(of: entry.key)
                return expression(entry.value, path).flatMap { reader.field(entry.key, $0, path) }
            }
            fields.finish()
        }
        node.follows = table.list("follow").compactMap {
            follow($0, table.path(of: "follow"), node.key, keys)
        }
        if let value = table.value("paginate") {
            node.pagination = pagination(value, table.path(of: "paginate"), node.request)
        }
        node.submissions = table.list("submit").compactMap { submission($0, table.path(of: "submit"), keys) }
        node.rendering = DeclaredRendering(&table, secrets)
        node.emits = table.flag("emit") ?? true
        node.sinks = table.sinkNames()
        node.itemKey = table.itemKey()
        if !node.hasFields(node.itemKey ?? []) { table.fault("item_key", "accepted: fields of this step") }
        if let value = table.value("merge") { node.join = merge(value, table.path(of: "merge")) }
        if let value = table.value("wait") { node.wait = wait(value, table.path(of: "wait")) }
        if node.wait != nil, node.join != nil {
            table.fault("wait", "cannot be combined with merge: move wait to the preceding steps")
        }
        if let value = table.value("loop"), var loop = TableReader(value, table.path(of: "loop"), faults) {
            node.lapsMax = loop.count("max", 1...10_000) ?? 0
            if node.lapsMax == 0 { loop.fault("max", "accepted: a number of iterations, 1 to 10000") }
            loop.finish()
        }
        table.finish()
        let own = Set(node.fields.map(\.name) + ["url"])
        node.readsInput =
            node.fields.contains { field in
                if case .template(let template) = field.source { !template.inputs.isEmpty } else { false }
            } || node.submissions.contains { !own.isSuperset(of: $0.form.values.flatMap(\.value.inputs)) }
        if node.rendering?.readsInput == true { node.readsInput = true }
        node.keepsInput = node.readsInput || node.pagination != nil && node.request.needsInput
        return node
    }

    /// Expands `"css:h1"` to `{ css = "h1" }`. A string without a language prefix is an error.
    private func expression(_ value: FileValue, _ path: String) -> FileValue? {
        guard case .text(let text) = value.kind else { return value }
        let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, PageExpression.languages.contains(String(parts[0])) || parts[0] == "content"
        else {
            let known = PageExpression.languages.map { "\($0):…" }.joined(separator: ", ")
            faults.add(path, at: value.place, "found \(text.debugDescription), accepted: \(known) or a table")
            return nil
        }
        let rest = FileValue(kind: .text(String(parts[1])), place: value.place)
        return FileValue(
            kind: .table([FileValue.Entry(key: String(parts[0]), value: rest)]), place: value.place)
    }

    private func wait(_ value: FileValue, _ path: String) -> DeclaredWait? {
        guard var table = TableReader(value, path, faults) else { return nil }
        let reason = table.template("reason", secrets)
        if reason == nil { table.fault("reason", "missing: describe what needs approval") }
        if reason?.hasSecret == true {
            table.fault("reason", "cannot contain a secret, because it is displayed")
        }
        let shown = table.value("show") == nil ? nil : table.list("show").compactMap(\.typed)
        let timeout = table.read("timeout", "seconds, above 0") { kind in
            DeclaredValue(kind)?.asNumber.flatMap { $0 > 0 && $0 < 1e9 ? Duration.seconds($0) : nil }
        }
        let decision: Decision? = table.choice("timeout_action")
        table.finish()
        return reason.map {
            DeclaredWait(
                reason: $0, shown: shown, timeout: timeout, timeoutDecision: decision ?? .reject)
        }
    }

    // MARK: Requests

    private func request(_ value: FileValue, _ path: String) -> DeclaredRequest {
        var request = DeclaredRequest()
        guard var table = TableReader(value, path, faults) else { return request }
        request.url = table.template("url", secrets)
        request.method = table.text("method")
        request.downloader = table.text("downloader")
        if request.downloader == RenderJob.rendererName {
            table.fault("downloader", "to use the browser, set the step's render key")
        }
        if let method = request.method, method.isEmpty || !method.utf8.allSatisfy({ 65...90 ~= $0 }) {
            table.fault("method", "found \(method.debugDescription), accepted: GET, POST and others")
        }
        request.headers = DeclaredRequest.members("headers", &table, secrets)
        DeclaredRequest.checkHeaders(request.headers, table)
        request.encoding = table.read("encoding", "an encoding, such as \"utf-8\" or \"shift_jis\"") { kind in
            if case .text(let text) = kind { URLQueryEncoding(label: text) } else { nil }
        }
        request.query = DeclaredRequest.members("query", &table, secrets)
        if request.url?.hasSecret ?? false || request.query.contains(where: \.value.hasSecret) {
            table.fault("url", "URLs are shown in logs and items: send a secret in headers")
        }
        var bodies: [DeclaredRequest.Body] = []
        if let text = table.template("body", secrets) { bodies.append(.text(text)) }
        let form = DeclaredRequest.members("form", &table, secrets)
        if !form.isEmpty { bodies.append(.form(form)) }
        if let json = table.value("json"), let body = body(json, path + ".json", depth: 0) {
            bodies.append(.json(body))
        }
        if bodies.count > 1 { table.fault("", "set only one of body, form and json") }
        request.body = bodies.first
        table.finish()
        return request
    }

    private func body(_ value: FileValue, _ path: String, depth: Int) -> DeclaredBody? {
        guard depth < DeclaredBody.depthMax else {
            faults.add(path, at: value.place, "accepted: at most \(DeclaredBody.depthMax) levels")
            return nil
        }
        switch value.kind {
        case .table(let entries):
            return .object(
                entries.compactMap { entry in
                    body(entry.value, "\(path).\(entry.key)", depth: depth + 1).map { (entry.key, $0) }
                })
        case .array(let values):
            return .array(values.compactMap { body($0, path, depth: depth + 1) })
        case .text(let text):
            do throws(DeclaredTemplate.Fault) {
                return .template(try DeclaredTemplate(text, secrets))
            } catch {
                faults.add(path, at: value.place, error.message)
                return nil
            }
        case .boolean(let flag): return .value(.boolean(flag))
        default: return DeclaredValue(value.untypedKind).map(DeclaredBody.value)
        }
    }

    // MARK: Links, forms and pagination

    private func follow(
        _ value: FileValue, _ path: String, _ own: NodeKey, _ keys: [String]
    ) -> DeclaredFollow? {
        guard let value = expression(value, path), var table = TableReader(value, path, faults) else {
            return nil
        }
        let expression = table.expression(namespaces)
        let to = node("to", &table, keys) ?? own.name
        let include = table.list("include").compactMap { table.pattern("include", $0) }
        let exclude = table.list("exclude").compactMap { table.pattern("exclude", $0) }
        let max = table.count("max", 1...1_000_000)
        table.finish()
        guard let expression else { return nil }
        return DeclaredFollow(
            expression: expression, to: NodeKey(to), include: URLPatterns(include),
            exclude: URLPatterns(exclude), max: max)
    }

    /// Reads the key of an existing step.
    private func node(_ key: String, _ table: inout TableReader, _ keys: [String]) -> String? {
        table.read(key, keys.map(\.debugDescription).joined(separator: ", ")) { kind in
            if case .text(let text) = kind, keys.contains(text) { text } else { nil }
        }
    }

    private func submission(_ value: FileValue, _ path: String, _ keys: [String]) -> DeclaredSubmission? {
        guard var table = TableReader(value, path, faults) else { return nil }
        let form = table.declaredForm(secrets, defaultSelector: "form")
        let to = node("to", &table, keys)
        if table.value("to") == nil { table.fault("to", "missing: name the step that reads the response") }
        let over = table.text("over")
        table.finish()
        return to.map { DeclaredSubmission(form: form, to: NodeKey($0), over: over) }
    }

    private func pagination(_ value: FileValue, _ path: String, _ request: DeclaredRequest)
        -> DeclaredPagination?
    {
        guard let value = expression(value, path), var table = TableReader(value, path, faults) else {
            return nil
        }
        return table.pagination(of: request, namespaces)
    }

    private enum MergeMode: String, CaseIterable { case all, any, count, end }

    private func merge(_ value: FileValue, _ path: String) -> JoinRule? {
        guard var table = TableReader(value, path, faults) else { return nil }
        let mode: MergeMode = table.choice("mode") ?? .all
        let count = table.count("n", 1...10_000)
        table.finish()
        switch mode {
        case .all: return .all
        case .any: return .any
        case .end: return .end
        case .count:
            if count == nil { table.fault("n", "accepted: a number of inputs, 1 to 10000") }
            return .count(count ?? 1)
        }
    }

    // MARK: Edges

    func add(_ edges: [FileValue], to nodes: inout [DeclaredNode]) {
        let keys = nodes.map(\.key.name)
        for (index, value) in edges.enumerated() {
            guard var table = TableReader(value, "\(path).edges[\(index)]", faults) else { continue }
            let from = node("from", &table, keys)
            let to = node("to", &table, keys)
            for (key, end) in [("from", from), ("to", to)] where end == nil && table.value(key) == nil {
                table.fault(key, "missing")
            }
            var edge = DeclaredEdge(to: NodeKey(to ?? ""), choice: .all)
            edge.over = table.text("over")
            if let value = table.value("when"), let condition = condition(value, table.path(of: "when")) {
                edge.choice = .those(condition)
            }
            if table.flag("else") ?? false { edge.choice = .others }
            let joinKey = table.template("key", secrets)
            table.finish()
            guard let from = keys.firstIndex(of: from ?? ""), let target = keys.firstIndex(of: to ?? "")
            else {
                continue
            }
            if nodes[target].join != nil {
                edge.joinKey = joinKey
                if joinKey == nil {
                    table.fault("key", "missing: set the join key, such as \"{{input.id}}\"")
                }
            } else if joinKey != nil {
                table.fault("key", "requires merge on the target step")
            }
            if nodes[target].request.url == nil {
                table.fault("to", "step \"\(nodes[target].key)\" has no request.url")
            }
            nodes[from].edges.append(edge)
        }
    }

    private func condition(_ value: FileValue, _ path: String) -> DeclaredCondition? {
        guard var table = TableReader(value, path, faults) else { return nil }
        let field = table.text("field")
        let operation: DeclaredCondition.Operation = table.choice("op") ?? .equals
        let pattern = operation == .matches ? table.pattern("value") : nil
        let given = table.value("value")
        let expected = given.flatMap { DeclaredValue($0.decimalKind) }
        table.finish()
        guard let field else {
            table.fault("field", "missing")
            return nil
        }
        if expected == nil, operation != .exists { table.fault("value", "missing") }
        return DeclaredCondition(
            field: field, operation: operation, value: expected ?? .boolean(true), pattern: pattern,
            spelling: given?.spelling)
    }
}

extension DeclaredRequest {
    /// Reads a table whose values are templates.
    static func members(
        _ key: String, _ table: inout TableReader, _ secrets: DeclaredSecrets
    ) -> [Member] {
        guard let value = table.value(key), var members = table.table(key, value) else { return [] }
        return members.all().compactMap { entry in
            members.template(entry.key, secrets).map { (entry.key, $0) }
        }
    }

    /// Reports invalid header names.
    static func checkHeaders(_ headers: [Member], _ table: TableReader) {
        for (name, _) in headers where (try? HeaderField(line: "\(name): x")) == nil {
            table.fault("headers", "\(name.debugDescription) is not a valid header name")
        }
    }
}

/// Builds the workflow of a declared module.
enum DeclaredGraph {
    /// A workflow with an edge for each declared edge, link and form, except those that would close a cycle.
    static func workflow(_ nodes: [DeclaredNode]) -> Workflow {
        let places = Dictionary(nodes.enumerated().map { ($1.key, $0) }) { first, _ in first }
        var arrows: [WorkflowArrow] = []
        var reached: [Int] = [0]
        var next = 0
        // A breadth-first walk from the first step decides which edges lead back.
        while next < reached.count {
            let from = reached[next]
            next += 1
            for key in nodes[from].edges.map(\.to) + nodes[from].follows.map(\.to)
                + nodes[from].submissions.map(\.to)
            {
                guard let to = places[key], !behind(to, arrows).contains(from) else { continue }
                let arrow = WorkflowArrow(from: from, to: to)
                if !arrows.contains(arrow) { arrows.append(arrow) }
                if !reached.contains(to) { reached.append(to) }
            }
        }
        let all = Dictionary(nodes.map { ($0.key, $0) }) { first, _ in first }
        var erased = nodes.map { $0.erased(all) }
        for index in nodes.indices {
            (erased[index].rendering, erased[index].sinks) = (nodes[index].stepRendering, nodes[index].sinks)
            erased[index].itemKey = nodes[index].itemKey
        }
        let sitemaps = DeclaredSitemap(first: nodes[0])
        erased[0] = sitemaps.wrap(erased[0])
        for step in sitemaps.steps {
            arrows.append(WorkflowArrow(from: 0, to: erased.count))
            erased.append(step)
        }
        return Workflow(nodes: erased, arrows: arrows.isEmpty && erased.count == 1 ? nil : arrows)
    }

    /// A step and all that are reachable from it.
    private static func behind(_ node: Int, _ arrows: [WorkflowArrow]) -> [Int] {
        var reached = [node]
        var next = 0
        while next < reached.count {
            for arrow in arrows where arrow.from == reached[next] && !reached.contains(arrow.to) {
                reached.append(arrow.to)
            }
            next += 1
        }
        return reached
    }
}
