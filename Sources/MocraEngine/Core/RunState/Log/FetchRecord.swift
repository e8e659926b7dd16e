/// The outcome of a fetch, which outlives its response and goes into the crawl log.
package struct FetchRecord: Sendable, Equatable {
    /// 0 without a response.
    package var status = 0
    var bytes = 0
    package var wireBytes = 0
    package var fetchMs = 0
    /// When the response or the failure arrived.
    var at: WallClockInstant
    package var error: ErrorKind?
    package var message = ""
    /// The session cookies that the response changed.
    package var cookies: CookieChanges?
    /// Whether the failure is transient, so that a later retry may succeed.
    package var isTransient: Bool = false

    /// Whether the page does not exist, by its status or by a stage's finding.
    package var isMissing: Bool { status == 404 || status == 410 || status == 200 && error == .http4xx }

    package init(at: WallClockInstant) {
        self.at = at
    }

    init(_ response: borrowing Response) {
        status = response.status
        bytes = response.bodyBytes
        wireBytes = response.wireBytes
        fetchMs = response.fetchMs
        at = response.fetchedAt
        error = ErrorKind(status: response.status)
        isTransient = error?.isTransient == true
    }

    init(_ failure: FetchFailure, fetchMs: Int, at: WallClockInstant) {
        self.at = at
        self.fetchMs = fetchMs
        isTransient = failure.isTransient
        error = failure.kind
        message = failure.message
    }

    /// The record of a response that counts as a failure.
    package init(_ failure: FetchFailure, of answer: FetchRecord) {
        self = answer
        error = failure.kind
        message = failure.message
    }
}
