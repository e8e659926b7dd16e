// The metadata that a persistent run stores with each request.

/// Where a request is in the store, and what became of it so far.
package struct StoredPlace: Sendable, Equatable {
    package var key: FrontierKey
    /// The log row of the page that led here; 0: a start, or a page whose row is gone.
    package var parentLog: UInt64 = 0
    /// The log row of its last fetch; 0: none yet.
    package var lastLog: UInt64 = 0
    /// Processes that ended while a module had its page.
    package var deaths = 0

    package init(key: FrontierKey, parentLog: UInt64 = 0, lastLog: UInt64 = 0, deaths: Int = 0) {
        self.key = key
        self.parentLog = parentLog
        self.lastLog = lastLog
        self.deaths = deaths
    }
}

/// How often a request was tried, and for whose sake.
package struct RequestTries: Sendable, Equatable {
    /// Fetches begun so far.
    package var starts = 0
    /// Retries that count against the limit.
    package var retries = 0
    /// Retries after a fault of this machine, which cost none of the others.
    package var localRetries = 0
    /// Retries after a fault of the module.
    package var moduleRetries = 0

    package init() {}

    package init(starts: Int = 0, retries: Int = 0, localRetries: Int = 0, moduleRetries: Int = 0) {
        self.starts = starts
        self.retries = retries
        self.localRetries = localRetries
        self.moduleRetries = moduleRetries
    }
}
