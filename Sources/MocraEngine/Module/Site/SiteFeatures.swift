import MocraFastPath

/// The optional work of a site crawl: content, files, assets and link checking.
package final class SiteFeatures: Sendable {
    let content: SiteContent?
    private let languages: LanguageDetector?
    private let writesLinks: Bool
    let saving: FileSaving?
    /// The kinds of embedded files to fetch, from any host.
    private let assets: Set<PageAsset.Kind>
    let links: LinkRecorder?
    /// Set if the crawl tracks changes. Pages that are not saved as files are compared by these rules.
    private let comparison: ComparisonRules?

    /// - Parameter assets: Ignored with `links`, because a link check fetches all kinds.
    package init(
        content: SiteContent?, saving: FileSaving?, assets: Set<PageAsset.Kind>, links: LinkRecorder?,
        comparison: ComparisonRules? = nil, languages: LanguageDetector? = nil, writesLinks: Bool = false
    ) {
        self.writesLinks = writesLinks
        self.languages = languages
        self.comparison = comparison
        self.content = content
        self.saving = saving
        self.links = links
        self.assets = links == nil ? assets : Set(PageAsset.Kind.allCases)
    }

    package static let languageField: String = "detected_language"
    package static let linksField: String = "outlinks"

    /// Whether plain-text bodies must be downloaded.
    var readsText: Bool { content != nil || languages != nil }

    /// What the features add to an item.
    struct Fields: Sendable {
        var file: SavedFile?
        var content: SiteContent.Fields?
        /// Nil without language detection.
        var language: String??
        var outlinks: Outlinks?

        func write(to writer: inout JSONWriter) {
            file?.writeFields(to: &writer)
            if let language { writer.field(SiteFeatures.languageField, language) }
            if let outlinks { writer.field(SiteFeatures.linksField, outlinks) }
            content?.write(to: &writer)
        }
    }

    /// Computes the added fields, and saves the response if it is a file, even one marked `noindex`.
    @inline(never)
    func fields(
        of response: borrowing Response, isIndexable: Bool, lastReading: PageReading? = nil,
        _ output: inout NodeOutput
    ) async throws(OutputFailure) -> Fields {
        var fields = Fields(file: try await saving?.file(of: response))
        if let warning = fields.file?.warning(for: response.url) { output.warn(warning) }
        if isIndexable {
            fields.content = try await content?.fields(
                of: response, tracksChanges: comparison != nil, &output)
            if writesLinks, response.isHTML { fields.outlinks = Outlinks(of: response, &output) }
        } else {
            try await noteLoss(of: response.url)
        }
        output.notes[.fileHash] = fields.file?.hash
        output.notes[.contentHash] = fields.content?.hash
        fields.language = languages.map { response.language(by: $0) }
        if let comparison, fields.file == nil {
            let converted = fields.content?.failure == nil ? fields.content?.content.body : nil
            output.notes[.reading] = PageReading(
                response, content: converted, isWholePage: content?.extent == .wholePage, comparison,
                last: lastReading)
            if fields.content?.failure != nil { output.notes[.reading]?.problem = .unreadable }
        }
        return fields
    }

    func noteStatus(of response: borrowing Response) async throws(OutputFailure) {
        if [301, 308, 404, 410].contains(response.status) { try await noteLoss(of: response.url) }
    }

    /// A page that is gone, has moved or has turned to `noindex` may leave its content to a copy.
    private func noteLoss(of url: WebURL) async throws(OutputFailure) {
        guard comparison != nil, let index = content?.duplicates else { return }
        try await DuplicateIndex(index: index).noteLoss(of: url)
    }

    /// Requests the assets of a page or a style sheet, and records its links.
    @inline(never)
    func followReferences(of response: borrowing Response, _ output: inout NodeOutput)
        async throws(OutputFailure)
    {
        guard !assets.isEmpty else { return }
        let found = SiteAssets(in: response, kinds: assets)
        if found.isTruncated { output.warn(.tooManyLinks(response.url)) }
        // Only --assets promises all that a page shows, which includes these kinds.
        if let first = found.skippedMedia.first, assets.isSuperset(of: [.script, .file]) {
            output.warn(
                CrawlWarning("media_skipped", count: found.skippedMedia.count, example: first.href))
        }
        // `nofollow` is about links, and assets are part of the page.
        output.follow(contentsOf: found.requests)
        try await links?.recordLinks(of: response, assets: found)
    }

    func workflow(around page: SitePage) -> Workflow {
        var pages = ErasedNode(page)
        pages.rules = StepRules(
            reach: links == nil ? .scope : .beyondScope, saving: saving, savesBeyondScope: false,
            readsSavedBodies: page.usesSitemaps, readsPDFs: content != nil)
        let sitemaps = SiteSitemap(saving: saving, relations: page.relations)
        let nodes = [pages, ErasedNode(SiteRobots()), ErasedNode(sitemaps)]
        guard !assets.isEmpty || saving != nil else { return Workflow(nodes: nodes) }
        var embedded = ErasedNode(SiteAsset(page: page, features: self))
        embedded.rules = StepRules(reach: .beyondScope, saving: saving)
        return Workflow(nodes: nodes + [embedded])
    }

    /// Closes the index, unless the report of a link check has yet to read it.
    package func close() async {
        if links == nil { await content?.duplicates?.close() }
    }
}
