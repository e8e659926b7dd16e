package import MocraFastPath

/// A request that is not in the frontier: one that a browser or a registered downloader makes for a page, or
/// a page that is fetched again for an archive.
package struct Subrequest: Sendable {
    package enum Kind: Sendable {
        case resource
        /// It also waits for the host's delay.
        case navigation
        /// Its page is still in flight, and holds its turn among the runs of the process.
        case downloader
    }

    /// Takes the response to a page that is fetched again, in place of the pipeline's side phase.
    package struct Recorder: Sendable {
        /// Replaces `Subrequest.page`, so that the page's own downloader fetches it.
        package let page: Request
        let record: @Sendable (consuming Download, FetchRequest) -> [Attempt.Write]

        package init(
            page: Request, record: @escaping @Sendable (consuming Download, FetchRequest) -> [Attempt.Write]
        ) {
            self.page = page
            self.record = record
        }
    }

    package static let refusalCode: String = "SUBREQUEST_REFUSED"

    package var request: FetchRequest
    /// Selects the proxy and the use of the response cache.
    package let page: Request
    package let module: Int
    var kind: Kind
    var subject: RequestGate.Subject = .part
    /// False for the files in which a site states its rules.
    package var obeysRobots: Bool = true
    /// The host of a page that has yet to be fetched, and lends its slot meanwhile.
    package var heldHost: Substring?
    var recorder: Recorder?
    /// Takes a body that is too large for memory.
    package var saver: BodySaver?

    package init(_ request: FetchRequest, for page: Request?, of module: Int, _ kind: Kind) {
        var routing = Request(request.url)
        (routing.session, routing.responseCache) = (page?.session, page?.responseCache)
        self.request = request
        self.page = routing
        self.module = module
        self.kind = kind
    }

    package static func refusal(_ message: String) -> FetchError {
        FetchError(kind: .blocked, code: refusalCode, message: message, isRetryable: false)
    }
}
