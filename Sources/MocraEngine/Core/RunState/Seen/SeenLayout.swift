/// How a run stores its seen set. A run keeps the layout that it began with.
package enum SeenLayout: UInt8, Sendable {
    /// Store formats 2 and 3: `SeenRows` only.
    case rows = 1
    /// Format 4: a log for each host. A large host spills into `SeenRows`.
    case logs
    /// Format 5: a large log gets a `LogIndex`, and a `SmallHost` has no log yet. Links may wait for a batch.
    case indexed
}
