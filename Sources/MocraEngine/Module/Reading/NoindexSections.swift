import MocraFastPath

/// The parts of a site whose pages get their rows despite `noindex`: the folder of a seed that has the
/// directive, and the whole host if its root page has it too, as a preview's does.
enum NoindexSections {
    /// The name of the section that is the whole host.
    static func host(of url: WebURL) -> String {
        "noindex \(url.host.dropFirst(url.host.hasPrefix("www.") ? 4 : 0))"
    }

    /// The name of the section that a seed frees by itself. Nil if its root page has to decide.
    static func freed(by seed: borrowing Response) -> String? {
        let url: WebURL = seed.url
        if ([url] + seed.redirectChain).contains(where: { isRoot($0, of: url) }) { return host(of: url) }
        return folders(of: url).last
    }

    static func isRoot(_ url: WebURL, of page: WebURL) -> Bool {
        url.requestTarget == "/" && host(of: url) == host(of: page)
    }

    /// The names of all sections that could have the URL.
    static func all(around url: WebURL) -> [String] { [host(of: url)] + folders(of: url) }

    /// Whether the response to a request for a root page frees its host.
    static func isFreed(byRoot root: borrowing Response) -> Bool {
        // Many public sites have the `meta` element on their error pages.
        (root.isSuccess || root.header("x-robots-tag") != nil) && forbidsIndexing(root)
    }

    /// A large page is scanned only if it has the word, because this runs on the loop.
    static func forbidsIndexing(_ response: borrowing Response) -> Bool {
        let mayHave: Bool =
            response.bodyBytes < ParserPool.bodyBytesMin || response.header("x-robots-tag") != nil
            || response.withBytes {
                $0.extracting(first: ParserPool.bodyBytesMin).contains(ignoringCase: "noindex")
            }
        return mayHave && response.robots.forbidsIndexing(at: response.fetchedAt)
    }

    private static func folders(of url: WebURL) -> [String] {
        let (host, path) = (host(of: url), url.path)
        return path.indices.dropFirst().filter { path[$0] == "/" }.map { host + path[...$0] }
    }
}

extension CompiledModule {
    /// Whether one of the policies on `noindex` matters. Under a purpose, the directive always holds.
    func frees(_ policy: PagePolicies, under usage: UsageConfiguration) -> Bool {
        has(policy) && !keepsNoindex && purposes(under: usage).isEmpty
    }
}
