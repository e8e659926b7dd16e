package import MocraFastPath

extension StoredRun {
    /// The URL's history in each module and step that has found it, with its revisits if the run tracks
    /// changes.
    package func history(of url: WebURL) throws(StoreError) -> [URLHistory] {
        try history(of: url) { url, module, step, store throws(StoreError) in
            guard let bytes = try store.value(.meta, PassRow.key(module: module)) else { return [] }
            let keys = HistoryKeys(prefix: try PassRow.read(bytes, in: store).prefix)
            let reader = HistoryReader(store: (store as? RunStore)?.host.rows ?? store, keys: keys)
            var found = try reader.page(HistoryPass.id(of: Request(url), step: step))
            if found == nil { found = try reader.page(HistoryPass.id(of: Request(url), step: nil)) }
            guard let page = found else { return [] }
            func time(_ ms: Int64) -> WallClockInstant? { ms == 0 ? nil : WallClockInstant(milliseconds: ms) }
            let row: ScheduleRow? = try reader.row(keys.scheduleRow)
            // The intervals of passes only rank the pages.
            let due = row?.revisit.flatMap { page.slot?.dueTime(RevisitMachine($0)) }
            let isByTime = row == nil && page.slot?.grade == ScheduleSlot.due
            return [
                ("last_change", "last change", time(page.changedAt)),
                ("gone_since", "gone since", time(page.goneSince)),
                ("next_visit", "next visit", time(isByTime ? page.dueAt : due ?? 0)),
            ]
        }
    }
}
