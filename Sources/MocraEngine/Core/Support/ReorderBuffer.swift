/// Releases consecutively numbered values in order, whatever order they arrive in.
struct ReorderBuffer<Value> {
    private var next: UInt64
    private var early: [UInt64: Value] = [:]

    /// - Parameter last: The number before the first one.
    init(after last: UInt64) { next = last + 1 }

    /// Calls `release` for the value and for those that waited for it, unless an earlier one is missing.
    mutating func add(_ value: Value, number: UInt64, release: (UInt64, Value) -> Void) {
        precondition(number >= next, "a number was used twice")
        guard number == next else {
            early[number] = value
            return
        }
        var current: Value? = value
        while let value = current {
            release(next, value)
            next += 1
            current = early.removeValue(forKey: next)
        }
    }
}
