import MocraFastPath

/// Files the pages of a history that has no `ScheduleRow`: one of a version up to 0.8.0, or a moved one.
///
/// It runs before the first page, and starts over after a kill.
struct ScheduleBuilder {
    let pass: HistoryPass
    let store: FeatureStore

    func build() async throws(StoreError) -> ScheduleRow {
        var (row, batch) = (ScheduleRow(), StoreBatch())
        guard try pass.reader.host(after: nil) != nil else { return row }
        for section in [pass.keys.schedule, pass.keys.section(of: .site)] {
            batch.deleteRange(HistoryKeys.table, from: section, below: HistoryKeys.end(of: section))
        }
        try await store.write { [batch] in $0.append(unprefixed: batch) }
        var (writer, count) = (BulkWriter(pass, store), 0)
        var previous: UInt64?
        while let host = try pass.reader.host(after: previous) {
            var lower = pass.keys.rows(.page, of: host)
            let upper = HistoryKeys.end(of: lower)
            while case let rows = try pass.reader.chunk(from: lower, below: upper), let last = rows.last {
                try writer.file(host: host) { filer throws(StoreError) in
                    for (key, value) in rows { try file(key, value, &filer) }
                }
                for (share, sign) in writer.rows.shares { row.totals.add(share, sign: sign) }
                count += rows.count
                if count >= BulkWriter.batchCount {
                    count = 0
                    try await writer.flush()
                }
                lower = last.key + [0]
            }
            previous = host
        }
        try await writer.flush()
        return row
    }

    private func file(_ key: [UInt8], _ value: [UInt8], _ filer: inout PageFiler) throws(StoreError) {
        var page = try PageRow.read(value, in: pass.reader.store)
        let (id, slot) = (HistoryKeys.ID(host: filer.host, endOf: key), page.slot)
        page.dueAt = 0
        // The dates come back with the next reading of the sitemaps.
        page.revisit.lastModified = 0
        if page.triedAt == 0, page.readAt == 0, pass.module.listsPages {
            filer.carry(&page, id)
        } else if let slot, slot.grade == ScheduleSlot.due, pass.revisits != nil {
            filer.move(&page, id, to: slot)
        } else {
            try filer.file(&page, id)
        }
        filer.rows.put(key, page)
    }
}
