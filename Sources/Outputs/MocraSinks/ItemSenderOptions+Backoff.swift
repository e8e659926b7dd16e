import MocraFastPath

extension ItemSenderOptions {
    /// Overrides the first and the longest delay between attempts. The longest also bounds how long the
    /// circuit breaker stays open. A value that is nil keeps its default, as far as the other allows.
    package mutating func setBackoff(baseMs: Int?, maxMs: Int?) {
        guard baseMs != nil || maxMs != nil, case .fullJitter(let base, let longest) = schedule else {
            return
        }
        let limit = max(1, maxMs ?? max(longest, baseMs ?? 0))
        schedule = .fullJitter(baseMs: max(1, min(baseMs ?? base, limit)), maxMs: limit)
        (breaker.openMs, breaker.openMsMax) = (min(breaker.openMs, limit), limit)
    }
}
