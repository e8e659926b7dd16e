// What a durable run keeps of a request beside the request itself.

/// Where a request is in the store, and what became of it so far.
struct StoredPlace: Sendable, Equatable {
    var key: FrontierKey
    /// The log row of the page that led here; 0: a start, or a page whose row is gone.
    var parentLog: UInt64 = 0
    /// The log row of its last fetch; 0: none yet.
    var lastLog: UInt64 = 0
    /// Processes that ended while a module had its page.
    var deaths = 0
}

/// How often a request was tried, and for whose sake.
struct RequestTries: Sendable, Equatable {
    /// Fetches begun so far.
    var starts = 0
    /// Retries that count against the limit.
    var retries = 0
    /// Retries after a fault of this machine, which cost none of the others.
    var localRetries = 0
    /// Retries after a fault of the module.
    var moduleRetries = 0
}
