import MocraFastPath

/// The few requests that show why several URLs give one page.
struct SamePageProbes {
    typealias Group = SamePageMachine.Group
    private typealias Answer = SamePageMachine.Evidence.Answer

    static let bodyBytesMax: Int = 512 << 10

    let attempt: Attempt
    let context: FeatureContext

    /// Returns the group with its finding, which stays `untested` if the run ends first.
    ///
    /// - Parameters:
    ///   - known: A page of the host that had other content.
    ///   - reportsMissing: Whether an impossible URL is known to get an error status.
    func run(_ group: Group, _ likeness: PageLikeness, known: PendingRequest?, reportsMissing: inout Bool)
        async -> Group
    {
        var group: Group = group
        group.finding = .real
        if likeness.relation(to: group.likeness) == .apartFromNumbers {
            guard let again = await attempt.probe(attempt.entry.payload, bytesMax: Self.bodyBytesMax),
                likeness.hasSupportNumbers(unlike: group.likeness, again: PageLikeness(again))
            else {
                // They differ in real figures.
                group.likeness.isNotice = false
                return await unlessStopped(group)
            }
            group.ignoresNumbers = true
        }
        var evidence = SamePageMachine.Evidence(hasKnownPage: known != nil)
        let folder: Substring = Self.folder(of: attempt.url)
        if !reportsMissing, let page = page(at: folder + impossibleName),
            let response = await attempt.probe(page, bytesMax: Self.bodyBytesMax)
        {
            evidence.impossibleURL = answer(response, group)
            reportsMissing = response.status == 404 || response.status == 410
            let canonical: WebURL? = response.links(rel: "canonical").first?.url
            group.owners = [String(folder)] + (canonical.map { [String($0.requestTarget)] } ?? [])
        }
        // One request after the impossible URL shows both that the site is down, and that it is not.
        if let known, let response = await attempt.probe(known, bytesMax: Self.bodyBytesMax) {
            evidence.knownPage = answer(response, group)
        }
        group.finding = evidence.finding
        return await unlessStopped(group)
    }

    /// Whether the form at the end of a redirect is also shown for a path that cannot exist.
    func findsGate(_ likeness: PageLikeness) async -> Bool {
        guard let source = attempt.page.redirectChain.first else { return false }
        let (real, impossible) = (String(source.path), String(Self.folder(of: source)) + impossibleName)
        let target: String = String(attempt.url.requestTarget).replacing(real, with: impossible)
            .replacing(real.replacing("/", with: "%2F"), with: impossible.replacing("/", with: "%2F"))
        guard target != attempt.url.requestTarget, var page = page(at: target),
            let other = try? WebURL(impossible, base: source)
        else { return false }
        page.redirectChain = [other]
        guard let response = await attempt.probe(page, bytesMax: Self.bodyBytesMax) else { return false }
        return response.isSuccess && PageLikeness(response).relation(to: likeness) == .same
    }

    /// Whether a page is a short form that carries the path which has redirected to it.
    static func mayBeGate(_ response: borrowing Response) -> Bool {
        guard let source = response.redirectChain.first, source.path != "/",
            !response.url.path.hasPrefix(source.path), !source.path.hasPrefix(response.url.path + "/"),
            response.bodyBytes <= PageForward.bodyBytesMax, response.contains(ignoringCase: "<form"),
            PageLikeness(response).isNotice
        else { return false }
        return response.url.path.contains(source.path) || GateURL.leadsBack(response.url, to: source)
            || response.document.css("form input[value]").contains {
                $0["value"]?.contains(source.path) == true
            }
    }

    /// Whether scripts would fill the page, so that its URLs may well have different content.
    static func isShell(_ response: borrowing Response) -> Bool {
        guard response.rendering == nil, response.contains(ignoringCase: "<script") else { return false }
        if let stub = StubPage(response), stub.isBlank || stub.mentionsJavaScript { return true }
        return response.document.css("body > div[id], main, [role=main]").contains {
            $0.css("img, iframe").isEmpty && $0.text.count <= "Loading...".count
        }
    }

    /// It is the same for each request of a run to a host, and says who has asked.
    private var impossibleName: String {
        "mocra-missing-\(String(attempt.url.hostHash ^ context.run.low, radix: 36))"
    }

    private static func folder(of url: WebURL) -> Substring {
        let path: Substring = url.path
        return path.dropLast().lastIndex(of: "/").map { path[...$0] } ?? "/"
    }

    private func page(at target: String) -> PendingRequest? {
        guard let url = try? WebURL(attempt.url.origin + target), !context.excludes(url) else { return nil }
        var request = Request(url)
        request.headers = attempt.entry.payload.request.headers
        request.session = attempt.entry.payload.request.session
        return PendingRequest(
            request: request, moduleIndex: attempt.module, nodeIndex: attempt.page.nodeIndex,
            parent: attempt.page.parent)
    }

    private func answer(_ response: borrowing Response, _ group: Group) -> Answer {
        guard ResponseReading(response, .followsForwards).isContent else { return .other }
        let relation: PageLikeness.Relation = PageLikeness(response).relation(to: group.likeness)
        return relation == .same || relation == .apartFromNumbers && group.ignoresNumbers ? .same : .content
    }

    /// A run that is stopping may have refused a request, which says nothing about the site.
    private func unlessStopped(_ group: Group) async -> Group {
        var group: Group = group
        if group.finding == .real, await attempt.services.dismissesWaitingPages() {
            group.finding = .untested
        }
        return group
    }
}
