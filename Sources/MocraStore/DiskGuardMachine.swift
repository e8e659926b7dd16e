// When intake pauses because the disk fills, and when it goes on. Pure: it knows no disk and no clock.

/// Free bytes in, pauses and resumes out.
///
/// Between the two lines nothing changes: a disk that hovers at one of them must not switch the intake with
/// every look.
package struct DiskGuardMachine: Sendable, Equatable {
    /// What the intake has to do.
    package enum Action: Sendable, Equatable {
        /// Take nothing new. What is at work goes on, and its results are still written: the reserve is for
        /// them.
        case pause(freeBytes: UInt64)
        /// Take new work again.
        case resume(freeBytes: UInt64)
    }

    /// Intake pauses with less than this free. Units: bytes.
    package let reserveBytes: UInt64
    /// Intake goes on with at least this free: an eighth more than the reserve. Units: bytes.
    package let resumeBytes: UInt64
    /// Whether intake pauses now.
    package private(set) var isPaused = false

    package init(reserveBytes: UInt64 = 1 << 30) {
        self.reserveBytes = reserveBytes
        let (sum, overflows) = reserveBytes.addingReportingOverflow(reserveBytes / 8)
        resumeBytes = overflows ? .max : sum
    }

    /// The disk was looked at.
    package mutating func measured(freeBytes: UInt64) -> Action? {
        switch isPaused {
        case false where freeBytes < reserveBytes:
            isPaused = true
            return .pause(freeBytes: freeBytes)
        case true where freeBytes >= resumeBytes:
            isPaused = false
            return .resume(freeBytes: freeBytes)
        case false, true:
            return nil
        }
    }
}
