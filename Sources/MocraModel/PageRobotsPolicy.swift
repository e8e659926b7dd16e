// What the crawl does about a page's robots directives.
// Must not know how they are read (RobotsDirectives), nor who asks.

/// Whether a run heeds what pages ask of crawlers.
package struct PageRobotsPolicy: Sendable, Equatable {
    /// With `politeness.robots` "obey" directives count: the links of a `nofollow` page are left, and of a
    /// `noindex` page the site module makes no item. With "ignore" there are none.
    package var obeysDirectives: Bool
    /// A single link's `rel=nofollow` says that the author does not vouch for its target (HTML Standard
    /// §4.6.7), which is a word to rankings and no wish to be left alone. So such links are followed.
    var followsNofollowLinks = true
    /// The name by which directives address this crawler.
    package var productToken: String

    package init(obeysDirectives: Bool, followsNofollowLinks: Bool = true, productToken: String) {
        self.obeysDirectives = obeysDirectives
        self.followsNofollowLinks = followsNofollowLinks
        self.productToken = productToken
    }

    /// Heeds nothing.
    static let ignoring = PageRobotsPolicy(obeysDirectives: false, productToken: "")

    /// What the fields and meta elements of a page come to; nothing when they do not count.
    func directives(headers: [String], metas: [PageRobotsMeta]) -> RobotsDirectives {
        var directives = RobotsDirectives()
        guard obeysDirectives else { return directives }
        for header in headers { directives.add(header: header, productToken: productToken) }
        for meta in metas {
            directives.add(metaNamed: meta.name, content: meta.content, productToken: productToken)
        }
        return directives
    }

    /// Whether a link of a page with these directives is followed.
    func follows(_ link: PageLink, _ directives: RobotsDirectives) -> Bool {
        followsAll(directives) || !directives.nofollow && !link.nofollow
    }

    /// Whether every link of such a page is followed.
    func followsAll(_ directives: RobotsDirectives) -> Bool {
        !directives.nofollow && (followsNofollowLinks || !obeysDirectives)
    }
}
