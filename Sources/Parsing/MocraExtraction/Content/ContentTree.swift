internal import CMocraHTML
internal import MocraContent
import MocraFastPath
internal import Synchronization

extension HTMLDocument {
    /// Complexity: linear in the page.
    package func content(as format: ContentFormat, _ extent: ContentExtent, tags: TagFilter = TagFilter())
        -> PageContent
    {
        let wholePage = extent == .wholePage
        let selection = extent == .precise ? withTree { $0.selection(isPrecise: true) } : contentSelection()
        // The whole page includes the hidden parts that the selection keeps.
        var written = wholePage ? selection.mask.map { max($0, 1) } : selection.mask
        tags.apply(to: &written, in: self)
        let resolver = LinkResolver(base: baseURL, queryEncoding: queryEncoding)
        var content = write(format, root: 0, keep: written, resolver: resolver)
        let stated = withTree { $0.metadata(keep: selection.mask, url: url.withoutCredentials.href) }
        content.metadata = PageMetadata(
            headline: stated.headline, author: stated.author, published: stated.published,
            language: stated.language, description: stated.description,
            canonical: stated.canonical.flatMap(resolver.url), siteName: stated.siteName,
            image: stated.image.flatMap(resolver.url))
        content.lettersLeftOut = wholePage ? 0 : selection.lettersLeftOut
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

    fileprivate func write(_ format: ContentFormat, root: UInt32, keep: [UInt8], resolver: LinkResolver)
        -> PageContent
    {
        let format: WrittenContent.Format = format == .text ? .text : format == .markdown ? .markdown : .html
        let written = withTree {
            $0.write(format, root: root, keep: keep) { resolver.resolve($0, into: &$1) }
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
