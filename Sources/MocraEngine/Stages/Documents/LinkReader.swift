import MocraFastPath
import Synchronization

/// Gives a page's links to its own host their `LinkNote`s.
///
/// That needs the page's tree, which costs several times as much as a scan for links. Without
/// `frontier.documents`, it is therefore done only where the order can save the user's time.
final class LinkReader: OutputStage {
    /// What the elements that link to one URL say.
    private struct Label: Sendable {
        let text: String
        let isNofollow: Bool
        var isNamed: Bool = false
        var isKept: Bool = false
        var isNext: Bool = false
        /// The hash of the whole text that names the URL.
        var name: UInt64?
    }

    private static let anchors: HTMLSelector = HTMLSelector(literal: "a[href], area[href]")
    /// A host is dynamic once a page has this many links to it with a query. Static sites have no views.
    private static let queryLinksMin: Int = 2
    /// The pages that are read in a crawl without a delay.
    private static let unpacedPagesMax: Int = 1_000

    private let context: FeatureContext
    private let profiles: @Sendable () -> [Profile]
    private let applications: Applications?
    /// By module, whether its pages are read at all.
    private let isRead: [Bool]
    private let wantsDocuments: Bool
    private let pagesLeft: Atomic<Int>
    private let dynamicHosts: SharedRecentTable<Bool> = SharedRecentTable(generationMax: 1 << 12)
    private let links: LinkIndex

    /// - Parameter isWatched: By module.
    init(
        _ context: FeatureContext, _ isWatched: [Bool], _ profiles: @escaping @Sendable () -> [Profile],
        _ applications: Applications?, _ links: LinkIndex
    ) {
        self.links = links
        let settings: FrontierConfiguration = context.plan.configuration.frontier
        self.context = context
        self.profiles = profiles
        self.applications = applications
        wantsDocuments = settings.wantsDocuments
        // A crawl of very many hosts waits for its CPU, and not for their delays.
        isRead = zip(isWatched, context.modules).map { isWatched, module in
            isWatched && (settings.wantsDocuments || !module.isOpenCrawl && module.scope.seedIndex == nil)
        }
        pagesLeft = Atomic(context.limits.frontier.delayMs == 0 ? Self.unpacedPagesMax : .max)
    }

    func review(_ output: inout NodeOutput, of response: borrowing Response, _ call: StepCall) {
        guard isRead[call.module], call.node == 0, call.parses, output.hasRequests, response.isHTML,
            wantsDocuments || isWorthReading(output, on: response.url)
        else { return }
        read(&output, of: response, module: call.module)
    }

    /// Whether some links to this host may have been put behind others.
    func ranksLinks(on host: Substring) -> Bool { wantsDocuments || dynamicHosts[host.stableHash] != nil }

    private func isWorthReading(_ output: NodeOutput, on page: WebURL) -> Bool {
        guard pagesLeft.load(ordering: .relaxed) > 0 else { return false }
        if dynamicHosts[page.hostHash] == nil {
            func isDynamic(_ url: WebURL) -> Bool { url.hasHost(of: page) && url.query != nil }
            let linkCount: Int = output.links?.resolved.count(where: isDynamic) ?? 0
            guard linkCount + output.listedRequests.count(where: { isDynamic($0.url) }) >= Self.queryLinksMin
            else { return false }
            dynamicHosts.update(page.hostHash, default: true) { _ in }
        }
        pagesLeft.subtract(1, ordering: .relaxed)
        return true
    }

    @inline(never)
    private func read(_ output: inout NodeOutput, of response: borrowing Response, module: Int) {
        let (page, document): (WebURL, HTMLDocument) = (response.url, response.document)
        var application: Application?
        for profile in profiles() where application == nil {
            application = profile.application(of: document, at: page)
        }
        if let application { applications?.add(application) }
        var lessons: SiteFacts.Lessons = output.notes[.lessons] ?? SiteFacts.Lessons()
        let (labels, urls) = labels(in: document, on: page, kept: application?.profile.kept, &lessons)
        if wantsDocuments {
            index(urls, labels, of: response, &output, &lessons)
            output.notes[.lessons] = lessons
        }
        output.annotateLinks(with: notes(for: response, labels, in: application, output, module: module))
        guard let application, let sitemap = ListAccounts.request(for: application, context, module: module),
            case let requests = output.requests, requests.contains(where: { LinkNote($0)?.kind == .list })
        else { return }
        output = output.replacing(requests: requests + [sitemap], items: output.items)
    }

    /// Notes how the page links to each URL. Only a view has links that may be left out.
    private func index(
        _ urls: [WebURL], _ labels: [UInt64: Label], of response: borrowing Response,
        _ output: inout NodeOutput, _ lessons: inout SiteFacts.Lessons
    ) {
        let (page, link): (WebURL, WebURL) = (response.url, response.redirectChain.first ?? response.url)
        let hasText: Bool = output.skips[.noindex] == nil && output.notes[.novelty]?.isMostlyKnown != true
        let isView: Bool = !hasText && response.parent != nil && !isNamedDocument(link)
        for url in urls {
            guard let label = labels[url.fingerprint.low] else { continue }
            let isNew: Bool = links.add(
                url, from: page, name: label.name,
                isWanted: {
                    !isView || label.isKept || label.isNext || url.isNextPage(of: page, label: label.text)
                }, &lessons)
            // A sample that leads to something new speaks for its group.
            if isNew, !hasText, label.isNamed, url.path != page.path,
                output.notes[.novelty]?.find != .document
            {
                output.notes[.novelty] = Novelty(isMostlyKnown: true, find: .little)
            }
        }
    }

    /// Whether a link names the page. A known page's filter, such as "Red (3)", does not count.
    private func isNamedDocument(_ url: WebURL) -> Bool {
        guard links.isNamed(url.fingerprint.low, host: url.hostHash) else { return false }
        return url.query == nil || (try? WebURL(url.origin + url.path)).map(links.isKnown) != true
    }

    private func notes(
        for response: borrowing Response, _ labels: [UInt64: Label], in application: Application?,
        _ output: NodeOutput, module: Int
    ) -> LinkAnnotator {
        let page: WebURL = response.url
        let namespace: String? = application?.profile.viewNamespace(in: response.document)
        let canonical: WebURL? = response.scan.summary.canonical.flatMap { try? WebURL($0) }
        let subjects: [PageSubject] = [page, canonical].compactMap { $0.map(PageSubject.init) }
        let saving: FileSaving? = context.modules[module].nodes[0].rules?.saving
        let own: LinkNote? = output.skips[.noindex] == nil ? nil : LinkNote(response.request)
        let source: UInt64? = own.map { ($0.isAboutPage ? nil : $0.source) ?? $0.patternKey(of: page) }
        return LinkAnnotator(on: page) { url, written in
            let label: Label? = labels[written.fingerprint.low]
            var note = LinkNote()
            note.text = label?.text ?? ""
            note.isNamed = label?.isNamed == true
            note.isNofollow = label?.isNofollow == true
            note.isAboutPage = subjects.contains { $0.isSubject(of: url) }
            note.source = source
            if let application, label?.isKept != true, !Self.isWantedFile(url, saving) {
                note.classify(url, in: application, namespace: namespace)
            }
            // Such a link is like any without a note, which is cheaper to store.
            let isOrdinary: Bool = note.kind == .link && note.priority(of: url) == 0 && !note.isAboutPage
            return isOrdinary && source == nil ? nil : note
        }
    }

    private static func isWantedFile(_ url: WebURL, _ saving: FileSaving?) -> Bool {
        url.query == nil && saving?.showsWantedFile(url) == true
    }

    /// The links' distinct `canonicalView`s, and their labels by the hashes of those.
    private func labels(
        in document: HTMLDocument, on page: WebURL, kept: HTMLSelector?, _ lessons: inout SiteFacts.Lessons
    ) -> (labels: [UInt64: Label], urls: [WebURL]) {
        var urls: [WebURL] = []
        let (base, hostHash): (WebURL, UInt64) = (document.baseURL, page.hostHash)
        let keptNodes: Set<HTMLNode> = Set(kept.map { document.css($0).nodes } ?? [])
        let anchors: [HTMLNode] = document.css(Self.anchors).nodes
        var labels: [UInt64: Label] = Dictionary(minimumCapacity: anchors.count)
        for anchor in anchors {
            guard let url = document.resolve(anchor["href"] ?? "", against: base), url.hasHost(of: page)
            else { continue }
            let view: WebURL = url.canonicalView
            let hash: UInt64 = view.fingerprint.low
            if labels[hash] == nil { urls.append(view) }
            var text: String = anchor.meteredText
            // Its ASCII white space is collapsed already.
            if !text.utf8.span.isWithin(0x20...0x7E) {
                text = text.split(whereSeparator: \.isWhitespace).joined(separator: " ")
            }
            if text.hasPrefix("/") || text.hasPrefix("http://") || text.hasPrefix("https://") { text = "" }
            let relations: [Substring] =
                anchor["rel"]?.lowercased().split(whereSeparator: \.isWhitespace) ?? []
            let isNofollow: Bool = relations.contains("nofollow")
            let isShort: Bool = text.utf8.count <= LinkNote.textMax
            var label: Label =
                labels[hash]
                ?? Label(
                    text: isShort ? text : String(text.unicodeScalars.prefix(LinkNote.textMax)),
                    isNofollow: isNofollow)
            let name: UInt64 = text[...].stableHash
            if !text.isEmpty, links.claim(name, for: hash, host: hostHash, &lessons), !isNofollow {
                label.isNamed = true
                label.name = label.name ?? name
            }
            if relations.contains("next") { label.isNext = true }
            if keptNodes.contains(anchor) { label.isKept = true }
            labels[hash] = label
        }
        return (labels, urls)
    }
}

extension LinkNote {
    fileprivate mutating func classify(_ url: WebURL, in application: Application, namespace: String?) {
        kind = application.profile.kind(of: url, base: application.base.path)
        if kind == .link, let namespace, Profile.isIn(namespace: namespace, url) {
            kind = .view
            isInViewNamespace = true
        }
        guard kind != .link else { return }
        profile = application.profile.name
        base = String(application.base.path)
    }
}
