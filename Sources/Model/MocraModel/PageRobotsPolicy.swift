/// How a run applies the robots directives of pages, which `RobotsDirectives` parses.
package struct PageRobotsPolicy: Sendable, Equatable {
    /// True if `politeness.robots` is "obey". Links on a `nofollow` page are then skipped, and the site
    /// module emits no item for a `noindex` page.
    package var obeysDirectives: Bool
    /// `rel=nofollow` on a link only withholds endorsement for ranking (HTML Standard §4.6.7). It does not
    /// forbid crawling, so such links are followed by default.
    var followsNofollowLinks = true
    /// The name by which directives address this crawler.
    package var productToken: String

    package init(obeysDirectives: Bool, followsNofollowLinks: Bool = true, productToken: String) {
        self.obeysDirectives = obeysDirectives
        self.followsNofollowLinks = followsNofollowLinks
        self.productToken = productToken
    }

    /// A policy that ignores all directives.
    package static let ignoring = PageRobotsPolicy(obeysDirectives: false, productToken: "")

    /// Combines a page's header and meta directives. Empty unless `obeysDirectives` is set.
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
    func follows(isNofollow: Bool, _ directives: RobotsDirectives) -> Bool {
        followsAll(directives) || !directives.nofollow && !isNofollow
    }

    /// Whether every link of such a page is followed.
    func followsAll(_ directives: RobotsDirectives) -> Bool {
        !directives.nofollow && (followsNofollowLinks || !obeysDirectives)
    }
}
