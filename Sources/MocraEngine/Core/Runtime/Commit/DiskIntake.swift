import Glibc
import MocraFastPath
import Synchronization

/// Pauses a persistent run while one of its disks is nearly full, and resumes it when space is freed.
///
/// Isolation: any thread.
package final class DiskIntake: Sendable {
    /// The count and duration of the pauses, and the resume callback.
    private struct Record {
        var pauses = 0
        var since: LoopInstant?
        var pausedMs = 0
        /// The directory that last had less free space than the reserve.
        var fullest: String?
        var resume: (@Sendable () -> Void)?
    }

    /// A separate object, because the disk guard's callback captures it before `self` is initialized.
    private final class Records: Sendable {
        let all = Mutex(Record())
    }

    package typealias FreeBytes = @Sendable (String) -> UInt64?

    let diskGuard: DiskGuard
    private let reserveBytes: Int
    private let records: Records
    private let freeBytes: FreeBytes
    /// The minimum time between disk checks. It is below the period of `tick`, so that every tick checks.
    private static let intervalMs = 900

    /// - Parameters:
    ///   - directories: The run's own, and then those of its outputs. They need not exist yet.
    ///   - reserveBytes: `store.disk_reserve`.
    init(_ directories: [String], reserveBytes: Int, freeBytes: @escaping FreeBytes) {
        let records = Records()
        self.records = records
        self.reserveBytes = reserveBytes
        self.freeBytes = freeBytes
        // A node's usual output is in the run's directory.
        let others = Set(directories).subtracting([directories[0]]).sorted()
        let paths = ([directories[0]] + others).map(Self.existing)
        let least: FreeBytes = { _ in
            let measured = paths.compactMap { path in freeBytes(path).map { (path: path, free: $0) } }
            if let full = measured.first(where: { $0.free < UInt64(reserveBytes) }) {
                records.all.withLock { $0.fullest = full.path }
            }
            return measured.map(\.free).min()
        }
        diskGuard = DiskGuard(
            path: paths[0], reserveBytes: UInt64(reserveBytes), intervalMs: Self.intervalMs, freeBytes: least
        ) { action in
            records.all.withLock { record in
                switch action {
                case .pause:
                    record.pauses += 1
                    record.since = .now()
                case .resume:
                    if let since = record.since { record.pausedMs += since.milliseconds(to: .now()) }
                    record.since = nil
                    // Under the lock, so that no lane is called once its closure is replaced.
                    record.resume?()
                }
            }
        }
    }

    /// Whether lanes must start no new work. It is cheap to read from any thread.
    var isPaused: Bool { diskGuard.isPaused }

    /// Refuses to start a run on a nearly full disk, before any site has had a request.
    ///
    /// Errors: `nearlyFull` with less free than the reserve.
    func check() throws(StoreError) {
        diskGuard.look(at: LoopInstant.now().nanoseconds)
        guard let pause else { return }
        throw .nearlyFull(path: pause.path, freeBytes: pause.freeBytes, reserveBytes: reserveBytes)
    }

    /// - Parameter resume: Called when the disk has space again, until it is replaced. It must not wait.
    func onResume(_ resume: (@Sendable () -> Void)?) { records.all.withLock { $0.resume = resume } }

    /// Call it once a second: a paused run writes nothing, so nothing else would end its pause.
    func tick(at now: LoopInstant) { diskGuard.look(at: now.nanoseconds) }

    private var fullest: String { records.all.withLock { $0.fullest } ?? diskGuard.path }

    /// Why the run is paused; nil if it is not.
    package var pause: IntakePause? {
        guard isPaused else { return nil }
        return IntakePause(
            path: fullest, freeBytes: Int(clamping: freeBytes(fullest) ?? 0),
            neededBytes: Int(clamping: DiskGuardMachine(reserveBytes: UInt64(reserveBytes)).resumeBytes))
    }

    /// Adds the current pause, and a notice about all pauses so far, to a progress report.
    func tell(_ progress: inout RunProgress) {
        let (pauses, pausedMs) = records.all.withLock { record in
            (record.pauses, record.pausedMs + (record.since?.milliseconds(to: .now()) ?? 0))
        }
        guard pauses > 0 else { return }
        progress.pause = pause
        let times = pauses == 1 ? "once" : "\(pauses) times"
        let free = HumanText.bytes(reserveBytes)
        progress.notices.insert(
            RunNotice(
                url: "", kind: ErrorKind.diskFull.rawValue,
                message: "the crawl paused \(times), for \(HumanText.duration(ms: pausedMs)): the disk of"
                    + " \(fullest) had less than \(free) free (store.disk_reserve); free some space"),
            at: 0)
    }

    /// The path, or its nearest existing ancestor, whose disk the path will be created on.
    private static func existing(_ path: String) -> String {
        var path = path[...]
        while unsafe access(String(path), F_OK) != 0 {
            guard let slash = path.lastIndex(of: "/") else { return "." }
            path = path[..<slash]
            if path.isEmpty { return "/" }
        }
        return String(path)
    }
}
