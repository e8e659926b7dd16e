/// Makes two settings agree when `low` exceeds `high`, as it does if only one of them was changed.
///
/// `high` gives way if it has its default value. Otherwise it is a limit that the caller chose, and holds.
func order(_ low: inout Int, _ high: inout Int, highDefault: Int) {
    guard low > high else { return }
    if high == highDefault { high = low } else { low = high }
}

extension Comparable {
    func clamped(to range: ClosedRange<Self>) -> Self { min(max(self, range.lowerBound), range.upperBound) }
}
