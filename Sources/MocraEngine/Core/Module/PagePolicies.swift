/// What a module declares about its pages. Stages ask for a policy, and never for the kind of module.
package struct PagePolicies: OptionSet, Sendable {
    package let rawValue: UInt16

    package init(rawValue: UInt16) { self.rawValue = rawValue }

    /// Its requests are the links that its pages have. No code chooses or changes them.
    package static let followsPageLinks: PagePolicies = PagePolicies(rawValue: 1 << 0)
    /// It follows no link.
    package static let ignoresLinks: PagePolicies = PagePolicies(rawValue: 1 << 1)
    /// A redirect gets a row of its own.
    package static let writesRedirects: PagePolicies = PagePolicies(rawValue: 1 << 2)
    /// Each input ends with exactly one row, which may be an error, and is not fetched again afterwards.
    package static let answersInputs: PagePolicies = PagePolicies(rawValue: 1 << 3)
    /// It visits whichever sites its seeds name, and nobody has promised that those work.
    package static let expectsBadSites: PagePolicies = PagePolicies(rawValue: 1 << 4)
    /// A page that only forwards is a redirect.
    package static let followsForwards: PagePolicies = PagePolicies(rawValue: 1 << 5)
    /// So is a page with content of its own, if a browser would leave it within seconds.
    package static let followsAnyForward: PagePolicies = PagePolicies(rawValue: 1 << 6)
    /// It may spend a few requests to find out why many URLs give one page.
    package static let testsSamePages: PagePolicies = PagePolicies(rawValue: 1 << 7)
    /// A seed gets its row despite `noindex`.
    package static let keepsNoindexSeeds: PagePolicies = PagePolicies(rawValue: 1 << 8)
    /// So do the pages around a seed that has `noindex`.
    package static let keepsNoindexSections: PagePolicies = PagePolicies(rawValue: 1 << 9)
    /// Its steps report the sitemaps that they leave unread.
    package static let reportsSitemaps: PagePolicies = PagePolicies(rawValue: 1 << 10)
    /// The host's delay counts from each response, as it does between separate runs.
    package static let delaysFromResponse: PagePolicies = PagePolicies(rawValue: 1 << 11)
}

extension CompiledModule {
    /// Whether the policy holds for its pages. Middleware can change any request and any row.
    package func has(_ policy: PagePolicies) -> Bool {
        policies.contains(policy)
            && (policy.isDisjoint(with: [.followsPageLinks, .writesRedirects]) || middleware == nil)
    }
}
