import Glibc

/// A page's place in the schedule, which `PageRow.dueAt` and its schedule key hold as one number.
///
/// Pages with about the same interval share a *grade*, and lie in the order of their last visits. The most
/// urgent page is thus the first of some grade, and finding it takes no scan.
///
/// Shape: the grade above 48 bits of time. Versions up to 0.8.0 wrote only the grade `due`.
struct ScheduleSlot: Sendable, Equatable {
    /// The grade of the pages that are due at their `time`, whatever their interval.
    static let due: Int = 0
    /// There are four grades for each doubling of the interval.
    static let gradeMax: Int = 140
    /// The grade of the URLs that a limited pass has left unfetched. Their `time` is a rank.
    static let carried: Int = 255

    let grade: Int
    let time: Int64

    init(grade: Int, time: Int64) {
        self.grade = grade
        self.time = max(0, min(time, 1 << 48 - 1))
    }

    init(intervalMs: Int64, after time: Int64) {
        self.init(grade: max(1, min(Self.gradeMax, Int(4 * log2(Double(max(1, intervalMs)))))), time: time)
    }

    /// Nil for a page that is not in the schedule.
    init?(packed: Int64) {
        guard packed > 0 else { return nil }
        self.init(grade: Int(packed >> 48), time: packed & (1 << 48 - 1))
    }

    var packed: Int64 { Int64(grade) << 48 | time }

    func intervalMs(_ machine: RevisitMachine) -> Int64 {
        guard (1...Self.gradeMax).contains(grade) else { return 0 }
        return max(machine.minMs, min(machine.maxMs, Int64(exp2(Double(grade) / 4))))
    }

    func dueTime(_ machine: RevisitMachine) -> Int64 { time + intervalMs(machine) }

    /// The page's age over its interval. The staleness that a visit removes grows with its square.
    func urgency(at now: Int64, _ machine: RevisitMachine) -> Double {
        Double(max(1, now - time)) / (grade == Self.due ? 1e-15 : Double(max(1, intervalMs(machine))))
    }
}

/// One key of the schedule.
struct ScheduleEntry: Sendable {
    let id: HistoryKeys.ID
    let slot: ScheduleSlot
}

extension PageRow {
    var slot: ScheduleSlot? { ScheduleSlot(packed: dueAt) }
    var isCarried: Bool { slot?.grade == ScheduleSlot.carried }
}
