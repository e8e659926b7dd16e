import MocraFastPath

/// Queues the known pages of a limited pass or a continuous crawl, the most urgent first, and the URLs that
/// earlier passes have left.
///
/// Errors: `StoreError`, or `CancellationError`.
struct RevisitFeeder: Sendable {
    private static let stepMs: Int = 10
    /// The most entries that one step reads.
    private static let stepCount: Int = 4_096
    /// How often, and for how many hosts at most, known pages overtake the hosts of new ones.
    private static let expediteMs: Int = 100
    private static let expeditedMax: Int = 2_048

    private let sweeper: HistorySweeper
    private let schedule: Schedule
    private var known: ScheduleCursor
    private var carried: ScheduleCursor
    /// The time up to which pages count as due.
    private var now: Int64
    private var readCount: Int = 0
    private var carriedCount: Int = 0
    private var hasCarried: Bool
    /// Whether the cursor has passed over the page of a host that had too many waiting.
    private var hasOverflowed: Bool = false
    /// The refreshed pages when it was last rewound.
    private var rewoundAt: Int = 0
    private var dueScanAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var expediteAt: LoopInstant = LoopInstant(nanoseconds: 0)

    private var pass: HistoryPass { sweeper.pass }
    private var context: FeatureContext { sweeper.context }
    private var upkeep: ScheduleUpkeep { ScheduleUpkeep(sweeper: sweeper, schedule: schedule) }

    init(_ sweeper: HistorySweeper, _ schedule: Schedule) {
        self.sweeper = sweeper
        self.schedule = schedule
        known = ScheduleCursor(sweeper.pass)
        carried = ScheduleCursor(sweeper.pass, grades: ScheduleSlot.carried...ScheduleSlot.carried)
        now = sweeper.pass.now
        hasCarried = sweeper.pass.module.listsPages
    }

    /// Feeds a pass. Returns once the schedule and the frontier are both empty.
    ///
    /// - Parameter isIdle: Whether the run has no work but that of its feeders.
    mutating func feedPass(isIdle: @Sendable () -> Bool) async throws {
        try await upkeep.expediteUndelivered()
        try await upkeep.refile(pagesMax: min(1 << 18, max(8_192, 2 * pass.plan.pages)))
        // A shard may get no page of its own.
        while !isIdle(), !schedule.update({ $0.hasBegun || $0.holdsNewPages }) {
            try await Task.sleep(for: .milliseconds(Self.stepMs))
        }
        while true {
            if !context.isPaused, context.stopCause == nil {
                let isIdle = isIdle()
                if isIdle { idled() }
                let count = try await step(isIdle: isIdle)
                let isEmpty = schedule.update { $0.isExhausted && $0.queue.count == 0 }
                if isIdle, count == 0, isEmpty, !hasCarried, !mayRewind { return }
            }
            try await Task.sleep(for: .milliseconds(Self.stepMs))
        }
    }

    /// Feeds a continuous crawl until it is cancelled.
    mutating func feedForever(isIdle: @Sendable () -> Bool) async throws {
        let tickMs = min(1_000, pass.machine.minMs / 4)
        var (ticks, queuedCount) = (0, 0)
        while true {
            let isBusy = queuedCount > 0 || schedule.update { $0.queue.count > 0 }
            try await Task.sleep(for: .milliseconds(isBusy ? 2 * Int64(Self.stepMs) : tickMs))
            guard !context.isPaused else { continue }
            let isIdle = isIdle()
            if isIdle { schedule.update { $0.queue.idled() } }
            if pass.now - now >= tickMs {
                ticks += 1
                known.rewind(to: exchange(&now, with: pass.now))
                // These leave entries behind the cursor.
                let isRefiled = ticks.isMultiple(of: 10) ? try await upkeep.refile(pagesMax: 16_384) : false
                if ticks.isMultiple(of: 600) {
                    try await upkeep.putOffUnusable()
                    schedule.update { $0.passed = [] }
                }
                if isRefiled || ticks.isMultiple(of: hasOverflowed ? 60 : 600) { rewind() }
            }
            queuedCount = try await step(isIdle: isIdle)
        }
    }

    /// Returns how many pages it has queued.
    private mutating func step(isIdle: Bool) async throws -> Int {
        let (startedAt, expeditedAt) = (LoopInstant.now(), schedule.update { $0.expeditedAt })
        // The commit that made a page due may not be readable yet.
        let isNews = isIdle || startedAt < expeditedAt.advanced(byMs: 250) || dueScanAt < expeditedAt
        let rescans = pass.revisits == nil && isNews && (isIdle || dueScanAt <= startedAt)
        if rescans { known.rewind(onlyDue: true) }
        try choose(isIdle: isIdle)
        if rescans { dueScanAt = startedAt.advanced(byMs: 10 * startedAt.milliseconds(to: .now())) }
        let entries = schedule.update { [now = pass.now] in $0.queue.release(all: $0.holdsNewPages, at: now) }
        var count = 0
        for start in stride(from: 0, to: entries.count, by: 1_024) {
            count += try await queue(entries[start...].prefix(1_024))
        }
        if startedAt >= expediteAt { expediteHosts() }
        return count + (hasCarried ? try await queueCarried(isIdle: isIdle) : 0)
    }

    /// The frontier orders hosts without regard to their pages, so known ones may fall behind their share.
    private mutating func expediteHosts() {
        expediteAt = LoopInstant.now().advanced(byMs: Self.expediteMs)
        let hosts: [String] = schedule.update { state in
            let share: Int = Int(Double(state.row.refreshed + state.row.new) * state.budget.share)
            let behind: Int = state.holdsNewPages ? .max : max(0, share - state.row.refreshed)
            return state.queue.queuedHosts(countMax: min(behind, Self.expeditedMax))
        }
        sweeper.services.expedite(hosts: hosts)
    }

    private var mayRewind: Bool { hasOverflowed && schedule.update { $0.row.refreshed } > rewoundAt }

    private mutating func idled() {
        let isExhausted = schedule.update { state in
            state.queue.idled()
            if state.queue.count == 0 { state.budget.idled() }
            return state.isExhausted && state.queue.count == 0
        }
        if isExhausted, mayRewind { rewind() }
    }

    private mutating func rewind() {
        known.rewind(onlyDue: false)
        hasOverflowed = false
        rewoundAt = schedule.update { $0.row.refreshed }
    }

    // MARK: Known pages

    private mutating func choose(isIdle: Bool) throws {
        for _ in 0..<Self.stepCount {
            guard hasRoom(isIdle: isIdle) else { return }
            let next = try known.next(at: now)
            schedule.update { $0.isExhausted = next == nil }
            guard let next else { return }
            readCount += 1
            guard schedule.update({ !$0.queue.contains(next.id) && !$0.passed.contains(next.id) }),
                let entry = next.slot.grade == ScheduleSlot.due ? try resolve(next) : next
            else { continue }
            let isAdded = schedule.update { [now] state in
                guard !state.queue.contains(entry.id), !state.passed.contains(entry.id) else { return true }
                guard state.queue.add(entry, at: now) else { return false }
                state.budget.chosen += 1
                return true
            }
            if !isAdded { hasOverflowed = true }
        }
        schedule.update { $0.isExhausted = false }
    }

    /// A pass chooses a part at a time, so that the pages which its sitemaps announce still fit.
    private func hasRoom(isIdle: Bool) -> Bool {
        schedule.update { [pass, readCount, hasTimeLimit = schedule.maxTimeMs != nil] state in
            guard state.queue.count < RevisitQueueMachine.countMax else { return false }
            guard pass.revisits == nil else { return true }
            let window = max(2, Int(Double(pass.plan.pages) * state.budget.share / 2))
            guard state.budget.allowance > 0 else { return false }
            guard hasTimeLimit else { return state.queue.count < window }
            // A slow host must not keep the others from their turns, nor make the pass read all its entries.
            return state.queue.spreadCount < window
                && (isIdle || readCount < 65_536 + 16 * state.fetchedCount)
        }
    }

    /// The page to fetch for an entry that is due at once. A missing page needs another to be served first.
    private func resolve(_ entry: ScheduleEntry) throws -> ScheduleEntry? {
        guard pass.revisits == nil, let page = try pass.reader.page(entry.id), page.slot == entry.slot else {
            return entry
        }
        let isVisited = page.triedAt >= pass.stamp
        guard page.goneSince != 0, page.itemCount > 0,
            let missing: MissingRow = try pass.reader.row(pass.keys.row(.missing, entry.id))
        else { return isVisited ? nil : entry }
        let site = try pass.reader.site(entry.id.host)
        guard site.served <= missing.served else { return entry }
        guard let id = site.witness.map({ HistoryKeys.ID(host: entry.id.host, hash: $0) }),
            let slot = try pass.reader.page(id)?.slot, !schedule.update({ $0.passed.contains(id) })
        else { return isVisited ? nil : entry }
        return ScheduleEntry(id: id, slot: slot)
    }

    private func queue(_ entries: ArraySlice<ScheduleEntry>) async throws -> Int {
        // A list may be queued already, as a seed or a sitemap, and then needs no second request.
        var batches: [Bool: [(entry: ScheduleEntry, request: (page: PendingRequest, depth: Int))]] = [:]
        var sources: [UInt64: RefreshedSources] = [:]
        // Above those of links, whose turns `RevisitQueueMachine` keeps free. It falls with each second, or
        // the frontier would let pages near a seed overtake the others for ever.
        let priority = Int(3_700_000_000 - max(1_700_000_000, WallClockInstant.now().milliseconds / 1_000))
        for entry in entries {
            let row = try pass.reader.page(entry.id)
            guard let row, row.slot == entry.slot else {
                drop(entry, isUnusable: true, isFinal: false)
                continue
            }
            let known = try sources[entry.id.host] ?? RefreshedSources(of: entry.id.host, pass)
            sources[entry.id.host] = known
            guard !known.vouch(for: row, entry.id, pass) else {
                drop(entry, isUnusable: false)
                continue
            }
            guard var request = try RepeatedRequest.pending(for: row, pass, module: sweeper.module) else {
                drop(entry, isUnusable: true)
                continue
            }
            request.page.request.priority = priority
            let name: String = String(request.page.request.url.host)
            schedule.update { $0.queue.queued(on: entry.id.host, named: name) }
            if schedule.skippedSeeds[entry.id.hash.low] != nil { request.page.parent = nil }
            batches[pass.revisits == nil && !row.isList, default: []].append((entry, request))
        }
        var count = 0
        for (copiesQueued, batch) in batches {
            let isAdmitted = try await sweeper.services.requeue(
                batch.map(\.request), copiesQueued: copiesQueued)
            for index in batch.indices where !isAdmitted[index] { drop(batch[index].entry, isUnusable: true) }
            count += isAdmitted.count { $0 }
        }
        return count
    }

    private func drop(_ entry: ScheduleEntry, isUnusable: Bool, isFinal: Bool = true) {
        schedule.update { state in
            state.drop(
                entry.id, isFinal: isFinal || pass.revisits == nil && entry.slot.grade == ScheduleSlot.due)
            if isUnusable, state.unusable.count < RevisitQueueMachine.countMax {
                state.unusable.append(entry)
            }
        }
    }

    // MARK: Carried URLs

    /// Keeps the frontier supplied, without loading more of the queue than the pass can use.
    private mutating func queueCarried(isIdle: Bool) async throws -> Int {
        let (fetched, share) = schedule.update { ($0.row.new, 1 - $0.budget.share) }
        let ahead = min(1 << 16, Int(Double(pass.plan.pages) * share) + 1)
        var wanted = min(Self.stepCount, max(isIdle ? ahead : 0, ahead + fetched - carriedCount))
        if pass.revisits != nil { wanted = Self.stepCount }
        var (entries, requests): ([ScheduleEntry], [(page: PendingRequest, depth: Int)]) = ([], [])
        for _ in 0..<wanted {
            guard let entry = try carried.next(at: now) else {
                hasCarried = false
                break
            }
            carriedCount += 1
            guard let row = try pass.reader.page(entry.id), row.isCarried,
                var request = try RepeatedRequest.pending(for: row, pass, module: sweeper.module)
            else {
                drop(entry, isUnusable: true, isFinal: false)
                continue
            }
            // It is a link like any other.
            request.page.request.notes[RepeatedRequest.note] = nil
            entries.append(entry)
            requests.append(request)
        }
        let isAdmitted = try await sweeper.services.admit(requests)
        for index in entries.indices where !isAdmitted[index] { drop(entries[index], isUnusable: true) }
        return requests.count
    }
}
