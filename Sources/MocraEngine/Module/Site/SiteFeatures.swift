import MocraFastPath

/// The optional work of a site crawl: content, files, assets and link checking.
package final class SiteFeatures: Sendable {
    let content: SiteContent?
    let saving: FileSaving?
    /// The kinds of embedded files to fetch, from any host.
    private let assets: Set<PageAsset.Kind>
    let links: LinkRecorder?
    /// Whether an item without content or a file changes with its page.
    private let comparesBodies: Bool

    /// A link check fetches all assets.
    package init(
        content: SiteContent?, saving: FileSaving?, assets: Set<PageAsset.Kind>, links: LinkRecorder?,
        comparesBodies: Bool = false
    ) {
        self.comparesBodies = comparesBodies
        (self.content, self.saving, self.links) = (content, saving, links)
        self.assets = links == nil ? assets : Set(PageAsset.Kind.allCases)
    }

    /// What the features add to an item.
    struct Fields: Sendable {
        var file: SavedFile?
        var content: SiteContent.Fields?

        func write(to writer: inout JSONWriter) {
            file?.writeFields(to: &writer)
            content?.write(to: &writer)
        }
    }

    /// Saves the response if it is a file. A file has an item even if it is marked `noindex`.
    @inline(never)
    func fields(
        of response: borrowing Response, isIndexable: Bool, _ output: inout NodeOutput
    ) async throws(OutputFailure) -> Fields {
        var fields = Fields(file: try await saving?.file(of: response))
        if let warning = fields.file?.warning(for: response.url) { output.warn(warning) }
        if isIndexable { fields.content = try await content?.fields(of: response, &output) }
        if comparesBodies, fields.file == nil, fields.content == nil {
            output.contentDigest = await Self.digest(of: response)
        }
        return fields
    }

    /// A hash of a page's main content, or of any other body. The validators stand in for a skipped body.
    private static func digest(of response: borrowing Response) async -> UInt64 {
        var text = ""
        // An error means that the page has no content, and its markup may still hold tokens.
        if response.isHTML { text = "html " + ((try? await response.content(.markdown))?.body ?? "") }
        if !response.isHTML, response.isBodySkipped || response.isTruncated {
            for name in ["etag", "last-modified", "content-length"] { text += response.header(name) ?? "" }
        }
        guard text.isEmpty else { return text.withUTF8 { URLFingerprint(unsafe $0.span).low } }
        return response.withBody { body in
            unsafe body.withUnsafeBytes { unsafe URLFingerprint($0.bindMemory(to: UInt8.self).span).low }
        }
    }

    /// Requests the assets of a page or a style sheet, and records its links.
    @inline(never)
    func followReferences(of response: borrowing Response, _ output: inout NodeOutput)
        async throws(OutputFailure)
    {
        guard !assets.isEmpty else { return }
        let found = SiteAssets(in: response, kinds: assets)
        if found.isTruncated { output.warn(.tooManyLinks(response.url)) }
        // `nofollow` is about links, and assets are part of the page.
        output.follow(contentsOf: found.requests)
        try await links?.recordLinks(of: response, assets: found)
    }

    func workflow(around page: SitePage) -> Workflow {
        var pages = ErasedNode(page)
        pages.rules = StepRules(
            reach: links == nil ? .scope : .beyondScope, saving: saving, savesBeyondScope: false,
            readsSavedBodies: page.usesSitemaps, readsPDFs: content != nil)
        let nodes = [pages, ErasedNode(SiteRobots()), ErasedNode(SiteSitemap())]
        guard !assets.isEmpty else { return Workflow(nodes: nodes) }
        var embedded = ErasedNode(SiteAsset(page: page, features: self))
        embedded.rules = StepRules(reach: .beyondScope, saving: saving)
        return Workflow(nodes: nodes + [embedded])
    }

    package func close() async {
        await content?.duplicates?.close()
        await links?.index.close()
    }
}
