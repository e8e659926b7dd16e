import MocraFastPath

/// Reads a history's schedule in the order of urgency. Its cost follows the entries that it returns.
struct ScheduleCursor: Sendable {
    private struct Grade: Sendable {
        let number: Int
        var lower: [UInt8]
        var buffered: ArraySlice<ScheduleEntry> = []
        var isAtEnd: Bool = false
    }

    /// A slow commit may add an entry this far behind the others.
    private static let lagMs: Int64 = 10_000

    private let pass: HistoryPass
    private var grades: [Grade]

    init(_ pass: HistoryPass, grades: ClosedRange<Int> = 0...ScheduleSlot.gradeMax) {
        self.pass = pass
        self.grades = grades.map { Grade(number: $0, lower: pass.keys.schedule(grade: $0)) }
    }

    /// The most urgent entry that is left: in a continuous crawl among those that are due, and in a pass
    /// among those that it has not visited.
    mutating func next(at now: Int64) throws(StoreError) -> ScheduleEntry? {
        var best: (index: Int, urgency: Double)?
        for index in grades.indices {
            if grades[index].buffered.isEmpty, !grades[index].isAtEnd { try fill(index, at: now) }
            guard let urgency = grades[index].buffered.first?.slot.urgency(at: now, pass.machine) else {
                continue
            }
            if urgency > best?.urgency ?? 0 { best = (index, urgency) }
        }
        return best.flatMap { grades[$0.index].buffered.popFirst() }
    }

    /// Starts again with the pages that are due at once, or with all.
    mutating func rewind(onlyDue: Bool) {
        for index in grades.indices where !onlyDue || grades[index].number == ScheduleSlot.due {
            grades[index] = Grade(
                number: grades[index].number, lower: pass.keys.schedule(grade: grades[index].number))
        }
    }

    /// Continues with what has come due since `time`. Deleted keys would slow a scan from the start down.
    mutating func rewind(to time: Int64) {
        for index in grades.indices where grades[index].isAtEnd && grades[index].buffered.isEmpty {
            let slot = ScheduleSlot(grade: index, time: time - Self.lagMs - intervalMs(of: index))
            grades[index] = Grade(number: index, lower: pass.keys.schedule(at: slot.packed))
        }
    }

    private func intervalMs(of grade: Int) -> Int64 {
        ScheduleSlot(grade: grade, time: 0).intervalMs(pass.machine)
    }

    private mutating func fill(_ index: Int, at now: Int64) throws(StoreError) {
        let number = grades[index].number
        var end: Int64 = now - intervalMs(of: number) + 1
        if pass.revisits == nil { end = number == ScheduleSlot.due ? .max : pass.stamp }
        if number == ScheduleSlot.carried { end = .max }
        let upper = pass.keys.schedule(at: ScheduleSlot(grade: number, time: end).packed)
        let lower = grades[index].lower
        let rows =
            lower.lexicographicallyPrecedes(upper) ? try pass.reader.chunk(from: lower, below: upper) : []
        guard let last = rows.last else {
            grades[index].isAtEnd = true
            return
        }
        grades[index].buffered = rows.compactMap { HistoryKeys.scheduled($0.key) }[...]
        grades[index].lower = last.key + [0]
    }
}
