internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

/// Renders the page of `scrape`, `parse` or `shell`. Like the page itself, its requests ignore robots.txt.
enum PageRendering {
    /// - Parameter request: The one that `page` answers.
    static func render(
        _ page: FixturePage, of request: FetchRequest, _ mode: RenderMode?, step: StepRendering?,
        _ fetcher: Fetcher, settings file: String?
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
        let job = RenderJob(
            request, document: OwnedAnswer(status: page.status, headers: page.headers, body: page.body),
            options: options, userAgent: defaults.userAgent, bodyBytesMax: defaults.maxResponseSizeBytes
        ) { request, _ throws(FetchError) in Download(try await fetcher.fetch(request)).owned() }
        var rendered: RenderedPage
        do throws(RenderFailure) {
            rendered = try await renderer.render(job)
        } catch {
            throw Ending(Ending.failed, "\(page.url.href): rendering failed: \(error.message)")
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
        return result
    }
}
