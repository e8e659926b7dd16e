import MocraFastPath

/// Passes a page's work on to the requests that continue it: the next pages of its list, and the pages that
/// show the result of its search.
enum SearchFlow {
    /// More requests than this are entries of a list rather than parts of one result.
    private static let resultRequestsMax: Int = 8
    private static let resultWords: [String] = ["result", "search", "list", "export", "hits", "treffer"]

    /// Gives the requests that continue the page its work. Others lose what they copied from its request.
    ///
    /// - Parameter addsSalts: False for a run that began with the identities of version 0.1.0.
    static func pass(
        on response: borrowing Response, to output: inout NodeOutput, step: NodeKey, addsSalts: Bool
    ) {
        let (page, url) = (response.request, response.url)
        let holdsSession = page.holdsSearch
        guard holdsSession || output.listedRequests.contains(where: { $0.work != nil }) else { return }
        let proposed = holdsSession ? output.requests : output.listedRequests
        let leadsToResult =
            holdsSession && output.items.isEmpty && proposed.count == 1
            && isResult(proposed[0].url, of: response)
        let requests = proposed.map { request in
            var request = request
            var own = request.has(.proposed) ? request.work : nil
            own?.traits.remove(.proposed)
            let isNextPage =
                holdsSession && request.isSafe && request.node ?? step == step
                && ListURL.isPage(request.url, ofListAt: url)
            guard
                isNextPage || leadsToResult
                    || own?.traits.isDisjoint(with: [.nextPage, .holdsSession]) == false
            else {
                request.work = addsSalts ? own : nil
                return request
            }
            var work = RequestWork(
                salt: page.work?.listSalt ?? 0, own?.traits ?? (isNextPage ? .nextPage : []))
            if addsSalts { work.salt &+= own?.salt ?? 0 }
            if holdsSession {
                work.traits.formUnion([.urgent, .uncached, .holdsSession])
                work.restart = request.isSafe ? page.work?.restart ?? [] : []
            }
            if request.session == nil, let session = page.session { request.session = session }
            request.work = work
            return request
        }
        output = output.replacing(requests: requests, keepsLinks: !holdsSession)
    }

    /// Turns the only input that a search passes on into its requests, while the session still holds the search.
    /// As an ordinary input, it would be fetched after other searches.
    static func startNextStep(
        of response: borrowing Response, _ output: inout NodeOutput, _ module: CompiledModule, node: Int,
        _ context: ParseContext
    ) async {
        let (page, host) = (response.request, response.url.host)
        guard page.holdsSearch, !page.has(.nextPage), output.dispatches.count == 1,
            let target = target(of: output.dispatches[0], module, from: node)
        else { return }
        let place = GenerateContext(
            run: context.run, module: module.name, node: target.key, depth: context.depth + 1,
            moduleCache: context.moduleCache)
        // A step that fails gets its input in the usual way, with the usual retries.
        guard let requests = try? await target.generate(output.dispatches[0].input, place) else { return }
        output = output.withoutDispatches
        for var request in requests {
            request.node = request.node ?? target.key
            let isResult = requests.count <= resultRequestsMax && request.url.host == host
            let salt = isResult ? 1 : request.meta.isEmpty ? 0 : page.work?.salt ?? 0
            request.work = RequestWork(salt: salt, isResult ? [.proposed, .holdsSession] : .proposed)
            output.follow(request)
        }
    }

    /// The one step that an input starts at once. Nil if there are several, or it has to wait.
    private static func target(
        of dispatch: NodeOutput.Dispatch, _ module: CompiledModule, from node: Int
    ) -> ErasedNode? {
        let targets = module.graph.successors[node].map { module.nodes[$0] }
            .filter { $0.accepts(dispatch) && $0.key == dispatch.node ?? $0.key }
        guard targets.count == 1, dispatch.approval == nil, let target = targets.first, target.join == nil,
            target.stream == nil, !target.takesNoInput
        else { return nil }
        return target
    }

    /// Whether the only link that is followed from a search leads to its result.
    private static func isResult(_ url: WebURL, of response: borrowing Response) -> Bool {
        guard url.host == response.url.host else { return false }
        let path = url.requestTarget.lowercased()
        return resultWords.contains(where: path.contains)
            || response.links().contains { $0.kind == .metaRefresh && $0.url == url }
    }
}

extension Request {
    /// Whether its response shows, or has just set, a search that the session may hold.
    fileprivate var holdsSearch: Bool { has(.holdsSession) && !has(.login) }
}
