// How one fetch went: what the crawl log says of it.

/// The facts of a fetch that outlive its response.
struct FetchRecord: Sendable, Equatable {
    /// 0: no answer.
    var status = 0
    var bytes = 0
    var wireBytes = 0
    var fetchMs = 0
    /// When the answer, or the failure, was there.
    var at: WallClockInstant
    var error: ErrorKind?
    var message = ""
    /// What its answer did to the session's cookies.
    var cookies: CookieChanges?
    /// Whether it failed in a way that a later retry may not meet.
    var isTransient: Bool = false

    init(at: WallClockInstant) {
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

    /// An answer that counts as a failure.
    init(_ failure: FetchFailure, of answer: FetchRecord) {
        self = answer
        error = failure.kind
        message = failure.message
    }
}
