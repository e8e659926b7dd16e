// The metadata that a persistent run stores with each request.

/// A request's key in the store, and its history so far.
package struct StoredPlace: Sendable, Equatable {
    package var key: FrontierKey
    /// The crawl log row of the page that linked here; 0 for a seed URL, or if that row is gone.
    package var parentLog: UInt64 = 0
    /// The log row of its last fetch; 0: none yet.
    package var lastLog: UInt64 = 0
    /// How many times the process died while a module was processing the page.
    package var deaths = 0

    package init(key: FrontierKey, parentLog: UInt64 = 0, lastLog: UInt64 = 0, deaths: Int = 0) {
        self.key = key
        self.parentLog = parentLog
        self.lastLog = lastLog
        self.deaths = deaths
    }
}

/// A request's attempts, with its retries counted by cause.
package struct RequestTries: Sendable, Equatable {
    /// Fetches begun so far.
    package var starts = 0
    /// Retries that count against the limit.
    package var retries = 0
    /// Retries after a local error. They do not count against the retry limit.
    package var localRetries = 0
    /// Retries after an error in the module.
    package var moduleRetries = 0

    package init() {}

    package init(starts: Int = 0, retries: Int = 0, localRetries: Int = 0, moduleRetries: Int = 0) {
        self.starts = starts
        self.retries = retries
        self.localRetries = localRetries
        self.moduleRetries = moduleRetries
    }
}
