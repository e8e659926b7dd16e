import MocraFastPath

/// Finds the translations in one sitemap that `--follow-rel` asks for.
struct SitemapTranslations {
    private let wanted: [LinkRelation]
    /// Most sitemaps repeat every version of a page in the entries of all the others.
    private var known: Set<URLFingerprint> = []

    init(_ relations: [String]) { wanted = relations.map(LinkRelation.init) }

    /// The value for `SitemapLimits.translationsMax`.
    var countMax: Int { wanted.isEmpty ? 0 : 1_000 }

    /// Those of an entry that the sitemap has not named before.
    mutating func new(of entry: SitemapEntry, at page: WebURL, in sitemap: WebURL) -> [WebURL] {
        guard !entry.translations.isEmpty else { return [] }
        _ = isNew(page)
        return entry.translations
            .filter { link in wanted.contains { $0.matches(link.rel, language: link.language) } }
            .compactMap { entry.resolve($0.location, in: sitemap) }.filter { isNew($0) }
    }

    private mutating func isNew(_ url: WebURL) -> Bool {
        let href: String = url.href
        return known.insert(URLFingerprint(href.utf8.span)).inserted
    }
}
