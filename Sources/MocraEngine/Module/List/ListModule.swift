package import MocraFastPath

/// The module behind `mocra crawl --list`: it fetches the inputs of a list, and crawls no further.
package struct ListModule: Module {
    package static let name: String = "list"
    /// The standard fields of its rows, in order. Selected fields follow them.
    package static let itemFields: [String] = ListStep.fieldNames + ["title"]
    /// The fields that a list's rows have and a site's items lack, as far as their types are fixed.
    package static let fieldTypes: [DeclaredFieldType] =
        SiteModule.fieldTypes + [
            DeclaredFieldType("input", .string), DeclaredFieldType("input_line", .int),
            DeclaredFieldType("input_attempt", .int),
        ]

    package let headers: [HeaderField]
    package let cookies: [Cookie]
    package var columns: ListColumns = ListColumns()
    /// As `SiteModule.changes`.
    package var changes: (tracking: ChangeTracking, definition: String)?
    private let inputs: StreamedSeeds
    private var page: ListPage
    private let followsCookies: Bool

    /// - Parameter inputs: Files of `ListInput`s.
    package init(
        _ inputs: StreamedSeeds, headers: [HeaderField], fields: [SiteField], features: SiteFeatures?,
        cookies: [Cookie], followsCookies: Bool
    ) {
        (self.inputs, self.headers, self.cookies) = (inputs, headers, cookies)
        self.followsCookies = followsCookies
        page = ListPage(fields: fields, features: features)
    }

    /// As `SiteModule.keepsNoindex`.
    package var keepsNoindex: Bool {
        get { page.keepsNoindex }
        set { page.keepsNoindex = newValue }
    }

    package var options: ModuleOptions {
        var scope = inputs.pipe == nil ? CrawlScope(seeds: []) : .any
        scope.seedIndex = inputs.index
        var options = ModuleOptions(scope: scope, session: followsCookies ? true : nil)
        options.media =
            page.fields.isEmpty && page.features?.readsText != true && changes == nil ? .unread : .text
        options.definition = changes?.definition ?? ""
        options.changes = changes?.tracking
        options.changes?.ignoredFields = columns.fields
        (options.listsPages, options.selectedFields) = (true, page.fields.map(\.name))
        options.policies = .list
        return options
    }

    package var workflow: Workflow {
        var node = ErasedNode(page)
        node.rules = StepRules(saving: page.features?.saving, readsPDFs: page.features?.content != nil)
        let rows = ListStep.wrap(node, columns: columns, fields: page.fields)
        return Workflow(nodes: ListLinks(page.features)?.steps(after: rows) ?? [rows])
    }

    package func postProcess(_ context: ModuleContext, _ summary: RunSummary) async throws {
        await page.features?.close()
    }
}

extension ListModule: SeededModule {
    package var taskRules: TaskRules { TaskRules(streamedSeeds: inputs) }
}

/// Extracts what a page adds to its row.
private struct ListPage: Node {
    private struct Extracted: JSONRepresentable {
        var title: String?
        var failure: FetchFailure?
        var fields: [SiteFieldValue] = []
        var features: SiteFeatures.Fields?

        func writeJSON(to writer: inout JSONWriter) {
            writer.beginObject()
            if let failure {
                writer.field("error", failure.kind.rawValue)
                writer.field("message", failure.message)
            }
            writer.field("title", title)
            for field in fields { field.write(to: &writer) }
            features?.write(to: &writer)
            writer.endObject()
        }
    }

    static let key: NodeKey = "page"

    let fields: [SiteField]
    let features: SiteFeatures?
    var keepsNoindex: Bool = false

    func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] { [] }

    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        var output = NodeOutput()
        var found = Extracted()
        if response.isHTML, SitePage.readsTree(fields: fields, features: features) {
            // The pass that builds the tree also finds the title and the robots directives.
            _ = response.document
        } else if features?.links == nil {
            response.scanWithoutLinks()
        }
        let isIndexable = keepsNoindex || context.isIndexable(response)
        found.features = try await features?.fields(
            of: response, isIndexable: isIndexable, lastReading: context.notes[.lastReading], &output)
        if isIndexable || found.features?.file != nil {
            extract(from: response, into: &found, context, &output)
            if let saving = features?.saving, found.features?.file == nil {
                explainMissingFile(of: response, saving, in: &found, &output)
            }
        } else {
            found.failure = FetchFailure(
                kind: .robots, message: SkipReason.noindex.explanation, isRetryable: false)
            output.skip(for: .noindex)
        }
        output.emit(found)
        return output
    }

    /// A page needs no file if the list reads its pages, unless the input is named like a file.
    private func explainMissingFile(
        of response: borrowing Response, _ saving: FileSaving, in found: inout Extracted,
        _ output: inout NodeOutput
    ) {
        let link: WebURL = response.redirectChain.first ?? response.url
        let namesFile: Bool = FileName(link, type: nil, disposition: nil).impliedType?.isHTML == false
        let readsPages: Bool = !fields.isEmpty || features?.content != nil
        guard found.failure == nil, !response.isHTML || namesFile || !readsPages else { return }
        let failure = saving.failure(toSave: response)
        found.failure = failure
        // A file that the user's own rules have left out is no loss.
        guard response.isHTML,
            namesFile || saving.types == nil && saving.patterns.isEmpty || link != response.url
        else { return }
        output.warn(.fileFailed(link.href, failure))
    }

    private func extract(
        from response: borrowing Response, into found: inout Extracted, _ context: ParseContext,
        _ output: inout NodeOutput
    ) {
        (found.title, found.failure) = (response.title, found.features?.content?.failure)
        guard !fields.isEmpty else { return }
        for field in fields { found.fields.append(field.value(in: response)) }
        context.saw(zip(fields, found.fields).map { ("--select \($0.name)", $1.isFound) }, on: response.url)
        guard let fault = response.takeExtractionFault() else { return }
        found.failure = FetchFailure(kind: .parse, message: "\(fault)", isRetryable: false)
        output.warn(.selectorFailed(response.url, reason: "\(fault)"))
    }
}
