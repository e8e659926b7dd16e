internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

/// Renders the page of `scrape`, `parse` or `shell`. Like the page itself, its requests ignore robots.txt.
enum PageRendering {
    /// Returns a redirect if a script leads to a URL that is not in `visited`.
    ///
    /// - Parameter request: The one that `page` answers.
    static func render(
        _ page: FixturePage, of request: FetchRequest, after visited: [WebURL], _ mode: RenderMode?,
        step: StepRendering?,
        _ fetcher: Fetcher, _ signer: RequestSigner?, settings file: String?
    ) async throws -> FixturePage {
        let layers = try CrawlPlan.checkedLayers(file)
        let options: RenderOptions
        do {
            options =
                try step?.options(Request(page.url))
                ?? RenderOptions(mode ?? layers.configuration.download.render)
        } catch {
            throw Ending(Ending.wrongUse, "render: \(error)")
        }
        guard Response(page).needsRendering(options) else { return page }
        guard let renderer = layers.downloaders[RenderJob.rendererName] as? any PageRenderer else {
            throw Ending(Ending.failed, RenderJob.noRenderer)
        }
        let defaults = FetchConfiguration()
        var job = RenderJob(
            request, document: OwnedAnswer(status: page.status, headers: page.headers, body: page.body),
            options: options, userAgent: defaults.userAgent, bodyBytesMax: defaults.maxResponseSizeBytes
        ) { request, _ throws(FetchError) in
            Download(try await fetcher.fetch(signer?.signed(request) ?? request)).owned()
        }
        job.isStub = Response(page).isStub
        job.mayRedirect = { !visited.contains($0) }
        let isOptional = Response(page).isRenderingOptional(options)
        var rendered: RenderedPage
        do throws(RenderFailure) {
            rendered = try await renderer.render(job)
        } catch {
            let message = "\(page.url.href): rendering failed: \(error.message)"
            guard isOptional, error.cause != .unavailable else { throw Ending(Ending.failed, message) }
            Terminal.printError("warning: \(message); the page was read without its scripts")
            return page
        }
        do throws(SinkError) {
            try await step?.saveScreenshot(of: &rendered, url: page.url, variant: nil)
        } catch {
            throw Ending(Ending.disk, error.description)
        }
        for warning in rendered.warnings { Terminal.printError("warning: \(warning)") }
        let answer = rendered.answer
        if answer.isTruncated { Terminal.printError("warning: the rendered page is truncated") }
        var result = FixturePage(
            rendered.url, status: answer.status, headers: answer.headers, body: answer.body)
        result.rendering = rendered.result
        guard isOptional, rendered.redirect == nil, rendered.url.canonicalized() == page.url.canonicalized()
        else { return result }
        let (before, after) = (PageInventory(Response(page)), PageInventory(Response(result)))
        guard after.isLess(than: before) else { return result }
        if after.adds(to: before) {
            Terminal.printError("warning: \(CrawlWarning.renderDiscarded(page.url))")
        }
        return page
    }
}
