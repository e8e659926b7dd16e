import MocraFastPath

extension ExternalCredentials {
    /// Whether a default header goes to a page outside the seeds' origins.
    func allows(_ field: HeaderField, for page: PendingRequest, _ seeds: RunSeeds) -> Bool {
        let url = page.request.url
        guard fields.contains(field), domains.contains(where: { Self.isWithin(url, $0) }) else {
            return false
        }
        if url.isSecure { return true }
        return page.parent?.isSecure != true && !page.redirectChain.contains(where: \.isSecure)
            && seeds.startsOnlyOverHTTP(module: page.moduleIndex)
    }

    /// Adds a warning for each credential that a page does not get.
    func reportWithheld(from page: PendingRequest, _ seeds: RunSeeds, to gaps: inout PageGaps) {
        let request = page.request
        guard !fields.isEmpty, !seeds.isStartOrigin(request.url.origin, module: page.moduleIndex)
        else { return }
        for field in fields where !allows(field, for: page, seeds) {
            if request.headers.contains(where: { $0.name.lowercased() == field.name.lowercased() }) {
                continue
            }
            gaps.add(
                CrawlWarning("spider_header_withheld", subject: field.name, example: request.url.href))
        }
    }

    private static func isWithin(_ url: WebURL, _ domain: WebURL) -> Bool {
        if url.host == domain.host { return true }
        guard url.host.hasSuffix(".\(domain.host)"), let site = domain.registrableDomain else { return false }
        return url.registrableDomain == site
    }
}
