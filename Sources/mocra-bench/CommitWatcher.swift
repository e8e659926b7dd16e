internal import Synchronization

/// Follows the number of pages that a run has committed. Fetches come in waves, so they give no steady rate.
///
/// It polls in its own task, because a node that is suspended under a CPU limit does not respond.
final class CommitWatcher: Sendable {
    struct Reading: Sendable {
        var time: ContinuousClock.Instant = .now
        var pages: Int
    }

    private struct State {
        /// One for each change of the count.
        var readings: [Reading] = [Reading(pages: 0)]
        var lastError: String?
        var task: Task<Void, Never>?
    }

    private static let stallLimit: Duration = .seconds(120)

    private let state: Mutex<State> = Mutex(State())

    init(count: @escaping @Sendable () async throws -> Int) {
        let task = Task {
            repeat {
                do {
                    let reading = Reading(pages: try await count())
                    if reading.pages > latest.pages { state.withLock { $0.readings.append(reading) } }
                } catch {
                    // A busy cluster can fail one request. A lasting failure shows as a stall.
                    state.withLock { $0.lastError = "\(error)" }
                }
            } while (try? await Task.sleep(for: .milliseconds(250))) != nil
        }
        state.withLock { $0.task = task }
    }

    var latest: Reading { state.withLock { $0.readings[$0.readings.count - 1] } }

    func stop() { state.withLock { $0.task }?.cancel() }

    /// Whether at least `pages` are committed. Throws if the crawl has stalled.
    func hasReached(_ pages: Int) throws -> Bool {
        let reading = latest
        guard reading.time.duration(to: .now) < Self.stallLimit else {
            let reason = state.withLock { $0.lastError }.map { ": \($0)" } ?? ""
            throw BenchFailure("the crawl stalled after \(reading.pages) of \(pages) pages\(reason)")
        }
        return reading.pages >= pages
    }

    /// The rate in each whole second between two readings. A node updates its count only every few seconds,
    /// so each increase is spread over the time since the one before.
    func rates(from start: Reading, to end: Reading) -> [Double] {
        let readings = state.withLock { $0.readings }
        let totals = (0...Int((end.time - start.time) / .seconds(1))).map { second -> Double in
            let time = start.time + .seconds(second)
            guard let index = readings.firstIndex(where: { $0.time > time }) else { return Double(end.pages) }
            let earlier = readings[index - 1]
            let later = readings[index]
            let share = (time - earlier.time) / (later.time - earlier.time)
            return Double(earlier.pages) + share * Double(later.pages - earlier.pages)
        }
        return zip(totals.dropFirst(), totals).map(-)
    }
}
