import MocraFastPath

/// What is known about one web application.
struct Profile: Sendable {
    /// An element by which a page shows that it belongs to the application.
    struct Mark: Sendable {
        let element: HTMLSelector
        var text: TextPattern?
        /// Finds the application's base in the element's `href` or `src`. Nil: it is the host's root.
        var base: TextPattern?
    }

    /// Where an application lists its changes.
    struct ChangeSource: Sendable {
        enum Kind: String, CaseIterable, Sendable {
            case wordPress = "wordpress-rest"
            case mediaWiki = "mediawiki-recent-changes"
        }

        let kind: Kind
        /// A reference to the API, relative to the application's base.
        let api: String
    }

    /// The sitemap that makes an application's lists unnecessary.
    struct Sitemap: Sendable {
        /// Relative to the application's base.
        let url: String
        /// Matches the URL of a part that must list pages. Nil accepts any part.
        var needs: TextPattern?
    }

    /// More elements that match a mark's selector are not tried.
    private static let elementsMax: Int = 16

    let name: String
    var marks: [Mark] = []
    /// These two see a URL's path and query, with a slash in place of the base.
    var views: URLPatterns = URLPatterns([])
    var lists: URLPatterns = URLPatterns([])
    /// Whether they also see the host's URLs outside the base.
    var reachesBeyondBase: Bool = false
    /// The links that are neither views nor lists, whatever their URLs.
    var kept: HTMLSelector?
    /// An element whose `value` is a page's name in the namespace of the views, such as `Spezial:Suche`.
    var namespaceElement: HTMLSelector?
    var sitemap: Sitemap?
    var changes: ChangeSource?

    /// Nil unless the page is one of this application's.
    func application(of document: HTMLDocument, at page: WebURL) -> Application? {
        for mark in marks {
            for node in document.css(mark.element).nodes.prefix(Self.elementsMax) {
                if let text = mark.text, text.firstMatch(in: node.meteredText) == nil { continue }
                guard let base = Self.base(by: mark, node, in: document, at: page), base.host == page.host,
                    base.path.hasSuffix("/"), let own = try? WebURL(page.origin + base.path)
                else { continue }
                return Application(profile: self, base: own)
            }
        }
        return nil
    }

    /// - Parameter base: The path of the application's base.
    func kind(of url: WebURL, base: some StringProtocol) -> LinkNote.Kind {
        var target: [UInt8] = Array(url.requestTarget.utf8)
        if target.starts(with: base.utf8) {
            target.removeFirst(max(0, base.utf8.count - 1))
        } else if !reachesBeyondBase {
            return .link
        }
        if views.firstMatch(in: target.span, isPath: true) != nil { return .view }
        return lists.firstMatch(in: target.span, isPath: true) != nil ? .list : .link
    }

    /// The name that the namespace of the views has in the page's language, with its colon.
    func viewNamespace(in document: HTMLDocument) -> String? {
        guard let value = namespaceElement.flatMap({ document.css($0).nodes.first })?["value"],
            let colon = value.firstIndex(of: ":"), colon != value.startIndex
        else { return nil }
        return value[...colon].replacing(" ", with: "_") + ""
    }

    /// Whether a segment or a value of the URL begins with the name.
    static func isIn(namespace: String, _ url: WebURL) -> Bool {
        let target: String = url.requestTarget.formDecoded
        return target.contains("/" + namespace) || target.contains("title=" + namespace)
    }

    private static func base(by mark: Mark, _ node: HTMLNode, in document: HTMLDocument, at page: WebURL)
        -> WebURL?
    {
        guard let pattern = mark.base else { return try? WebURL("/", base: page) }
        guard let link = (node["href"] ?? node["src"]).flatMap({ document.resolve($0) }),
            let match = pattern.firstMatch(in: link.href)
        else { return nil }
        return try? WebURL(match.value)
    }
}

/// An application that was recognized on a site.
struct Application: Sendable {
    let profile: Profile
    /// Where it is installed. The path ends with a slash.
    let base: WebURL

    /// The API that lists its changes.
    var changesAPI: WebURL? { profile.changes.flatMap { try? WebURL($0.api, base: base) } }
}
