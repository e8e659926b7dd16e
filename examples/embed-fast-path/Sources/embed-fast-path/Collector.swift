// Fetches URLs with a pool of workers and a per-host rate limit.
// It depends only on the HTTPFetching protocol, so tests can inject MockFetcher.
import MocraFastPath

/// The result for one URL.
struct Outcome: Sendable {
    var url: String
    var result: Result<FetchedResponse, FetchError>
}

/// Totals over all URLs.
struct Summary: Sendable {
    var answers = 0
    var failures = 0
    /// URLs that were not started, or were cancelled, because the service stopped.
    var left = 0
    /// The error that stopped results from being written.
    var writeFailure: (any Error)?
}

struct Collector: Sendable {
    let fetcher: any HTTPFetching
    let pace: RateLimiter
    var workers = 8

    init(fetcher: any HTTPFetching, perSecond: Double) {
        self.fetcher = fetcher
        pace = RateLimiter(perSecond: perSecond)
    }

    /// Fetches the URLs in any order and passes each outcome to `write`. Returns partial totals if the task
    /// is cancelled or a write fails.
    func collect(_ urls: [String], write: @escaping @Sendable (Outcome) async throws -> Void) async -> Summary
    {
        let queue = Queue(urls)
        return await withTaskGroup(of: Summary.self) { group in
            for _ in 0..<min(workers, urls.count) {
                group.addTask { await work(on: queue, write) }
            }
            var total = Summary()
            for await part in group {
                total.answers += part.answers
                total.failures += part.failures
                total.writeFailure = total.writeFailure ?? part.writeFailure
                if part.writeFailure != nil { group.cancelAll() }
            }
            total.left = urls.count - total.answers - total.failures
            return total
        }
    }

    private func work(on queue: Queue, _ write: @Sendable (Outcome) async throws -> Void) async -> Summary {
        var summary = Summary()
        while !Task.isCancelled, let url = await queue.next() {
            guard let outcome = await fetch(url) else { break }
            do {
                try await write(outcome)
            } catch {
                summary.writeFailure = error
                break
            }
            if case .success = outcome.result { summary.answers += 1 } else { summary.failures += 1 }
        }
        return summary
    }

    /// Returns nil if the task was cancelled.
    private func fetch(_ text: String) async -> Outcome? {
        let url: WebURL
        do {
            url = try WebURL(text)
        } catch {
            let wrong = FetchError(kind: .config, code: "URL", message: "\(error)", isRetryable: false)
            return Outcome(url: text, result: .failure(wrong))
        }
        do throws(FetchError) {
            guard (try? await pace.wait(for: String(url.host))) != nil else { return nil }
            return Outcome(
                url: url.href, result: .success(try await fetcher.response(for: FetchRequest(url))))
        } catch {
            return error.kind == .cancelled ? nil : Outcome(url: url.href, result: .failure(error))
        }
    }
}

/// The URLs that remain to be fetched.
private actor Queue {
    private var left: ArraySlice<String>

    init(_ urls: [String]) { left = urls[...] }

    func next() -> String? { left.popFirst() }
}
