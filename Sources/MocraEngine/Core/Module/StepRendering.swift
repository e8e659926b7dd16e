package import MocraFastPath

/// The `render` key of a declared step. Requests do not carry it, so that its secrets are never stored.
package struct StepRendering: Sendable {
    package let mode: RenderMode
    package let screenshotDirectory: String?
    /// Fills in the placeholders from a request's input.
    package let options: @Sendable (Request) throws -> RenderOptions

    package init(
        mode: RenderMode, screenshotDirectory: String?,
        options: @escaping @Sendable (Request) throws -> RenderOptions
    ) {
        self.mode = mode
        self.screenshotDirectory = screenshotDirectory
        self.options = options
    }

    /// Writes the page's screenshot, if it has one, and records its path.
    ///
    /// - Parameter variant: Tells apart the requests for one URL.
    package func saveScreenshot(
        of page: inout RenderedPage, url: WebURL, variant: UInt64?, patience: UploadPatience?
    ) async throws(SinkError) {
        guard let screenshotDirectory, let image = page.result.screenshot else { return }
        let query = url.query.map { "\($0)&" } ?? ""
        // A URL that would become too long keeps its plain name.
        let source = variant.flatMap { try? url.withQuery(query + String($0, radix: 36)) } ?? url
        let writer = FileWriter(in: screenshotDirectory, name: FileName(screenshotOf: source))
        page.result.screenshotPath = try await writer.finish(with: image, patience: patience).path
    }
}
