import MocraFastPath

/// Tells a `CandidateBuilder` which URLs it can drop as duplicates.
protocol SeenFilter {
    /// Whether the URL was found before, and `depth` is no improvement that matters.
    mutating func isKnown(_ identity: URLFingerprint, depth: Int) -> Bool
}

extension FrontierMachine: SeenFilter {}

/// Turns a module's requests and links into frontier candidates: canonical, with step, scope and priority,
/// and without known duplicates.
final class CandidateBuilder: Sendable {
    /// Plain links that the URL patterns treat alike.
    private struct PlainGroup {
        var links: [PlainLinks.Link] = []
        /// The index of the first among the page's links.
        var first: Int = 0

        mutating func append(_ link: PlainLinks.Link, at index: Int, of count: Int) {
            if links.isEmpty {
                links.reserveCapacity(count - index)
                first = index
            }
            links.append(link)
        }
    }

    private let modules: [CompiledModule]
    private let rules: URLRules
    private let politeness: RunPoliteness
    private let filteredLane: Int?
    private let laneCount: Int
    private let defaultPriority: (@Sendable (PendingRequest) -> Int)?
    /// The longest URL that stays bytes in `PlainLinks`; 0 if none does.
    private let plainLengthMax: Int
    private let filter: URLFilter?
    private let maxDepth: Int

    /// - Parameter filteredLane: The lane whose hosts the seen filter knows. Nil if it knows all hosts, as
    ///   that of a store does. The store then deduplicates a page's plain links itself.
    init(_ context: RunContext, filtersOnlyLane filteredLane: Int?) {
        modules = context.modules
        rules = context.urlRules
        politeness = context.politeness
        self.filteredLane = filteredLane
        laneCount = context.limits.laneCount
        defaultPriority = context.defaultPriority.callback
        let limits = context.limits.frontier
        filter = limits.filter.isEmpty ? nil : limits.filter
        maxDepth = limits.maxDepth ?? .max
        // Priorities need a parsed URL.
        plainLengthMax = filteredLane == nil && defaultPriority == nil ? limits.maxURLLength : 0
    }

    /// The candidates for a page's requests and links.
    func candidates(
        of output: NodeOutput, from page: RequestEntry<PendingRequest>, _ lineages: RequestLineages,
        outside: OutsideLinks? = nil, seen: inout some SeenFilter
    ) -> FoundRequests {
        let source = RequestSource(page)
        var result = candidates(output.listedRequests, from: source, lineages, outside: outside, seen: &seen)
        if let links = output.links { add(links, from: source, to: &result, &seen) }
        return result
    }

    func candidates(
        _ requests: [Request], from source: RequestSource, _ lineages: RequestLineages?,
        outside: OutsideLinks? = nil, seen: inout some SeenFilter
    ) -> FoundRequests {
        var result = FoundRequests(outside: outside)
        var lineages = lineages
        let nodeIndices = modules[source.module].nodeIndices
        for (index, request) in requests.enumerated() {
            var node = source.node
            if let key = request.node {
                guard let index = nodeIndices[key] else {
                    result.errors.append(unknownStep(key, of: modules[source.module], request.url))
                    continue
                }
                node = index
            }
            var pending = pending(request, node: node, from: source)
            if let input = source.input {
                rules.ownership.assign(
                    &pending.request, toInput: input, laps: source.laps, module: source.module)
            }
            if request.dontFilter {
                pending.lineage = lineages?.next(pending.request.identity(namespace: 0), at: index) ?? .root
            }
            add(pending, depth: request.isStep ? source.depth : source.stayDepth, to: &result, &seen)
        }
        // Hosts take turns in the order of their arrival.
        if defaultPriority != nil { result.found.sort { $0.priority > $1.priority } }
        return result
    }

    /// The candidate for a request that is not canonicalized further, such as a redirect target.
    func candidate(_ pending: PendingRequest, depth: Int) -> FrontierCandidate<PendingRequest> {
        let isInScope = isInScope(pending.request.url, module: pending.moduleIndex)
        return candidate(pending, identity(of: pending), depth: depth, isInScope)
    }

    /// Adds a page's links to `result`. Most links are duplicates, so plain references are deduplicated
    /// without being parsed.
    private func add(
        _ links: PageLinks, from source: RequestSource, to result: inout FoundRequests,
        _ seen: inout some SeenFilter
    ) {
        let namespace = rules.ownership.namespace(module: source.module, node: source.node)
        let isBaseFiltered = isFiltered(links.base)
        let isBaseInScope = isInScope(links.base, module: source.module)
        let areAlike = filter == nil || modules[source.module].hasOrdinaryLinks(step: source.node)
        let lengthMax = areAlike && links.base.host == source.parent?.host ? plainLengthMax : 0
        let seeds = modules[source.module].scope.seedIndex
        let keepsPlain =
            rules.canonicalization == .default && rules.mirrors?.original(of: links.base) == nil
            && links.base.foldingSpelling == links.base
            && (rules.droppedParameters == nil || links.base.query == nil)
        let (urls, ends) = keepsPlain ? links.plainURLs() : ([], [])
        var allowed = PlainGroup()
        var excluded = PlainGroup()
        var end: UInt32 = 0
        for index in links.indices {
            if !ends.isEmpty, links.isRepeat(at: index) {
                result.known += 1
                continue
            }
            guard !ends.isEmpty, ends[index] > end else {
                let pending = pending(Request(links[index].url), node: source.node, from: source)
                add(pending, depth: source.depth, to: &result, &seen)
                continue
            }
            let start = exchange(&end, with: ends[index])
            let url = urls.span.extracting(Int(start)..<Int(end))
            let identity = Request.identity(ofGet: URLFingerprint(url), namespace: namespace)
            let link = PlainLinks.Link(
                identity: identity, start: start, end: end, position: result.found.count)
            let staysBytes = url.count <= lengthMax && seeds?.contains(href: url) != true
            if staysBytes, filter == nil {
                allowed.append(link, at: index, of: links.count)
            } else if isBaseFiltered, seen.isKnown(identity, depth: source.depth) {
                // This is cheaper than a search for the patterns.
                result.known += 1
            } else if staysBytes, let isAllowed = filter?.allows(plain: url) {
                if isAllowed {
                    allowed.append(link, at: index, of: links.count)
                } else {
                    excluded.append(link, at: index, of: links.count)
                }
            } else {
                let pending = pending(Request(links.target(at: index)), node: source.node, from: source)
                result.found.append(candidate(pending, identity, depth: source.depth, isBaseInScope))
            }
        }
        func plainLinks(_ group: PlainGroup) -> PlainLinks? {
            guard let identity = group.links.first?.identity else { return nil }
            let pending = pending(Request(links.target(at: group.first)), node: source.node, from: source)
            let template = candidate(pending, identity, depth: source.depth, isBaseInScope)
            return PlainLinks(template: template, urls: urls, links: group.links)
        }
        result.plain = plainLinks(allowed)
        result.excluded = plainLinks(excluded)
    }

    private func add(
        _ pending: PendingRequest, depth: Int, to result: inout FoundRequests, _ seen: inout some SeenFilter
    ) {
        let (identity, url) = (identity(of: pending), pending.request.url)
        if let outside = result.outside, let identity, !isStreamedSeed(pending) {
            let outcome = outside.add(pending, identity, depth: depth, &seen) {
                isInScope(url, module: pending.moduleIndex)
            }
            if outcome == .isDuplicate { result.known += 1 }
            guard outcome == .isAdmittedNow else { return }
        }
        if politeness.weights != nil, url.host != pending.parent?.host { result.outbound.append(url) }
        if let identity, isFiltered(url), seen.isKnown(identity, depth: depth) {
            result.known += 1
        } else {
            let isInScope = isInScope(url, module: pending.moduleIndex)
            result.found.append(candidate(pending, identity, depth: depth, isInScope))
        }
    }

    private func isFiltered(_ url: WebURL) -> Bool {
        filteredLane == nil || RunContext.lane(of: url, count: laneCount) == filteredLane
    }

    private func pending(_ request: Request, node: Int, from source: RequestSource) -> PendingRequest {
        var request = request
        let route = request.url.route
        if let dropped = rules.droppedParameters, isLink(request, node: node, from: source) {
            request.url = request.url.canonicalized(.trackingParameters, tracking: dropped)
        }
        request.normalizeURL(rules.canonicalization)
        if source.parent != nil, let original = rules.mirrors?.original(of: request.url),
            request.isSafe, !request.headers.contains(where: { Redirects.isBoundToOrigin($0.name) })
        {
            request.url = original
        }
        if route != nil, rules.keepsRoutes, rules.renders(request, in: modules[source.module].nodes[node]) {
            request.url = request.url.withRoute(route)
        }
        var pending = PendingRequest(
            request: request, moduleIndex: source.module, nodeIndex: node, parent: source.parent)
        pending.laps = source.laps
        return pending
    }

    /// Whether it is an ordinary link of a page, and not a seed, a form, a next page, a sitemap or an asset.
    private func isLink(_ request: Request, node: Int, from source: RequestSource) -> Bool {
        source.parent != nil && source.input == nil && request.work == nil && request.method == "GET"
            && !request.dontFilter && request.url.query != nil
            && modules[source.module].hasOrdinaryLinks(step: node) && request.node != SiteRobots.key
    }

    private func identity(of pending: PendingRequest) -> URLFingerprint? {
        guard !pending.request.dontFilter else { return nil }
        let namespace = rules.ownership.namespace(module: pending.moduleIndex, node: pending.nodeIndex)
        return pending.request.identity(namespace: namespace)
    }

    private func isInScope(_ url: WebURL, module: Int) -> Bool {
        modules[module].scope.allows(url.host) || rules.seedScope?.allows(url, module: module) == true
    }

    private func candidate(
        _ pending: PendingRequest, _ identity: URLFingerprint?, depth: Int, _ isInScope: Bool
    ) -> FrontierCandidate<PendingRequest> {
        let module = pending.moduleIndex
        let seed = identity != nil && isStreamedSeed(pending) ? seed(for: pending) : nil
        let depth = seed == nil ? depth : 0
        var pending = seed ?? pending
        if !rules.hasCurrentRows { pending.request.spelling = nil }
        var priority = pending.request.priority
        if let defaultPriority, priority == 0, !pending.isRedirect { priority = defaultPriority(pending) }
        var candidate = FrontierCandidate(
            url: pending.request.url, identity: identity, depth: depth,
            priority: Self.saturatingSum(priority, modules[module].priority),
            isInScope: isInScope, obeysRobots: politeness.obeysRobots(pending),
            parent: pending.parent, payload: pending)
        // The operator's URL patterns do not apply to a list of pages, such as a sitemap.
        let isIndex = modules[module].nodes[pending.nodeIndex].bodyBytesMax != nil
        let reach = modules[module].nodes[pending.nodeIndex].rules?.reach ?? .scope
        candidate.isLink = pending.parent != nil && !isIndex && !reach.carriesWork
        candidate.isRedirect = pending.isRedirect
        candidate.isUnscoped = reach != .scope
        if !isInScope, candidate.isLink, rules.takesOneHop, modules[module].isSiteCrawl {
            // No link leads further, because `OneHopStage` drops those of such a page.
            candidate.isInScope = true
            if depth <= maxDepth { candidate.isUnscoped = true }
        }
        if let filter, pending.request.spelling != nil {
            candidate.passesPatterns = filter.allows(
                pending.request.url, or: pending.request.sentURL, onlyExcludes: candidate.isUnscoped)
        }
        if let work = pending.request.work, work.traits.contains(.urgent) {
            candidate.priority = RequestOwnership.urgentPriority + Int(work.level)
        }
        candidate.sessionUse = rules.ownership.sessionUse(of: pending)
        return candidate
    }

    /// Whether a link or a redirect leads to a streamed seed, which may not have been admitted yet.
    private func isStreamedSeed(_ pending: PendingRequest) -> Bool {
        guard pending.parent != nil || !pending.redirectChain.isEmpty, (pending.request.work?.salt ?? 0) == 0
        else { return false }
        return modules[pending.moduleIndex].scope.seedIndex?.contains(pending.request.url) == true
    }

    /// The seed that replaces such a request, so that depth and filters do not depend on which came first.
    /// Nil if the request is no duplicate of the seed's, such as one for another step.
    private func seed(for pending: PendingRequest) -> PendingRequest? {
        let module = modules[pending.moduleIndex]
        guard !module.isList else { return nil }
        var request = Request(pending.request.url)
        if !module.listsPages {
            // The feed reports a seed that the step cannot take.
            guard pending.nodeIndex == 0, module.taskStep == nil,
                let own = (try? module.taskRules.requests([request.url], module.nodes[0].key))?.first,
                own.identity(namespace: 0) == pending.request.identity(namespace: 0)
            else { return nil }
            request = own
        }
        request.spelling = pending.request.spelling
        return PendingRequest(request: request, moduleIndex: pending.moduleIndex, nodeIndex: 0, parent: nil)
    }

    private func unknownStep(_ key: NodeKey, of module: CompiledModule, _ url: WebURL) -> StepError {
        let problem = "module \"\(module.name)\" has no step \"\(key)\""
        return StepError(url: url, message: problem + ": the request must name a workflow step")
    }

    /// Priorities come from modules, so their sum must not trap.
    private static func saturatingSum(_ left: Int, _ right: Int) -> Int {
        let (sum, overflows) = left.addingReportingOverflow(right)
        return overflows ? (left < 0 ? .min : .max) : sum
    }
}
