import MocraEngine
import MocraFastPath

/// A task that the node has taken from the broker, and has not acknowledged.
final class BrokerTask: Sendable {
    /// The queue in which it waits.
    struct Host: Hashable, Sendable {
        enum Kind: Hashable, Sendable {
            /// The tasks of one host, identified by the hash of its name.
            case site(UInt64)
            /// The tasks whose start time is not near.
            case scheduled
            /// The tasks of a stream that takes none at the moment.
            case blocked
            /// Tasks that the run will refuse, and that might not fit a batch. They never wait.
            case irregular

            /// Whether the queue mixes hosts. Its tasks move to their host's queue before they go to the run.
            var isMixed: Bool { self == .scheduled || self == .blocked }
        }

        let stream: NodeStreams.Name
        var kind: Kind
    }

    /// The lower one goes first.
    struct Order: Comparable, Sendable {
        var priority: Int
        /// When it was sent, or when it may start. Units: milliseconds since 1970.
        let timeMs: Int64

        static func < (left: Order, right: Order) -> Bool {
            (right.priority, left.timeMs) < (left.priority, right.timeMs)
        }
    }

    /// A batch nests a task's `meta` two levels deeper, which must not take it over the parser's limit.
    private static let bracketsMax: Int = 1_000

    let task: StreamTask
    let host: Host
    let order: Order
    /// The number of its message in `HeldMessagesMachine`.
    let message: Int
    /// A message with this task alone. Nil for a valid task of a batch.
    let source: [UInt8]?

    init(_ task: StreamTask, source: [UInt8]?, of content: StreamMessage, number: Int) {
        self.task = task
        self.source = source
        message = number
        order = Order(
            priority: task.priority, timeMs: max(content.sentAtMs, task.notBefore?.milliseconds ?? 0))
        let meta = task.metaJSON.utf8
        let isRegular =
            task.problem == nil && task.byteCount <= 2 * StreamTask.metaBytesMax
            && (meta.count < Self.bracketsMax || meta.count { $0 == 0x5B || $0 == 0x7B } < Self.bracketsMax)
        host = Host(
            stream: content.stream, kind: isRegular ? .site(Self.hash(ofHostIn: task.url)) : .irregular)
    }

    var byteCount: Int { task.byteCount + (source?.count ?? 0) }

    /// Hashes the URL's authority as written. Parsing would cost more, and two spellings of one host merely
    /// get a queue each.
    private static func hash(ofHostIn url: String) -> UInt64 {
        var rest = url.utf8[...]
        if let slash = rest.firstIndex(of: 0x2F), rest[slash...].starts(with: "//".utf8) {
            rest = rest[slash...].dropFirst(2)
        }
        let host = rest.prefix { $0 != 0x2F && $0 != 0x3F && $0 != 0x23 }
        return URLFingerprint(host.span).low
    }
}
