public import MocraFastPath

extension RobotsRules {
    /// The sitemaps of the file at `url`, resolved against it, each once; what is no http or https URL is
    /// left out.
    public func sitemapURLs(of url: WebURL) -> [WebURL] {
        var seen: Set<String> = []
        return sitemaps.compactMap { text in
            // Nobody is told of a line that names nothing to fetch: robots.txt is full of such.
            guard let sitemap = try? WebURL(text, base: url).withoutCredentials.canonicalized(),
                seen.insert(sitemap.href).inserted
            else { return nil }
            return sitemap
        }
    }
}
