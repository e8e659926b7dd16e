public import MocraFastPath

extension RobotsRules {
    /// The file's sitemaps, resolved against its `url`, without duplicates. Only http and https URLs are
    /// included.
    public func sitemapURLs(of url: WebURL) -> [WebURL] {
        var seen: Set<String> = []
        return sitemaps.compactMap { text in
            // Invalid lines are common in robots.txt, so they are skipped without a warning.
            guard let sitemap = try? WebURL(text, base: url).withoutCredentials.canonicalized(.fragment),
                seen.insert(sitemap.canonicalized().href).inserted
            else { return nil }
            return sitemap
        }
    }
}
