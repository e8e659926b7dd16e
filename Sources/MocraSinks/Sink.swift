// What takes the items of a run.
// Must not know where they come from.

/// A place for items.
///
/// Isolation: called from every loop at once.
public protocol Sink: Sendable {
    /// Takes the items. Waits while the sink has no room, which slows the crawl down to the sink's pace.
    ///
    /// Errors: `SinkError`, which ends the run. A sink that failed once fails for good.
    func write(_ items: ItemBatch) async throws(SinkError)

    /// What the sink is called in a store that keeps its commit point: the same for the same place.
    var name: String { get }

    /// Makes everything written so far durable.
    ///
    /// Returns: where it ends, if the sink can go back there; nil when it cannot, so that items may come to
    /// it twice after a crash.
    func commit() async throws(SinkError) -> UInt64?

    /// Bytes of items between two commits: fewer wait some seconds for others, and more do not come. Items
    /// are safe meanwhile: a run that has commits keeps them until then.
    var commitBytes: ClosedRange<Int> { get }

    /// Drops everything behind a place that `commit` named. Before the first write.
    ///
    /// Errors: `SinkError.changed` when what was committed is not there any more.
    func rewind(to position: UInt64) async throws(SinkError)

    /// Writes out what it still holds, and ends. Nothing is lost once this returned without an error.
    func close() async throws(SinkError)
}

extension Sink {
    /// The type's name.
    public var name: String { String(describing: Self.self) }

    /// Nothing to make durable, and nowhere to go back to.
    public func commit() async throws(SinkError) -> UInt64? { nil }

    /// Up to 4 MiB: a commit costs little.
    public var commitBytes: ClosedRange<Int> { 0...(4 << 20) }

    /// There is no place to go back to.
    public func rewind(to position: UInt64) async throws(SinkError) {}
}
