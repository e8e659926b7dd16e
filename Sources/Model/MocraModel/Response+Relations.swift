import MocraFastPath

extension Response {
    /// The links with a relation, from `Link` headers and then from `link` elements, without repeats.
    ///
    /// ```swift
    /// output.follow(page.links(rel: "canonical") + page.links(rel: "hreflang"))
    /// ```
    ///
    /// - Parameter rel: A link type. `hreflang` stands for the page's translations, and `hreflang=de` for
    ///   those in one language, including `de-AT`.
    ///
    /// Complexity: builds the `document` of an HTML page.
    public func links(rel: String) -> [PageLink] {
        let wanted = LinkRelation(rel)
        var links: [PageLink] = []
        var seen: Set<String> = []
        func add(_ url: WebURL?, rel: String?, language: String?) {
            guard let url, let rel, wanted.matches(rel, language: language), seen.insert(url.href).inserted
            else {
                return
            }
            links.append(
                PageLink(url: url, kind: .link, nofollow: LinkRelation.types(rel).contains("nofollow")))
        }
        for link in headers("link").flatMap(LinkHeader.links(in:)) where link.parameters["anchor"] == nil {
            add(
                try? WebURL(link.target, base: url), rel: link.parameters["rel"],
                language: link.parameters["hreflang"])
        }
        for element in isMarkup ? document.css("*|link[rel][href]:not([href=''])").nodes : [] {
            add(
                element.link.flatMap { document.resolve($0) }, rel: element["rel"],
                language: element["hreflang"])
        }
        return links
    }
}

/// A link type as `Response.links(rel:)` names it.
package struct LinkRelation {
    private let type: String
    /// Nil unless translations are wanted; empty for any language.
    private let language: String?

    package init(_ text: String) {
        let parts = text.lowercased().split(separator: "=", maxSplits: 1).map(String.init)
        let isTranslation = parts.first == "hreflang"
        type = isTranslation ? "alternate" : text.lowercased()
        language = isTranslation ? parts.dropFirst().first ?? "" : nil
    }

    static func types(_ rel: String) -> [Substring] { rel.lowercased().split(whereSeparator: \.isWhitespace) }

    package func matches(_ rel: String, language found: String?) -> Bool {
        guard Self.types(rel).contains(type[...]) else { return false }
        guard let language else { return true }
        guard let found = found?.lowercased() else { return false }
        return language.isEmpty || found == language || found.hasPrefix(language + "-")
    }
}
