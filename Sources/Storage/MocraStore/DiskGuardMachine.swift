/// Pauses intake when free disk space is low, and resumes it when space returns.
///
/// The two thresholds differ, so a disk that hovers near one does not toggle intake on every check.
package struct DiskGuardMachine: Sendable, Equatable {
    /// What the intake has to do.
    package enum Action: Sendable, Equatable {
        /// Accept no new work. Work in flight finishes, and the reserve holds its results.
        case pause(freeBytes: UInt64)
        /// Take new work again.
        case resume(freeBytes: UInt64)
    }

    /// Intake pauses with less than this free. Units: bytes.
    package let reserveBytes: UInt64
    /// Intake resumes with at least this much free: an eighth more than the reserve. Units: bytes.
    package let resumeBytes: UInt64
    /// Whether intake pauses now.
    package private(set) var isPaused = false

    package init(reserveBytes: UInt64 = 1 << 30) {
        self.reserveBytes = reserveBytes
        let (sum, overflows) = reserveBytes.addingReportingOverflow(reserveBytes / 8)
        resumeBytes = overflows ? .max : sum
    }

    /// Handles a measurement of the free space.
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
