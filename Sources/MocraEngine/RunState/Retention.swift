// Drops what a kept run has had for long enough, beside the crawl. Must not know what a row says.

import Synchronization

/// `store.retention` at work: some rows, then whoever else waits for the store, then some more.
enum Retention {
    /// Letters that are dropped in one go.
    private static let lettersMax = 256
    /// A clock may be that far off; rows that are later than that must be wrong. Units: milliseconds.
    private static let clockErrorMs = 86_400_000

    /// Rows are kept for weeks, so it does not matter when exactly they go.
    private static let intervalMs = 60_000

    /// An answer from the writer's thread.
    private final class Answer: Sendable {
        let hasMore = Atomic<Bool>(false)
    }

    /// Cuts at once and then now and again, until the task is cancelled, whose end is to be waited for. Nil
    /// where everything is kept.
    static func begin(
        _ writer: StoreWriter, _ frontier: FrontierStore, _ configuration: StoreConfiguration
    ) -> Task<Void, Never>? {
        guard configuration.crawlLogKeptMs != nil || configuration.deadLettersKeptMs != nil else {
            return nil
        }
        return Task {
            do {
                while true {
                    if let keptMs = configuration.crawlLogKeptMs {
                        while try await cut(writer, frontier, keptMs), !Task.isCancelled {}
                    }
                    if let keptMs = configuration.deadLettersKeptMs {
                        var old = DeadLetter.Filter()
                        old.untilMs = UInt64(clamping: moment(before: keptMs).milliseconds)
                        old.limit = lettersMax
                        while !Task.isCancelled,
                            try await frontier.letters.purge(old, by: writer).done.count == lettersMax
                        {}
                    }
                    try await Task.sleep(for: .milliseconds(intervalMs))
                }
            } catch {
                // Cancelled, or the store has failed: whoever needs it says so. A row that cannot be read
                // stays, with all after it; `mocra verify` names it.
            }
        }
    }

    private static func cut(
        _ writer: StoreWriter, _ frontier: FrontierStore, _ keptMs: Int
    ) async throws(StoreError) -> Bool {
        let answer = Answer()
        let (moment, latest) = (moment(before: keptMs), moment(before: -clockErrorMs))
        try await writer.commit { batch throws(StoreError) in
            let hasMore = try frontier.crawlLog.cut(before: moment, latest: latest, &batch)
            answer.hasMore.store(hasMore, ordering: .relaxed)
        }
        return answer.hasMore.load(ordering: .relaxed)
    }

    private static func moment(before ms: Int) -> WallClockInstant {
        WallClockInstant(milliseconds: WallClockInstant.now().milliseconds - Int64(ms))
    }
}
