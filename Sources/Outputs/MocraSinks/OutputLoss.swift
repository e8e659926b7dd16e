import Synchronization

/// Remembers that a file of a sharded run has lost its earlier items on this node.
///
/// The other sinks and shards go on, so the loss is stored beside the sink's position, and reported for as
/// long as the run lasts.
///
/// Isolation: any thread.
final class OutputLoss: Sendable {
    enum Kind: String {
        /// The earlier items may be in a file with another name.
        case moved
        case lost
    }

    private let path: String
    private let place: String
    private let kind: Mutex<Kind?>

    /// - Parameter place: The output, for the warning.
    init(at path: String, of place: String) {
        self.path = path
        self.place = place
        kind = Mutex(
            (try? SmallFile.load(path)).flatMap { Kind(rawValue: String(decoding: $0, as: UTF8.self)) })
    }

    var isKnown: Bool { kind.withLock { $0 != nil } }

    func note(_ new: Kind) {
        kind.withLock { kind in
            guard kind != .lost else { return }
            kind = new
            // This process still reports it, and a failing disk fails the next commit.
            try? DurableFile.replace(path, Array(new.rawValue.utf8))
        }
    }

    var warnings: [CrawlWarning] {
        switch kind.withLock({ $0 }) {
        case nil: []
        case .moved:
            [
                CrawlWarning(CrawlWarning.outputMovedCode, subject: place)
            ]
        case .lost:
            [
                CrawlWarning(CrawlWarning.outputLostCode, subject: place)
            ]
        }
    }
}

extension CrawlWarning {
    package static let outputMovedCode: String = "output_moved"
    package static let outputLostCode: String = "output_lost"
}
