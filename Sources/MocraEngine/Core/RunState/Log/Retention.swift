import Synchronization

/// Applies `store.retention` during a crawl. It deletes in small batches, so that commits can interleave.
enum Retention {
    /// The most dead letters deleted in one batch.
    private static let lettersMax = 256
    /// The tolerated clock error. A row dated further in the future is wrong. Units: milliseconds.
    private static let clockErrorMs = 86_400_000

    /// Rows are kept for weeks, so a coarse interval is enough.
    private static let intervalMs = 60_000

    /// Carries a result out of the writer's thread.
    private final class Answer: Sendable {
        let hasMore = Atomic<Bool>(false)
    }

    /// Starts a task that deletes expired rows now and then periodically. The caller must cancel and await
    /// it. Returns nil if nothing expires.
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
                // The task was cancelled, or the store has failed, which its other users report. An
                // unreadable row stays, with all later ones; `mocra verify` reports it.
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
