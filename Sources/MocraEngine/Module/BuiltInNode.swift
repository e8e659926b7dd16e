/// What the core may assume about one of mocra's own steps.
struct StepTraits: OptionSet, Sendable {
    let rawValue: UInt8

    /// It builds a tree of each HTML page.
    static let readsTree: StepTraits = StepTraits(rawValue: 1)
    /// It asks for robots.txt, and needs only the sitemaps that the file names.
    static let readsRobots: StepTraits = StepTraits(rawValue: 2)
    /// It runs no code of an author's, and tells the run itself which of its selectors have matched.
    static let isDeclared: StepTraits = StepTraits(rawValue: 4)
    /// Its requests are the links of its pages, and nothing else.
    static let followsEveryLink: StepTraits = StepTraits(rawValue: 8)
}

/// A step that has traits.
protocol BuiltInNode {
    var traits: StepTraits { get }
}

/// A step for pages that may get a sitemap instead, such as a seed. The URLs of a sitemap are followed even
/// if a usage preference keeps it from `parse`.
package protocol SitemapReadingNode: Sendable {
    var readsSitemaps: Bool { get }

    /// The requests for what a sitemap lists. It reads nothing of any other page.
    func sitemapOutput(of response: borrowing Response) -> NodeOutput
}
