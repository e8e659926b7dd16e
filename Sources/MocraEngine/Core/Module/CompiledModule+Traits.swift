extension CompiledModule {
    /// Whether it only follows links, with no requests of an author's making.
    var isSiteCrawl: Bool { middleware == nil && nodes[0].traits.contains(.followsEveryLink) }

    package var checksLinks: Bool { (isList ? nodes.last : nodes.first)?.rules?.reach == .beyondScope }

    /// Whether it is a site crawl that compares its pages neither with links nor with an earlier run.
    package var followsAllLinks: Bool {
        !nodes.isEmpty && isSiteCrawl && changes == nil && nodes[0].rules?.reach ?? .scope == .scope
    }

    /// Whether its links to a mirror may lead to the original instead. Code could depend on the exact host.
    package var mergesMirrors: Bool {
        followsAllLinks
            || !nodes.isEmpty && nodes[0].traits.contains(.isDeclared) && middleware == nil
                && changes == nil && isOpenCrawl
    }
}
