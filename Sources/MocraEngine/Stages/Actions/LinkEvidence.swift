import MocraFastPath

/// Tells which links of one page change something when a member fetches them.
struct LinkEvidence {
    private static let anchors = HTMLSelector(literal: "a[href], area[href]")
    private static let logoutControls = HTMLSelector(
        literal: ":is([action*=logout i], [data-url*=logout i], [href*=logout i], [action*=sign_out i])")
    private static let buttons = HTMLSelector(literal: "button")
    private static let buttonsMax: Int = 64
    private static let manualSigns = HTMLSelector(literal: "meta[name=generator]")
    /// Fewer links show no pattern.
    private static let linksMin: Int = 3

    private let page: WebURL
    private let pageTarget: LinkTarget
    private let isInert: (WebURL) -> Bool
    private let isOpen: (AccountArea) -> Bool
    private var elements: [WebURL: [LinkLabel.Anchor]] = [:]
    /// The URLs with an element that may act, whatever the URL is.
    private var suspects: Set<WebURL> = []
    /// Those of the page's host that are not inert.
    private var targets: [WebURL: LinkTarget] = [:]
    /// How many links have a parameter that may be a token: by its name, and by its name and value.
    private var tokens: [String: Int] = [:]
    /// For each `LinkTarget.row` that repeats, whether it does so in a menu, and not in the rows of a table.
    private var isMenu: [[String]: Bool] = [:]
    /// The folders whose ids are followed by names, as in `/people/12/ann`.
    private var namingFolders: Set<[String]> = []
    /// The distinct links to the page's host.
    private var ownLinks: Int = 0
    /// Whether the page offers to log out, as an application does and a manual seldom.
    private var offersLogout: Bool = false
    private var looksLikeManual: Bool = false

    /// - Parameters:
    ///   - links: Those that are to be followed, without fragments that are no routes.
    ///   - isInert: Whether only its elements could show that a link acts. Most links are.
    ///   - isOpen: Whether the crawl may enter an area.
    init(
        _ response: borrowing Response, links: [WebURL], isInert: @escaping (WebURL) -> Bool,
        isOpen: @escaping (AccountArea) -> Bool
    ) {
        page = response.url.canonicalView
        pageTarget = LinkTarget(page)
        self.isInert = isInert
        self.isOpen = isOpen
        let document: HTMLDocument? = response.isHTML ? response.document : nil
        if let document { readAnchors(of: document) }
        var candidates: [[String]: [WebURL]] = [:]
        var hasAreas: Bool = false
        for url in Set(links.filter { elements[$0] == nil }) + Array(elements.keys)
        where url.hasHost(of: page) {
            ownLinks += 1
            guard !isInert(url) else { continue }
            let target = LinkTarget(url)
            targets[url] = target
            for token in target.parameters where token.isToken || token.hasRandomValue {
                tokens[token.name, default: 0] += 1
                tokens["\(token.name)=\(token.value)", default: 0] += 1
            }
            if let row = target.row { candidates[row, default: []].append(url) }
            hasAreas = hasAreas || AccountArea(url, target) != nil
        }
        for (row, links) in candidates where links.count >= Self.linksMin { isMenu[row] = formMenu(links) }
        if targets.values.contains(where: { $0.folderOfPossibleName != nil }) { findNamingFolders() }
        guard hasAreas, let document else { return }
        offersLogout =
            offersLogout || document.root.first(Self.logoutControls) != nil
            || document.css(Self.buttons).nodes.prefix(Self.buttonsMax).contains {
                LinkLabel.Anchor($0).saysLogout
            }
        looksLikeManual = !offersLogout && document.root.first(Self.manualSigns) != nil
    }

    /// Nil for a link that only reads.
    func kind(of url: WebURL, isAsset: Bool) -> ActionKind? {
        guard url != page, suspects.contains(url) || !isInert(url) else { return nil }
        let target: LinkTarget = targets[url] ?? LinkTarget(url)
        let label = LinkLabel(elements[url] ?? [])
        if target.hasLogoutParameter { return .logout }
        if target.hasLogoutPath || label.saysLogout && !target.isFile, !label.isCode,
            !target.isAboutItsName(isLabelled: label.saysLogout || label.isEmpty)
        {
            return .logout
        }
        if hasVerb(target, url, label) { return .verb }
        if !label.isPlain { return .markup }
        guard !isAsset else { return nil }
        if leadsIntoArea(target, url, label) { return .area }
        if target.storesChoice
            || label.isControl && url.path == page.path && target.setsDisplay(of: pageTarget)
        {
            return .choice
        }
        return label.texts.contains { $0.first == "download" } ? nil : tokenKind(target, label)
    }

    // MARK: The page

    private mutating func readAnchors(of document: HTMLDocument) {
        let base: WebURL? = document.baseURL
        let scripted: Set<HTMLNode> = Set(document.css(LinkLabel.scripted).nodes)
        for node in document.css(Self.anchors).nodes {
            guard let url = document.resolve(node["href"] ?? "", against: base)?.canonicalView else {
                continue
            }
            let anchor = LinkLabel.Anchor(node)
            elements[url, default: []].append(anchor)
            let saysLogout: Bool = anchor.saysLogout
            if saysLogout { offersLogout = true }
            if saysLogout || scripted.contains(node) { suspects.insert(url) }
        }
    }

    /// Whether links such as `/api/payouts/cancel` are the entries of a menu. Each then has a title and a
    /// list item of its own, whereas a row's action repeats one text or stands beside its record. The menu is
    /// also marked as navigation, or leads to this page's own folder, as one does that every page repeats.
    private func formMenu(_ links: [WebURL]) -> Bool {
        let anchors: [LinkLabel.Anchor] = links.compactMap { elements[$0]?.first }
        let titles: Set<[String]> = Set(anchors.map { ActionWords.words(of: $0.text) })
        guard titles.count == links.count, !titles.contains([]) else { return false }
        let areEntries: Bool =
            Set(anchors.map(\.node.parent)).count == 1
            || anchors.allSatisfy { $0.node.parent?.name == "li" && $0.node.parent?.meteredText == $0.text }
        guard areEntries else { return false }
        return links.contains { pageTarget.segments.starts(with: targets[$0]?.segments.dropLast() ?? []) }
            || anchors[0].isInNavigation
    }

    /// Looks for folders in which each id has one word after it, and that word is the text of its link.
    private mutating func findNamingFolders() {
        var names: [[String]: [(id: Substring, name: String, isText: Bool)]] = [:]
        for (url, anchors) in elements where url.hasHost(of: page) {
            let parts: [Substring] = url.path.split(separator: "/")
            guard parts.count >= 3, case let id = parts[parts.count - 2], ActionWords.isIdentifier(id) else {
                continue
            }
            let name: String = ActionWords.words(of: parts[parts.count - 1]).joined()
            names[parts.dropLast(2).map(String.init), default: []].append(
                (id, name, anchors.contains { $0.words.joined() == name }))
        }
        for (folder, links) in names
        where links.count >= Self.linksMin && links.allSatisfy(\.isText)
            && Set(links.map(\.id)).count == links.count && Set(links.map(\.name)).count == links.count
            && 2 * links.count(where: { ActionWords.isVerb($0.name) }) < links.count
        {
            namingFolders.insert(folder)
        }
    }

    // MARK: One link

    private func hasVerb(_ target: LinkTarget, _ url: WebURL, _ label: LinkLabel) -> Bool {
        if let folder = target.folderOfPossibleName, namingFolders.contains(folder), !label.isButton {
            return false
        }
        if target.namesAction { return true }
        let commands: [String] = label.commandVerbs
        // As "Subscribe" at `?do=addsubscription&t=12`, whose URL has another word for it.
        if label.isButton, !commands.isEmpty, target.parameters.contains(where: \.namesAction) { return true }
        // `/tag/delete` may link to its second page.
        if let verb = target.verbBeforeIdentifier, !pageTarget.segments.contains(verb),
            ActionWords.certainVerbs.contains(verb) || label.isIcon && url.query != nil
                || commands.contains(verb)
        {
            return true
        }
        // In a menu, "Delete user" is the title of a page.
        let isTitled: Bool = label.isInNavigation || target.row.flatMap { isMenu[$0] } == true
        let verbs: [String] = isTitled ? label.wholeVerbs : commands
        if label.isIcon || verbs.contains(where: ActionWords.certainVerbs.contains),
            target.appliesVerbToObject(isButton: label.isButton, isLoose: !label.wholeVerbs.isEmpty)
        {
            return true
        }
        if !isTitled, label.texts.contains(where: target.isRecordAction(labelled:)) { return true }
        // After a name, any verb acts on a button, or in each row of a table.
        guard let row = target.row, !target.isAboutItsName(isLabelled: false) else { return false }
        return label.isButton && label.beginsWithVerb || isMenu[row] == false
    }

    private func leadsIntoArea(_ target: LinkTarget, _ url: WebURL, _ label: LinkLabel) -> Bool {
        guard
            let area = AccountArea(url, target, isLabelled: label.texts.contains(where: AccountArea.isNamed)),
            !isOpen(area)
        else { return false }
        if area.isCertain { return !(area.isAtRoot && looksLikeManual) }
        // A page that is still in doubt is fetched, and judged by its form. An entrance without one may be
        // the menu of the settings.
        return offersLogout && (label.isControl || !area.isEntrance && AccountArea(page)?.key == area.key)
    }

    private func tokenKind(_ target: LinkTarget, _ label: LinkLabel) -> ActionKind? {
        func isCommon(_ key: String) -> Bool {
            let count: Int = tokens[key] ?? 0
            return count >= Self.linksMin && 2 * count > ownLinks
        }
        let own: [LinkTarget.Parameter] = target.parameters.filter {
            $0.value.utf8.count >= 6 && !isCommon("\($0.name)=\($0.value)")
        }
        if target.lastVerb != nil || !label.commandVerbs.isEmpty,
            own.contains(where: { $0.isToken && !target.isFile || $0.hasRandomValue && !target.onlyReads })
        {
            return .verb
        }
        if label.beginsWithVerb, !target.isFile, own.contains(where: \.isCSRFToken) { return .verb }
        // A button that is just a verb needs its other values only to prove who has pressed it.
        if !label.wholeVerbs.isEmpty, !target.onlyReads, own.contains(where: \.mayBeProof) { return .verb }
        let hasToken: Bool = own.contains { $0.isCSRFToken || $0.isToken && !isCommon($0.name) }
        return hasToken && !target.onlyReads ? .token : nil
    }
}
