import MocraFastPath

/// Finds out whether the calling thread waits for a core, because other threads or programs have them all.
struct ThreadStarvation {
    /// The share of the time in which a starved thread could have run, and did not.
    private static let shareMin: Double = 0.25
    /// An older reading says little about now.
    private static let ageMsMax: Int = 5_000

    private var last: (at: LoopInstant, waitedNs: UInt64)?

    /// Whether it has been starved since the last call. False at the first, and without `schedstat`.
    mutating func isStarved(at now: LoopInstant) -> Bool {
        // The second field is the time on a run queue, in nanoseconds.
        guard let bytes = try? SmallFile.load("/proc/thread-self/schedstat"),
            let field = String(decoding: bytes, as: UTF8.self).split(separator: " ").dropFirst().first,
            let waitedNs = UInt64(field), let before = exchange(&last, with: (now, waitedNs)),
            case let elapsedMs = before.at.milliseconds(to: now), elapsedMs <= Self.ageMsMax
        else { return false }
        return (Double(waitedNs) - Double(before.waitedNs)) / 1_000_000 > Self.shareMin * Double(elapsedMs)
    }
}
