import MocraFastPath
import Synchronization

/// Turns a module's requests and links into frontier candidates: canonical, with step, scope and priority,
/// and without known duplicates.
package final class CandidateBuilder: Sendable {
    /// Plain links that have the same verdict.
    private struct PlainGroup {
        var links: [PlainLinks.Link] = []

        mutating func append(_ link: PlainLinks.Link, of count: Int) {
            if links.isEmpty { links.reserveCapacity(count - Int(link.index)) }
            links.append(link)
        }
    }

    private let modules: [CompiledModule]
    private let urlRules: URLRules
    private let rules: LinkRules
    private let politeness: RunPoliteness
    private let filteredLane: Int?
    private let laneCount: Int
    private let ordering: LinkOrdering
    private let keepsBytes: Bool

    /// - Parameter filteredLane: The lane whose hosts the seen filter knows. Nil if it knows all hosts, as
    ///   that of a store does.
    init(_ context: RunContext, filtersOnlyLane filteredLane: Int?) {
        modules = context.modules
        urlRules = context.urlRules
        rules = context.urlRules.links
        politeness = context.politeness
        self.filteredLane = filteredLane
        laneCount = context.limits.laneCount
        ordering = context.linkOrdering.withLock { $0 }
        keepsBytes = LinkBypass(context).isPossible
    }

    /// The candidates for a page's requests and links.
    func candidates(
        of output: NodeOutput, from page: RequestEntry<PendingRequest>, _ lineages: RequestLineages,
        outside: OutsideLinks? = nil, seen: inout some SeenFilter
    ) -> FoundRequests {
        let source = RequestSource(page)
        var result = candidates(output.listedRequests, from: source, lineages, outside: outside, seen: &seen)
        guard let links = output.links else { return result }
        add(links, output.annotator, from: source, to: &result, &seen)
        sortByPriority(&result)
        return result
    }

    package func candidates(
        _ requests: [Request], from source: RequestSource, _ lineages: RequestLineages?,
        outside: OutsideLinks? = nil, seen: inout some SeenFilter
    ) -> FoundRequests {
        var result = FoundRequests(outside: outside, patterns: rules.filter.current)
        result.isOfSeeds = source.parent == nil
        if result.patterns != nil {
            result.tally = LinkTally(
                seed: source.stayDepth == 0 ? source.parent : nil,
                wantedTypes: modules[source.module].nodes[0].rules?.saving?.wantedTypes ?? [])
        }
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
            var pending = pending(request, node: node, from: source, &result)
            if let input = source.input {
                urlRules.ownership.assign(
                    &pending.request, toInput: input, laps: source.laps, module: source.module)
            }
            if request.dontFilter {
                pending.lineage = lineages?.next(pending.request.identity(namespace: 0), at: index) ?? .root
            }
            add(pending, depth: request.isStep ? source.depth : source.stayDepth, to: &result, &seen)
        }
        sortByPriority(&result)
        return result
    }

    /// Hosts take turns in the order of their arrival.
    private func sortByPriority(_ result: inout FoundRequests) {
        if ordering.defaultPriority != nil { result.found.sort { $0.priority > $1.priority } }
    }

    /// The candidate for a request that is not canonicalized further, such as a redirect target.
    func candidate(_ pending: PendingRequest, depth: Int) -> FrontierCandidate<PendingRequest> {
        var (pending, depth) = (pending, depth)
        let identity = identity(of: pending)
        if identity != nil, let seed = streamedSeed(for: pending) { (pending, depth) = (seed, 0) }
        return candidate(pending, identity, depth: depth, verdict(on: pending, depth, rules.filter.current))
    }

    /// Whether the current URL patterns rule out a request that is already queued.
    func isExcluded(_ pending: borrowing PendingRequest, depth: Int) -> Bool {
        guard let patterns = rules.filter.current else { return false }
        let (url, spelling) = (pending.request.url, pending.request.spelling)
        // A queued request stays so, even if the scope or the depth limit would now refuse it.
        let role = rules.verdict(onHostOf: url, role(of: pending), module: pending.moduleIndex, depth: depth)
            .role
        let href = url.href
        let verdict = rules.verdict(
            on: href.utf8.span, or: spelling == nil ? nil : pending.request.sentURL,
            after: LinkRules.Verdict(role: role), patterns)
        return verdict.refusal == .filter && streamedSeed(for: copy pending) == nil
    }

    /// Adds a page's links to `result`. Most links are duplicates, so plain references are judged and
    /// deduplicated without being parsed.
    private func add(
        _ links: PageLinks, _ notes: LinkAnnotator?, from source: RequestSource,
        to result: inout FoundRequests,
        _ seen: inout some SeenFilter
    ) {
        let role = modules[source.module].linkRole(step: source.node, isFromPage: true)
        let namespace = urlRules.ownership.namespace(module: source.module, node: source.node)
        let isBaseFiltered = isFiltered(links.base)
        let staysBytes = keepsBytes && links.base.hasHost(of: source.parent)
        let host = rules.verdict(onHostOf: links.base, role, module: source.module, depth: source.depth)
        let (seeds, patterns) = (modules[source.module].scope.seedIndex, result.patterns)
        let (urls, ends) = rules.keepsPlainLinks(of: links.base) ? links.plainURLs() : ([], [])
        var completion: PlainLinks.Completion?
        if let notes { completion = { self.attach(notes.annotation(for: links[$1].url), to: &$0) } }
        var allowed = PlainGroup()
        var excluded = PlainGroup()
        var end: UInt32 = 0
        let count: Int = links.endIndex
        for index in 0..<count {
            if !ends.isEmpty, links.isRepeat(at: index) {
                result.known += 1
                continue
            }
            let start = exchange(&end, with: ends.isEmpty ? 0 : ends[index])
            let url = urls.span.extracting(Int(start)..<Int(end))
            guard end > start, rules.keepsPlain(url), seeds?.contains(href: url) != true else {
                let link = links[index].url
                let pending = pending(Request(link), node: source.node, from: source, &result)
                let isNoted = notes?.applies(to: link) == true
                if add(pending, depth: source.depth, mayWait: !isNoted, to: &result, &seen), isNoted {
                    completion?(&result.found[result.found.count - 1], index)
                }
                continue
            }
            let identity = Request.identity(ofGet: URLFingerprint(url), namespace: namespace)
            let link = PlainLinks.Link(
                identity: identity, start: start, end: end, position: UInt32(result.found.count),
                index: UInt32(index))
            let verdict = rules.verdict(on: url, after: host, patterns)
            result.tally.add(verdict, by: patterns, on: url)
            let isGrouped = staysBytes && (verdict.refusal == host.refusal || verdict.refusal == .filter)
            if !isGrouped || ordering.leavesURLsOut, isBaseFiltered,
                seen.recordOrDrop(identity, depth: source.depth, isRefused: verdict.refusal != nil)
            {
                result.known += 1
            } else if isGrouped, verdict.refusal == host.refusal {
                allowed.append(link, of: count)
            } else if isGrouped {
                excluded.append(link, of: count)
            } else {
                let pending = pending(
                    Request(links.target(at: index)), node: source.node, from: source, &result)
                var candidate = candidate(pending, identity, depth: source.depth, verdict)
                completion?(&candidate, index)
                result.found.append(candidate)
            }
        }
        func plainLinks(_ group: PlainGroup, _ verdict: LinkRules.Verdict) -> PlainLinks? {
            guard let first = group.links.first else { return nil }
            let pending = pending(
                Request(links.target(at: Int(first.index))), node: source.node, from: source, &result)
            let template = candidate(pending, first.identity, depth: source.depth, verdict)
            return PlainLinks(template: template, urls: urls, links: group.links, completion: completion)
        }
        let plain = plainLinks(allowed, host)
        let refused = plainLinks(excluded, LinkRules.Verdict(role: host.role, refusal: .filter))
        (result.plain, result.excluded) = (plain, refused)
    }

    /// Gives a link's candidate its note, and the priority that follows from it.
    private func attach(_ note: (any LinkAnnotation)?, to candidate: inout FrontierCandidate<PendingRequest>)
    {
        // A link to a streamed seed has become that seed.
        guard let note, candidate.payload.parent != nil else { return }
        note.attach(to: &candidate.payload.request)
        guard ordering.annotatedPriority != nil,
            candidate.priority == modules[candidate.payload.moduleIndex].priority
        else {
            return
        }
        candidate.priority = Self.saturatingSum(note.priority(of: candidate.url), candidate.priority)
    }

    /// Returns whether it has appended a candidate to `result.found`.
    ///
    /// - Parameter mayWait: False for a link that may get a note, which `WaitingLinks` cannot carry.
    @discardableResult
    private func add(
        _ link: consuming PendingRequest, depth: Int, mayWait: Bool = true, to result: inout FoundRequests,
        _ seen: inout some SeenFilter
    ) -> Bool {
        var (pending, depth) = (link, depth)
        let (identity, url) = (identity(of: pending), pending.request.url)
        let isOutbound = politeness.weights != nil && !url.hasHost(of: pending.parent)
        if identity != nil, let seed = streamedSeed(for: pending) { (pending, depth) = (seed, 0) }
        let verdict = verdict(on: pending, depth, result.patterns)
        count(verdict, on: pending, &result)
        // Only the link's own shard knows whether a seed's redirect has brought its host into scope.
        let mayBeDropped =
            verdict.refusal != .scope || !urlRules.mayBeInOtherScope(url, foundOn: pending.parent)
        if mayWait, let outside = result.outside, let identity, mayBeDropped {
            let outcome = outside.add(pending, identity, depth: depth, verdict.refusal, &seen)
            if outcome == .isDuplicate { result.known += 1 }
            guard outcome == .isAdmittedNow else { return false }
        }
        if isOutbound { result.outbound.append(url) }
        if let identity, mayBeDropped, isFiltered(url),
            seen.recordOrDrop(identity, depth: depth, isRefused: verdict.refusal != nil)
        {
            result.known += 1
            return false
        }
        result.found.append(candidate(pending, identity, depth: depth, verdict))
        return true
    }

    @inline(__always)
    private func count(
        _ verdict: LinkRules.Verdict, on pending: borrowing PendingRequest, _ result: inout FoundRequests
    ) {
        let href = pending.request.url.href
        let isPage = verdict.role == .beyondScope ? pending.nodeIndex == 0 : verdict.role.obeysPatterns
        result.tally.add(verdict, by: result.patterns, on: href.utf8.span, isPage: isPage)
        guard let patterns = result.patterns, pending.isStart, pending.nodeIndex == 0,
            patterns.match(href.utf8.span, onlyExcludes: true).exclude != nil
        else { return }
        // A link to a streamed seed has become that seed, which its list counts.
        if result.isOfSeeds { result.tally.add(.excludedSeeds, matched: 1, href.utf8.span) }
    }

    private func isFiltered(_ url: WebURL) -> Bool {
        filteredLane == nil || RunContext.lane(of: url, count: laneCount) == filteredLane
    }

    private func pending(
        _ request: Request, node: Int, from source: RequestSource, _ result: inout FoundRequests
    ) -> PendingRequest {
        var request = request
        let route = request.url.route
        if let shorter = rules.droppingParameters(of: request.url), isLink(request, node: node, from: source)
        {
            result.tally.add(request.url, shortenedTo: shorter, by: rules.droppingRules(for: request.url))
            request.url = shorter
        }
        rules.normalize(&request, isFromPage: source.parent != nil)
        if route != nil, urlRules.keepsRoutes,
            urlRules.renders(request, in: modules[source.module].nodes[node])
        {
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
            && !request.dontFilter && modules[source.module].hasOrdinaryLinks(step: node)
            && !modules[source.module].nodes[node].traits.contains(.readsRobots)
    }

    private func identity(of pending: PendingRequest) -> URLFingerprint? {
        guard !pending.request.dontFilter else { return nil }
        let namespace = urlRules.ownership.namespace(module: pending.moduleIndex, node: pending.nodeIndex)
        return pending.request.identity(namespace: namespace)
    }

    private func role(of pending: borrowing PendingRequest) -> LinkRole {
        let role = modules[pending.moduleIndex].linkRole(
            step: pending.nodeIndex, isFromPage: pending.parent != nil)
        // A download may redirect to a URL that does not show its file.
        guard !pending.redirectChain.isEmpty, pending.nodeIndex == 0,
            let saving = modules[pending.moduleIndex].outsideSaving,
            !rules.hasInScope(pending.request.url, module: pending.moduleIndex),
            saving.isShown(by: pending) || rules.isDownloadRedirect(pending, under: saving)
        else { return role }
        return .beyondScope
    }

    private func verdict(on pending: borrowing PendingRequest, _ depth: Int, _ patterns: URLFilter.Patterns?)
        -> LinkRules.Verdict
    {
        var verdict = rules.verdict(
            on: pending.request, role(of: pending), module: pending.moduleIndex, depth: depth, patterns)
        if rules.hasOutgrown(pending.request.url, parent: pending.parent), verdict.refusal == nil,
            verdict.role != .carrier
        {
            verdict.refusal = .urlTooLong
        }
        return verdict
    }

    private func candidate(
        _ pending: PendingRequest, _ identity: URLFingerprint?, depth: Int, _ verdict: LinkRules.Verdict
    ) -> FrontierCandidate<PendingRequest> {
        var pending = pending
        if !urlRules.hasCurrentRows { pending.request.spelling = nil }
        var priority = pending.request.priority
        if priority == 0, !pending.isRedirect {
            priority = ordering.defaultPriority?(pending) ?? 0
            if priority == 0, !pending.request.isPlain {
                priority = ordering.annotatedPriority?(pending.request) ?? 0
            }
        }
        var candidate = FrontierCandidate(
            url: pending.request.url, identity: identity, depth: depth,
            priority: Self.saturatingSum(priority, modules[pending.moduleIndex].priority),
            obeysRobots: politeness.obeysRobots(pending), parent: pending.parent, payload: pending)
        candidate.role = verdict.role
        candidate.refusal = verdict.refusal
        candidate.isRedirect = pending.isRedirect
        if let work = pending.request.work, work.traits.contains(.urgent) {
            candidate.priority = RequestOwnership.urgentPriority + Int(work.level)
        }
        candidate.sessionUse = urlRules.ownership.sessionUse(of: pending)
        return candidate
    }

    /// The streamed seed that replaces a link or a redirect to it, so that depth and filters do not depend on
    /// which came first. Nil if the request is no duplicate of a seed's, such as one for another step.
    private func streamedSeed(for pending: PendingRequest) -> PendingRequest? {
        let module = modules[pending.moduleIndex]
        guard pending.parent != nil || !pending.redirectChain.isEmpty, (pending.request.work?.salt ?? 0) == 0,
            module.scope.seedIndex?.contains(pending.request.url) == true, !module.isList
        else { return nil }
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
