/// All the ways in which the built-in modules differ in reading a page.
extension PagePolicies {
    static let site: PagePolicies = [
        .followsPageLinks, .writesRedirects, .followsForwards, .testsSamePages, .keepsNoindexSeeds,
        .keepsNoindexSections,
    ]
    static let list: PagePolicies = [
        .ignoresLinks, .answersInputs, .expectsBadSites, .followsForwards, .testsSamePages,
        .keepsNoindexSeeds,
    ]
    static let declared: PagePolicies = .testsSamePages
    static let scrape: PagePolicies = [.followsForwards, .followsAnyForward, .reportsSitemaps]
    /// The scrape API's single pages share a run, which must not bring their requests closer together.
    package static let scrapedPage: PagePolicies = scrape.union(.delaysFromResponse)
    package static let scrapedBatch: PagePolicies = scrape.union(.testsSamePages)
    package static let scrapedSite: PagePolicies = scrapedBatch.union([
        .keepsNoindexSeeds, .keepsNoindexSections,
    ])
}
