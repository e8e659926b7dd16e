import MocraFastPath
package import Synchronization

/// Makes a shard's engine record which pages have their output only on this node's disk.
///
/// Isolation: any thread.
package final class PartOutput: Sendable {
    package let node: String
    /// The identity of the node's data directory.
    package let disk: String
    /// Whether some sinks keep their files on that disk.
    package let hasLocalFiles: Bool
    package let log: @Sendable (String) -> Void
    /// The features that are settling the parts of earlier engines.
    package let recoveries: Atomic<Int> = Atomic(0)

    package init(node: String, disk: String, hasLocalFiles: Bool, log: @escaping @Sendable (String) -> Void) {
        self.node = node
        self.disk = disk
        self.hasLocalFiles = hasLocalFiles
        self.log = log
    }

    /// Whether the engine is recovering the pages of lost parts. The run must not end before that.
    package var isRefetching: Bool { recoveries.load(ordering: .acquiring) > 0 }

    /// Describes a page that is about to end.
    ///
    /// - Parameters:
    ///   - request: What a refetch sends.
    ///   - mayRepeat: False if the caller has a reason of its own against a refetch.
    package func page(
        _ attempt: Attempt, _ request: PendingRequest, mayRepeat: Bool = true, _ modules: ModuleNumbers
    ) -> OutputPage {
        guard let place = attempt.entry.payload.place else { preconditionFailure("a page without a place") }
        var row = RowWriter(capacity: 192)
        if mayRepeat, request.request.isSafe, request.isRepeatable, !request.request.has(.login),
            !attempt.entry.holdsSession
        {
            var candidate = FrontierStore.Candidate(attempt.entry)
            var payload = request
            payload.place = nil
            candidate.payload = payload
            modules.row(of: candidate).write(to: &row)
        }
        return OutputPage(
            number: place.key.sequence, node: node, url: attempt.url.href, status: attempt.record.status,
            turn: nil, request: row.bytes)
    }
}
