internal import MocraFastPath

/// How every request of a run ended, including those before and after the measured time.
struct FetchTally {
    /// The error kind of requests that were due at a fixed rate, but never got a free connection.
    private static let notSent: String = "not_sent"

    private(set) var firstError: String?
    /// Requests without a response, by kind of error.
    private(set) var errorKinds: [String: Int] = [:]
    /// Indexed by status, which has three digits.
    private var byStatus: [Int] = Array(repeating: 0, count: 1_000)

    var statuses: [(status: Int, count: Int)] {
        byStatus.enumerated().filter { $0.element > 0 }.map { ($0.offset, $0.element) }
    }

    var total: Int { byStatus.reduce(0, +) + errorKinds.values.reduce(0, +) }
    var failed: Int { byStatus[400...].reduce(0, +) + errorKinds.values.reduce(0, +) }

    /// Counts by status and error kind, such as `503 × 20, reset × 2`.
    func summary(onlyFailures: Bool) -> String {
        let responses = statuses.filter { !onlyFailures || $0.status >= 400 }.map {
            "\($0.status) × \($0.count)"
        }
        let errors = errorKinds.sorted { $0.key < $1.key }.map { "\($0.key) × \($0.value)" }
        return (responses + errors).joined(separator: ", ")
    }

    /// Returns whether the status is a success.
    @discardableResult
    mutating func count(status: Int) -> Bool {
        byStatus[min(status, 999)] += 1
        if status >= 400, firstError == nil { firstError = "status \(status)" }
        return status < 400
    }

    mutating func count(_ error: FetchError) {
        errorKinds[error.kind.rawValue, default: 0] += 1
        if firstError == nil { firstError = error.message }
    }

    mutating func count(unsent: Int) {
        guard unsent > 0 else { return }
        errorKinds[Self.notSent, default: 0] += unsent
        firstError = firstError ?? "the requests fell behind --rate; lower it, or raise --connections"
    }
}
