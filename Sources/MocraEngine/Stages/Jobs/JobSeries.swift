/// What makes the runs of a job the passes of one crawl: a history, a schedule, or both.
package struct JobSeries: Codable, Sendable, Equatable {
    package var hasHistory: Bool
    /// A cron expression.
    package var every: String?
    package var timeZone: String?
    /// Of its first seeds, and of the latest lists that changes have brought. A later job with the same name
    /// must have one of them.
    package var seedDigests: [String]
    package var outputs: [String]
    /// Whether its history comes with a moved crawl.
    package var bringsHistory: Bool = false
    /// This and the next hold for one pass.
    package var confirmsRemovals: Bool = false
    package var adoptsRows: Bool = false

    package init(hasHistory: Bool, seedDigests: [String], outputs: [String]) {
        self.hasHistory = hasHistory
        self.seedDigests = seedDigests
        self.outputs = outputs
    }
}
