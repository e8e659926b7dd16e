/// What the core may assume about one of mocra's own steps.
package struct StepTraits: OptionSet, Sendable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) {
        self.rawValue = rawValue
    }

    /// It builds a tree of each HTML page.
    package static let readsTree: StepTraits = StepTraits(rawValue: 1)
    /// It asks for robots.txt, and needs only the sitemaps that the file names.
    package static let readsRobots: StepTraits = StepTraits(rawValue: 2)
    /// It runs no code of an author's, and tells the run itself which of its selectors have matched.
    package static let isDeclared: StepTraits = StepTraits(rawValue: 4)
    /// Its requests are the links of its pages, and nothing else.
    package static let followsEveryLink: StepTraits = StepTraits(rawValue: 8)
}

/// A step that has traits.
package protocol BuiltInNode {
    var traits: StepTraits { get }
}

/// A step for pages that may get a sitemap instead, such as a seed. The URLs of a sitemap are followed even
/// if a usage preference keeps it from `parse`.
package protocol SitemapReadingNode: Sendable {
    var readsSitemaps: Bool { get }

    /// The requests for what a sitemap lists. It reads nothing of any other page.
    func sitemapOutput(of response: borrowing Response) -> NodeOutput
}
