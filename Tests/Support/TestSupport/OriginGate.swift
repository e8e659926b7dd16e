/// Holds the later responses of a `ScriptedOrigin`, so that a crawl cannot end before a test has killed it.
public final class OriginGate: Sendable {
    private let freeCount: Int
    private let isOpen = Locked(false)

    /// The first `count` requests are never held.
    public init(after count: Int) { freeCount = count }

    /// The steps to put before the response to `request`.
    public func steps(for request: RecordedRequest) -> Script {
        request.index < freeCount ? [] : [.awaitCondition { [isOpen] in isOpen.value }]
    }

    /// Releases the held responses, and all later ones.
    public func open() { isOpen.set(true) }
}
