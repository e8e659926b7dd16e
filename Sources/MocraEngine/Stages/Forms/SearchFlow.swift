import MocraFastPath

/// Passes a page's work on to the requests that continue it: the next pages of its list, and the requests
/// that read the search which it has left in the session.
final class SearchFlow: OutputStage {
    /// More requests than this are entries of a list rather than parts of one result.
    private static let resultRequestsMax: Int = 8
    /// Two steps that submit each other's forms must still end.
    private static let levelMax: UInt8 = 4

    private let ownership: RequestOwnership
    private let modules: [CompiledModule]

    init(_ modules: [CompiledModule], _ ownership: RequestOwnership) {
        (self.modules, self.ownership) = (modules, ownership)
    }

    func waits(for response: borrowing Response) -> Bool {
        response.request.holdsSearch && response.isSuccess
    }

    func review(_ output: inout NodeOutput, of response: borrowing Response, _ call: StepCall) {
        guard !output.notes[flag: .skipsReview], !modules[call.module].has(.ignoresLinks) else { return }
        pass(on: response, to: &output, module: call.module, node: call.node)
    }

    /// Gives the requests that continue the page its work. Others lose what they copied from its request.
    func pass(on response: borrowing Response, to output: inout NodeOutput, module: Int, node: Int) {
        var page = response.request
        let step = modules[module].nodes[node].key
        if page.has(.search), !page.has(.holdsSession), response.isSuccess,
            output.requests.contains(where: { Self.dropsSearch($0, after: page, step: step) })
        {
            // Only a search that ran alone is still in the session.
            output.notes[flag: .continuesSharedSearch] = !page.has(.uncached)
            page.work = ownership.opening(
                PendingRequest(request: page, moduleIndex: module, nodeIndex: node), holdsSession: true)
        }
        guard page.holdsSearch || output.listedRequests.contains(where: { $0.work != nil }) else { return }
        let proposed = page.holdsSearch ? output.requests : output.listedRequests
        let leadsToResult =
            page.holdsSearch && output.items.isEmpty && proposed.count == 1
            && Self.isResult(proposed[0].url, of: response)
        let requests = proposed.map { request in
            var request = request
            var own = request.has(.proposed) ? request.work : nil
            own?.traits.remove(.proposed)
            let isNextPage = page.holdsSearch && Self.isNextPage(request, after: page, step: step)
            let continues =
                isNextPage || leadsToResult
                || page.holdsSearch && Self.readsSearch(request, of: page, step: step)
                || own?.traits.isDisjoint(with: [.nextPage, .holdsSession]) == false
            guard continues else {
                request.work = ownership.isEnabled ? own : nil
                return request
            }
            return continuing(page, with: request, own ?? RequestWork(isNextPage ? .nextPage : []))
        }
        output = output.replacing(requests: requests, keepsLinks: !page.holdsSearch)
    }

    private func continuing(_ page: Request, with request: Request, _ own: RequestWork) -> Request {
        var request = request
        var work = RequestWork(salt: page.work?.listSalt ?? 0, own.traits)
        if ownership.isEnabled { work.salt &+= own.salt }
        if page.holdsSearch {
            work.traits.formUnion([.urgent, .uncached, .holdsSession])
            work.level = page.work?.level ?? 0
            // The POST for a list's next page has its search with it.
            if request.isSafe || !own.traits.contains(.nextPage) { work.restart = page.work?.restart ?? [] }
        }
        if request.session == nil, let session = page.session { request.session = session }
        request.work = work
        return request
    }

    /// Turns the inputs that read a page's search into requests, while the session still holds it: the only
    /// input of the search, or those of rows that are addressed by their position.
    func complete(_ output: inout NodeOutput, of response: borrowing Response, _ call: StepCall) async {
        let (page, host) = (response.request, response.url.host)
        let module = call.module
        let node = call.node
        let context = call.context
        guard !output.dispatches.isEmpty else { return }
        let isOnly = output.dispatches.count == 1 && !page.has(.nextPage)
        guard isOnly || response.links().contains(where: { ListURL.isPosition($0.url) }) else { return }
        let identity = URLFingerprint(high: page.work?.salt ?? 0, low: page.url.fingerprint.low)
        var remaining: [NodeOutput.Dispatch] = []
        for (ordinal, dispatch) in output.dispatches.enumerated() {
            // A step that fails gets its input in the usual way, with the usual retries.
            guard let requests = try? await requests(for: dispatch, modules[module], from: node, context)
            else {
                remaining.append(dispatch)
                continue
            }
            let salt = Lineage.input(ordinal, of: identity).value
            for var request in requests {
                let readsSearch =
                    request.url.host == host
                    && (isOnly && requests.count <= Self.resultRequestsMax || ListURL.isPosition(request.url))
                request.work =
                    readsSearch
                    ? RequestWork(salt: salt, [.proposed, .holdsSession])
                    : RequestWork(salt: request.hasMetaOrNotes ? salt : 0, .proposed)
                output.follow(request)
            }
        }
        output = output.replacing(dispatches: remaining)
    }

    /// The requests that the input's step generates for it. Nil if the input is for several steps, needs
    /// approval, or goes to a step that joins, streams or takes no input.
    private func requests(
        for dispatch: NodeOutput.Dispatch, _ module: CompiledModule, from node: Int, _ context: ParseContext
    ) async throws -> [Request]? {
        let targets = module.graph.successors[node].map { module.nodes[$0] }
            .filter { $0.accepts(dispatch) && $0.key == dispatch.node ?? $0.key }
        guard targets.count == 1, dispatch.approval == nil, let target = targets.first, target.join == nil,
            target.stream == nil, !target.takesNoInput
        else { return nil }
        let place = GenerateContext(
            run: context.run, module: module.name, node: target.key, depth: context.depth + 1,
            moduleCache: context.moduleCache)
        return try await target.generate(dispatch.input, place).map { request in
            var request = request
            request.node = request.node ?? target.key
            return request
        }
    }

    // MARK: Recognising requests

    private static func isNextPage(_ request: Request, after page: Request, step: NodeKey) -> Bool {
        request.isSafe && request.node ?? step == step
            && ListURL.mayContinue(page.url, with: request.url, isOnAnyPath: !page.isSafe)
    }

    /// Whether a request is for the next page of a search, and does not name the search.
    private static func dropsSearch(_ request: Request, after page: Request, step: NodeKey) -> Bool {
        guard page.url.query != nil,
            request.has([.nextPage, .proposed]) || isNextPage(request, after: page, step: step)
        else { return false }
        return ListURL.dropsTerm(of: page.url, in: request.url, body: request.body)
    }

    /// Whether a request is a row of the page's result, or a form that narrows it for another step.
    private static func readsSearch(_ request: Request, of page: Request, step: NodeKey) -> Bool {
        guard request.url.host == page.url.host else { return false }
        let isForm = !request.isSafe || request.has([.search, .proposed])
        guard isForm else { return ListURL.isPosition(request.url) }
        return request.node ?? step != step && !request.has(.login) && page.work?.level ?? 0 < levelMax
    }

    /// Whether the only link that is followed from a search leads to its result.
    private static func isResult(_ url: WebURL, of response: borrowing Response) -> Bool {
        guard url.host == response.url.host else { return false }
        return ListURL.namesResult(url)
            || response.links().contains { $0.kind == .metaRefresh && $0.url == url }
    }
}

extension Request {
    /// Whether its response shows, or has just set, a search that the session may hold.
    fileprivate var holdsSearch: Bool { has(.holdsSession) && !has(.login) }
}
