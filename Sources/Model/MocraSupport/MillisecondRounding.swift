extension Duration {
    /// Whole milliseconds, rounded up so that a delay is never shortened. Saturates on overflow.
    package var millisecondsRoundedUp: Int {
        let (seconds, attoseconds) = components
        let (whole, overflows) = seconds.multipliedReportingOverflow(by: 1_000)
        guard !overflows else { return seconds < 0 ? .min : .max }
        let (sum, sumOverflows) = whole.addingReportingOverflow(
            (attoseconds + 999_999_999_999_999) / 1_000_000_000_000_000)
        return sumOverflows ? .max : Int(sum)
    }
}
