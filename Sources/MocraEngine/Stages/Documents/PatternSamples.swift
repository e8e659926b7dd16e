import MocraFastPath

/// The `SamplingMachine` of each recent group. Those that may close are stored, and read again when needed.
///
/// Isolation: the lane that owns it.
struct PatternSamples {
    private let rows: SiteRows?
    private var machines: RecentTable<SamplingMachine> = RecentTable(generationMax: 1 << 14)

    init(_ rows: SiteRows?) { self.rows = rows }

    mutating func update<Result>(_ group: SampledGroup, _ change: (inout SamplingMachine) -> Result) -> Result
    {
        let rows: SiteRows? = rows
        return machines.update(
            group.key, default: Self.stored(group, in: rows) ?? SamplingMachine(group.kind), change)
    }

    /// Counts a page for a group, and stores the result with the page.
    mutating func count(_ attempt: Attempt, for group: SampledGroup, _ event: (inout SamplingMachine) -> Void)
    {
        let changed: SamplingMachine? = update(group) { machine in
            guard !machine.hasException else { return nil }
            event(&machine)
            return machine
        }
        guard let rows, let machine = changed, machine.linkingPages > 0 || group.kind != .link else { return }
        attempt.changes.append(
            rows.change("pattern/\(group.key)") { writer in
                writer.number(machine.linkingPages)
                writer.number(machine.refusals)
                writer.byte(machine.hasException ? 1 : 0)
                writer.number(rows.run)
                let audit: SamplingMachine.Audit = machine.audit
                for count in [audit.parked, audit.passed, audit.samples, audit.credit] {
                    writer.number(count)
                }
                writer.number(machine.text)
            })
    }

    private static func stored(_ group: SampledGroup, in rows: SiteRows?) -> SamplingMachine? {
        rows?.read("pattern/\(group.key)") { reader throws(RowError) in
            var machine = SamplingMachine(group.kind)
            machine.linkingPages = try reader.count()
            machine.refusals = try reader.count()
            machine.hasException = try reader.byte() == 1
            let run: UInt64 = try reader.number()
            var audit = SamplingMachine.Audit(
                parked: try reader.count(), passed: try reader.count(), samples: try reader.count())
            if !reader.isAtEnd {
                audit.credit = try reader.count()
                machine.text = try reader.number()
            }
            if run == rows?.run { machine.audit = audit }
            return machine
        }
    }
}
