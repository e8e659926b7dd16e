/// A destination for items.
///
/// Isolation: called from every loop at once.
public protocol Sink: Sendable {
    /// Writes the items. It waits while the sink is full, which slows the crawl to the sink's pace.
    ///
    /// Errors: `SinkError`, which ends the run. A sink that failed once fails for good.
    func write(_ items: ItemBatch) async throws(SinkError)

    /// Identifies the sink's commit position in a run's state. It must be the same for the same destination.
    var name: String { get }

    /// Makes everything written so far durable.
    ///
    /// Returns: the position to which the sink can rewind. Nil if it cannot, in which case items may repeat
    /// after a crash.
    func commit() async throws(SinkError) -> UInt64?

    /// The bytes of items per commit. Below the range, a commit waits a few seconds for more, and it never
    /// exceeds the range. A persistent run stores the items meanwhile.
    var commitBytes: ClosedRange<Int> { get }

    /// Discards everything after a position that `commit` returned. It is called before the first write.
    ///
    /// Errors: `SinkError.changed` when what was committed is not there any more.
    func rewind(to position: UInt64) async throws(SinkError)

    /// Writes the remaining items and closes the sink. If it returns without an error, nothing is lost.
    func close() async throws(SinkError)
}

extension Sink {
    /// The type's name.
    public var name: String { "\(Self.self)" }

    /// The default makes nothing durable, and returns no position.
    public func commit() async throws(SinkError) -> UInt64? { nil }

    /// Up to 4 MiB, with no minimum.
    public var commitBytes: ClosedRange<Int> { 0...(4 << 20) }

    /// The default does nothing.
    public func rewind(to position: UInt64) async throws(SinkError) {}
}
