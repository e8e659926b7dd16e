import MocraFastPath

/// Tells which links of one page change something when they are fetched.
struct LinkEvidence {
    enum Kind: String {
        case logout = "logs out"
        case verb = "names an action"
        case token = "has a one-time token"
        case markup = "needs a script or a confirmation"
    }

    /// What the elements that link to one URL say.
    private struct Label {
        /// The words of each text, without what follows in brackets.
        var texts: [[String]] = []
        /// Whether any is an ordinary link. `data-method` often deletes what such a link shows.
        var isPlain: Bool = false
        var isButton: Bool = false
        var isNumbered: Bool = false
    }

    private static let anchors: HTMLSelector = HTMLSelector(literal: "a[href], area[href]")
    private static let methodAttributes: [String] = ["data-method", "data-turbo-method", "data-ajax-method"]
    private static let actingAttributes: [String] = [
        "data-confirm", "data-turbo-confirm", "data-ajax-confirm", "hx-confirm", "hx-post", "hx-put",
        "hx-patch", "hx-delete",
    ]
    /// The only anchors that can be other than plain.
    private static let scripted: HTMLSelector = {
        let tests: [String] = (methodAttributes + actingAttributes + ["onclick"]).map { "[\($0)]" }
        return HTMLSelector(literal: ":is(a, area):is(\(tests.joined(separator: ", ")))")
    }()
    /// The rest of a longer text says nothing about what its link does.
    private static let nameBytesMax: Int = 512
    /// Fewer links show no pattern.
    private static let linksMin: Int = 3

    private let page: WebURL
    private let isInert: (WebURL) -> Bool
    /// A name is read only once, because reading uses up the page's budget of text.
    private var elements: [WebURL: [(anchor: HTMLNode, name: String)]] = [:]
    /// The URLs with an element that may act, whatever the URL is.
    private var suspects: Set<WebURL> = []
    /// Those of the page's host that are not inert.
    private var targets: [WebURL: LinkTarget] = [:]
    /// How many links have a token: by its name, and by its name and value.
    private var tokens: [String: Int] = [:]
    /// How many links differ only in the segment before their verb, by the rest of their paths.
    private var rows: [[String]: Int] = [:]
    /// The distinct links to the page's host.
    private var ownLinks: Int = 0

    /// - Parameters:
    ///   - links: Those that are to be followed, without fragments that are no routes.
    ///   - isInert: As `LinkTarget.isInert`. Most links are, and need no closer look.
    init(_ response: borrowing Response, links: [WebURL], isInert: @escaping (WebURL) -> Bool) {
        page = response.url.canonicalView
        self.isInert = isInert
        if response.isHTML {
            let document: HTMLDocument = response.document
            let base: WebURL? = document.baseURL
            let scripted: Set<HTMLNode> = Set(document.css(Self.scripted).nodes)
            for anchor in document.css(Self.anchors).nodes {
                guard let url = document.resolve(anchor["href"] ?? "", against: base)?.canonicalView else {
                    continue
                }
                let name: String = Self.name(of: anchor)
                elements[url, default: []].append((anchor, name))
                if scripted.contains(anchor) || Self.saysLogout(Self.words(ofName: name)) {
                    suspects.insert(url)
                }
            }
        }
        for url in Set(links.filter { elements[$0] == nil }) + Array(elements.keys)
        where url.hasHost(of: page) {
            ownLinks += 1
            guard !isInert(url) else { continue }
            let target = LinkTarget(url)
            targets[url] = target
            for token in target.parameters where token.isToken {
                tokens[token.name, default: 0] += 1
                tokens["\(token.name)=\(token.value)", default: 0] += 1
            }
            if let row = Self.row(of: target) { rows[row, default: 0] += 1 }
        }
    }

    /// Nil for a link that only reads.
    func evidence(for url: WebURL, isAsset: Bool) -> Kind? {
        guard url != page, suspects.contains(url) || !isInert(url) else { return nil }
        let target: LinkTarget = targets[url] ?? LinkTarget(url)
        let label: Label? = elements[url]?.reduce(into: Label()) {
            Self.add($1.anchor, named: $1.name, to: &$0)
        }
        let texts: [[String]] = label?.texts ?? []
        let saysLogout: Bool = texts.contains(where: Self.saysLogout)
        if target.hasLogoutParameter { return .logout }
        if target.hasLogoutPath || saysLogout && !target.isFile,
            !target.isAboutItsName(isLabelled: saysLogout || texts.allSatisfy(\.isEmpty))
        {
            return .logout
        }
        let saysVerb: Bool = texts.contains {
            $0.count <= 3 && $0.prefix(1).contains(where: ActionWords.isVerb)
        }
        if target.namesAction || hasVerb(target, url, label, saysVerb: saysVerb) { return .verb }
        if label?.isPlain == false { return .markup }
        let saysDownload: Bool = !saysVerb && texts.contains { $0.first == "download" }
        return !isAsset && !saysDownload && hasToken(target, saysVerb: saysVerb) ? .token : nil
    }

    private func hasVerb(_ target: LinkTarget, _ url: WebURL, _ label: Label?, saysVerb: Bool) -> Bool {
        // `/tag/delete` may link to its second page.
        if let verb = target.verbBeforeIdentifier, !LinkTarget(page).segments.contains(verb) {
            let isIcon: Bool = label?.texts.allSatisfy(\.isEmpty) == true && url.query != nil
            let isCommand: Bool = label?.texts.contains([verb]) == true && label?.isNumbered == false
            if ActionWords.certainVerbs.contains(verb) || isIcon || isCommand { return true }
        }
        // After a name, a verb acts on a button, or in each row of a table.
        guard let row = Self.row(of: target), !target.isAboutItsName(isLabelled: false) else { return false }
        return label?.isButton == true && saysVerb || rows[row] ?? 0 >= Self.linksMin
    }

    private func hasToken(_ target: LinkTarget, saysVerb: Bool) -> Bool {
        func isCommon(_ key: String) -> Bool {
            let count: Int = tokens[key] ?? 0
            return count >= Self.linksMin && 2 * count > ownLinks
        }
        let hasVerb: Bool = saysVerb || target.lastVerb != nil
        return target.parameters.contains { token in
            guard token.value.utf8.count >= 6, !isCommon("\(token.name)=\(token.value)") else { return false }
            if token.isCSRFToken { return saysVerb && !target.isFile || !target.onlyReads }
            if token.name == "token" { return hasVerb || !target.onlyReads && !isCommon(token.name) }
            return hasVerb && ActionWords.weakTokens.contains(token.name)
        }
    }

    /// The path of `/users/ann/ban` without `ann`.
    private static func row(of target: LinkTarget) -> [String]? {
        guard target.segments.count >= 3, let verb = target.lastVerb else { return nil }
        return target.segments.dropLast(2) + [verb]
    }

    private static func add(_ anchor: HTMLNode, named name: String, to label: inout Label) {
        let method: String = methodAttributes.lazy.compactMap { anchor[$0] }.first ?? "get"
        let acts: Bool =
            method.lowercased() != "get" || actingAttributes.contains { anchor[$0] != nil }
            || anchor["onclick"]?.lowercased().contains("confirm") == true
        if !acts { label.isPlain = true }
        let style: [String] = ["class", "role", "rel"].flatMap { ActionWords.words(of: anchor[$0] ?? "") }
        if style.contains(where: ["btn", "button", "danger", "nofollow"].contains) { label.isButton = true }
        // "Block 12" is a name, and no command.
        if name.contains(where: \.isNumber) { label.isNumbered = true }
        if label.texts.count < 4 { label.texts.append(words(ofName: name)) }
    }

    private static func name(of anchor: HTMLNode) -> String {
        var text: String = anchor.meteredText
        if text.utf8.count > nameBytesMax {
            text = String(decoding: text.utf8.prefix(nameBytesMax), as: UTF8.self)
        }
        return text.contains(where: \.isLetter) ? text : anchor["aria-label"] ?? anchor["title"] ?? ""
    }

    private static func words(ofName name: String) -> [String] {
        let end: Int = name.utf8.span.position(of: UInt8(ascii: "("), or: UInt8(ascii: "["))
        return ActionWords.words(of: Substring(name.utf8.prefix(end)))
    }

    private static func saysLogout(_ words: [String]) -> Bool { ActionWords.logouts.contains(words.joined()) }
}
