internal import CMocraHTML
internal import MocraContent
import MocraFastPath
internal import Synchronization

extension HTMLDocument {
    /// Complexity: linear in the page.
    package func content(
        as format: ContentFormat, _ extent: ContentExtent, tags: TagFilter = TagFilter(),
        withMetadata: Bool = true
    ) -> PageContent {
        var selection: ContentSelection?
        if extent != .wholePage {
            selection = extent == .precise ? withTree { $0.selection(isPrecise: true) } : contentSelection()
        }
        var keep = selection?.mask ?? [UInt8](repeating: 1, count: nodeCount)
        tags.apply(to: &keep, in: self)
        let base = isXML || withTree({ $0.mayHaveBase }) ? baseURL : url
        let resolver = LinkResolver(base: base, queryEncoding: queryEncoding)
        // The whole page includes the hidden parts that the selection keeps. A page without any needs none.
        var content = write(format, root: 0, keep: keep, resolver: resolver) {
            extent == .wholePage && self.contentSelection().mask[Int($0)] == ContentSelection.keptHidden
        }
        content.lettersLeftOut = selection?.lettersLeftOut ?? 0
        guard withMetadata else { return content }
        let stated = withTree { [selection] in
            $0.metadata(keep: (selection ?? self.contentSelection()).mask, url: url.withoutCredentials.href)
        }
        content.metadata = PageMetadata(
            headline: stated.headline, author: stated.author, published: stated.published,
            language: stated.language, description: stated.description,
            canonical: stated.canonical.flatMap(resolver.url), siteName: stated.siteName,
            image: stated.image.flatMap(resolver.url))
        return content
    }

    func contentSelection() -> ContentSelection {
        if let known = mainContent.withLock({ $0 }) { return known }
        let selection = withTree { $0.selection(isPrecise: false) }
        mainContent.withLock { $0 = selection }
        return selection
    }

    func withTree<Result>(_ body: (PageTree) -> Result) -> Result {
        withExtendedLifetime(self) { unsafe PageTree.with(tree, body) }
    }

    fileprivate func write(
        _ format: ContentFormat, root: UInt32, keep: [UInt8], resolver: LinkResolver,
        reveals: ((UInt32) -> Bool)? = nil
    ) -> PageContent {
        let format: WrittenContent.Format = format == .text ? .text : format == .markdown ? .markdown : .html
        let written = withTree {
            $0.write(
                format, root: root, keep: keep, resolve: { resolver.resolve($0, into: &$1) }, reveals: reveals
            )
        }
        var content = PageContent(body: written.text)
        content.isTruncated = written.isCut
        return content
    }
}

extension HTMLNode {
    /// A whole element, without metadata.
    package func content(as format: ContentFormat) -> PageContent {
        let resolver = LinkResolver(base: document.baseURL, queryEncoding: document.queryEncoding)
        return document.write(format, root: number, keep: [], resolver: resolver)
    }
}

extension ExtractionFaults {
    /// Adds a warning to the page, once.
    package func report(_ warning: CrawlWarning) { warn(warning) }
}
