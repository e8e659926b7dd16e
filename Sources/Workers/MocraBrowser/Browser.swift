public import MocraConfiguration
import MocraFastPath

extension DownloaderType {
    /// Renders pages in Chromium. Its keys are in `[downloaders.browser]`.
    ///
    /// ```swift
    /// try layers.registry.register(.browser)
    /// try engine.useDownloaders(of: layers)
    /// ```
    public static let browser = DownloaderType(RenderJob.rendererName) { Browser(BrowserSettings(&$0)) }
}

/// Renders each page in a new context of a pooled browser. Nothing starts before the first page.
final class Browser: PageRenderer {
    private let settings: BrowserSettings
    private let pool: BrowserPool

    init(_ settings: BrowserSettings) {
        self.settings = settings
        pool = BrowserPool(settings)
    }

    var capacity: Int { settings.browsersMax }
    var isConfigured: Bool { settings.isConfigured }

    var missingRequirement: String? {
        do throws(RenderFailure) {
            _ = try BrowserCommand.executable(settings)
            return nil
        } catch {
            return error.message
        }
    }

    func render(_ job: RenderJob) async throws(RenderFailure) -> RenderedPage {
        let process = try await pool.take(if: job.isWanted)
        do throws(RenderFailure) {
            let tab = Tab(process, job, settings)
            var page = try await tab.render()
            if await tab.hasLostStorage {
                var staying = job
                staying.mayRedirect = { _ in false }
                page = try await Tab(process, staying, settings).render()
            }
            await pool.giveBack(process)
            page.warnings += process.command.warnings
            return page
        } catch {
            await pool.giveBack(process)
            throw error
        }
    }

    func checkReadiness(_ check: ReadinessCheck) async -> String? {
        do throws(RenderFailure) {
            let process = try await pool.take { true }
            await pool.giveBack(process)
            for warning in process.command.warnings { check.onWarning("\(warning.cause); \(warning.remedy)") }
            return nil
        } catch {
            return error.message
        }
    }

    func download(_ request: FetchRequest, using client: DownloaderClient) async throws(FetchError)
        -> OwnedAnswer
    {
        throw FetchError(
            kind: .config, code: "NO_DOWNLOADER",
            message: "to use the browser, set the request's render option instead of its downloader",
            isRetryable: false)
    }
}
