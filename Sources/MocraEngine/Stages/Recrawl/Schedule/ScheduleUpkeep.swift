import MocraFastPath

/// Moves pages in the schedule without a visit.
///
/// Errors: `StoreError`, or `CancellationError`.
struct ScheduleUpkeep: Sendable {
    let sweeper: HistorySweeper
    let schedule: Schedule

    private var pass: HistoryPass { sweeper.pass }

    /// Files the pages of the hosts whose rates have drifted. The next call continues where this one ends.
    ///
    /// - Returns: Whether there were any.
    @discardableResult
    func refile(pagesMax: Int) async throws -> Bool {
        var (left, edits) = (pagesMax, HostEdits(sweeper))
        var previous: UInt64? = schedule.update { $0.row.refiledHost == 0 ? nil : $0.row.refiledHost }
        var mayWrap = previous != nil
        while left > 0 {
            guard let host = try pass.reader.host(after: previous, .drift) else {
                previous = nil
                try await edits.commit()
                guard exchange(&mayWrap, with: false) else { break }
                continue
            }
            // One host must leave the others a part.
            left -= max(1, try await refile(host, pagesMax: min(left, max(256, pagesMax / 2)), &edits))
            previous = host
        }
        try await edits.commit()
        schedule.update { [previous] in $0.row.refiledHost = previous ?? 0 }
        return left < pagesMax
    }

    /// Returns the number of pages that it has read.
    private func refile(_ host: UInt64, pagesMax: Int, _ edits: inout HostEdits) async throws -> Int {
        let key = pass.keys.row(.drift, SiteRow.id(host))
        guard var drift: DriftRow = try pass.reader.row(key) else { return 0 }
        let upper = HistoryKeys.end(of: pass.keys.rows(.page, of: host))
        var (count, name) = (0, "")
        while count < pagesMax {
            let lower = pass.keys.row(.page, HistoryKeys.ID(host: host, hash: drift.last)) + [0]
            let rows = try pass.reader.chunk(from: lower, below: upper)
            guard let last = rows.last else {
                try await edits.add(host: name, count: 1) { $0.delete(key) }
                break
            }
            name =
                (try? WebURL(PageRow.read(last.value, in: pass.reader.store).url)).map { String($0.host) }
                ?? ""
            drift.last = HistoryKeys.ID(host: host, endOf: last.key).hash
            count += rows.count
            try await edits.add(host: name, count: rows.count) {
                [pass, drift, keys = rows.map(\.key)] rows throws(StoreError) in
                rows.put(key, drift)
                try rows.filing(host: host, pass) { filer throws(StoreError) in
                    for key in keys { try Self.refile(key, &filer) }
                }
            }
        }
        return count
    }

    private static func refile(_ key: [UInt8], _ filer: inout PageFiler) throws(StoreError) {
        guard var page: PageRow = try filer.rows.row(key), let slot = page.slot, !page.isCarried,
            slot.grade != ScheduleSlot.due
        else { return }
        let gapMs = page.revisit.meanGapMs
        try filer.file(&page, HistoryKeys.ID(host: filer.host, endOf: key))
        if page.slot != slot || page.revisit.meanGapMs != gapMs { filer.rows.put(key, page) }
    }

    /// Makes the pages due whose items an interrupted pass or a restore may have kept from the sinks. They
    /// were visited last, and would otherwise be the last to repeat them.
    func expediteUndelivered() async throws {
        let until = schedule.update { $0.row.expeditedUntil }
        var edits = HostEdits(sweeper)
        for times in pass.header.undelivered where times.upperBound >= until {
            for grade in 1...ScheduleSlot.gradeMax {
                var lower = pass.keys.schedule(at: ScheduleSlot(grade: grade, time: times.lowerBound).packed)
                // A slot's time includes its page's depth.
                let upper = pass.keys.schedule(
                    at: ScheduleSlot(grade: grade, time: times.upperBound + 256).packed)
                while case let rows = try pass.reader.chunk(from: lower, below: upper), let last = rows.last {
                    for entry in rows.compactMap({ HistoryKeys.scheduled($0.key) }) {
                        try await expediteIfUndelivered(entry.id, &edits)
                    }
                    lower = last.key + [0]
                }
            }
        }
        try await edits.commit()
        schedule.update { [pass] in $0.row.expeditedUntil = pass.stamp }
    }

    private func expediteIfUndelivered(_ id: HistoryKeys.ID, _ edits: inout HostEdits) async throws {
        try Task.checkCancellation()
        guard let page = try pass.reader.page(id), pass.isUndelivered(page.sentAt),
            let url = try? WebURL(page.url)
        else { return }
        try await edits.add(host: String(url.host), count: 1) { [pass] rows throws(StoreError) in
            guard var page: PageRow = try rows.row(pass.keys.row(.page, id)), pass.isUndelivered(page.sentAt)
            else { return }
            try rows.filing(host: id.host, pass) { $0.expedite(&page, id, isStale: true) }
            rows.put(pass.keys.row(.page, id), page)
        }
    }

    /// Takes the entries that the run could not use from the front of the schedule, where each later pass
    /// would read them again. A known page keeps its row, since the scope may widen again.
    func putOffUnusable() async throws {
        var edits = HostEdits(sweeper)
        for entry in schedule.update({ exchange(&$0.unusable, with: []) }) {
            let name = try pass.reader.page(entry.id).flatMap { try? WebURL($0.url) }.map { String($0.host) }
            try await edits.add(host: name ?? "", count: 1) { [pass] rows throws(StoreError) in
                let key = pass.keys.row(.page, entry.id)
                guard var page: PageRow = try rows.row(key), page.slot == entry.slot else {
                    return rows.delete(unread: pass.keys.schedule(entry.id, at: entry.slot.packed))
                }
                try rows.filing(host: entry.id.host, pass) { filer throws(StoreError) in
                    guard !page.isCarried else { return filer.forget(page, entry.id) }
                    page.revisit.failures = min(20, page.revisit.failures + 1)
                    try filer.file(&page, entry.id, after: pass.now)
                    rows.put(key, page)
                }
            }
        }
        try await edits.commit()
    }
}

/// Gathers changes to many hosts' rows, so that each partition commits its own together.
struct HostEdits {
    typealias Edit = @Sendable (HistoryWriter) throws(StoreError) -> Void

    private let sweeper: HistorySweeper
    /// By partition, with the name of one of its hosts.
    private var edits: [Int: (host: String, list: [Edit])] = [:]
    private var count: Int = 0

    init(_ sweeper: HistorySweeper) { self.sweeper = sweeper }

    /// - Parameter count: The pages that the edit may change.
    mutating func add(host: String, count: Int, _ edit: @escaping Edit) async throws {
        let partition = KeyLayout.lane(ofHost: host[...], count: sweeper.context.limits.laneCount)
        edits[partition, default: (host, [])].list.append(edit)
        self.count += count
        if self.count >= 2_048 { try await commit() }
    }

    mutating func commit() async throws {
        count = 0
        for (host, list) in exchange(&edits, with: [:]).values {
            try await sweeper.recrawl.commit(host: host, sweeper.pass) { rows throws(StoreError) in
                for edit in list { try edit(rows) }
                return HistoryResult()
            }
        }
    }
}
