import MocraFastPath

/// The `SamplingMachine` of each recent pattern. Those that may close are stored, and read again when needed.
///
/// Isolation: the lane that owns it.
struct PatternSamples {
    private let rows: SiteRows?
    private var machines: RecentTable<SamplingMachine> = RecentTable(generationMax: 1 << 14)

    init(_ rows: SiteRows?) { self.rows = rows }

    mutating func update<Result>(_ pattern: UInt64, _ change: (inout SamplingMachine) -> Result) -> Result {
        let rows: SiteRows? = rows
        return machines.update(pattern, default: Self.stored(pattern, in: rows) ?? SamplingMachine(), change)
    }

    /// Counts a page for a pattern, and stores the result with the page.
    mutating func count(_ attempt: Attempt, for pattern: UInt64, isRefusal: Bool) {
        let changed: SamplingMachine? = update(pattern) { machine in
            guard !machine.hasException else { return nil }
            machine.fetched(isRefusal: isRefusal)
            return machine
        }
        guard let rows, let machine = changed, machine.linkingPages > 0 else { return }
        attempt.changes.append(
            rows.change("pattern/\(pattern)") { writer in
                writer.number(machine.linkingPages)
                writer.number(machine.refusals)
                writer.byte(machine.hasException ? 1 : 0)
                writer.number(rows.run)
                for count in [machine.audit.parked, machine.audit.passed, machine.audit.samples] {
                    writer.number(count)
                }
            })
    }

    private static func stored(_ pattern: UInt64, in rows: SiteRows?) -> SamplingMachine? {
        rows?.read("pattern/\(pattern)") { reader throws(RowError) in
            var machine = SamplingMachine()
            machine.linkingPages = try reader.count()
            machine.refusals = try reader.count()
            machine.hasException = try reader.byte() == 1
            guard try reader.number() == rows?.run else { return machine }
            machine.audit = SamplingMachine.Audit(
                parked: try reader.count(), passed: try reader.count(), samples: try reader.count())
            return machine
        }
    }
}
