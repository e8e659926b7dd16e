import Foundation

/// Chooses between the sizes of `make test` and those of `make test-full`, which sets `MOCRA_TEST_FULL=1`.
public enum TestSize {
    public static let isFull = ProcessInfo.processInfo.environment["MOCRA_TEST_FULL"] == "1"

    /// The seeds, rounds, sizes or variants of this run.
    public static func pick<Value>(_ quick: Value, full: Value) -> Value { isFull ? full : quick }

    /// All cases in a full run, and otherwise the first `count`.
    public static func first<Cases: Sequence>(_ count: Int, of cases: Cases) -> [Cases.Element] {
        isFull ? Array(cases) : Array(cases.prefix(count))
    }
}
