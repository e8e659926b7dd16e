import MocraFastPath
import Synchronization

/// Caches expensive API responses for one second.
///
/// Isolation: any thread.
final class APIResponseCache: Sendable {
    private static let keptMs = 1_000

    private let answers = Mutex<[String: (answer: APIResponse, at: LoopInstant)]>([:])

    func answer(_ key: String, _ make: () async throws -> APIResponse) async throws -> APIResponse {
        let now = LoopInstant.now()
        let known = answers.withLock { answers in
            answers = answers.filter { $0.value.at.milliseconds(to: now) < Self.keptMs }
            return answers[key]?.answer
        }
        if let known { return known }
        let answer = try await make()
        answers.withLock { $0[key] = (answer, .now()) }
        return answer
    }
}
