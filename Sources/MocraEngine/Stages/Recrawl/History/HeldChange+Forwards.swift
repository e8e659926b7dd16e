import MocraFastPath

/// A page that has turned into a forward has moved only if its target proves to be content. Until the end of
/// the pass shows that, its row waits as a held change, which also finds the common end of many pages.
extension HeldChange {
    /// Nil unless it is the row of a forward, whose digest is 0 like that of any temporary redirect.
    var forwardTarget: WebURL? {
        guard item.digest == 0, copy == nil,
            let row = try? JSONDocument(item.line.span, faults: ExtractionFaults())
        else { return nil }
        return row.root["location"].flatMap { try? WebURL($0.text) }
    }

    /// False for a forward to a page that is unknown, has failed, or looks like a login form or an error.
    func leadsToContent(in pass: HistoryPass) throws(StoreError) -> Bool {
        guard let target = forwardTarget else { return true }
        // Many servers add the slash of a folder by a further redirect.
        for url in [target, try? WebURL(target.href + "/")].compactMap(\.self) {
            guard let page = try pass.reader.page(pass.id(of: Request(url), step: 0)), page.hasContent else {
                continue
            }
            return page.wasHealthy && (!page.isFailing || page.isHeld)
        }
        return false
    }
}

extension DisprovedPages {
    /// Drops the changes that these pages have waiting, and records those that are missing as gone.
    func withdraw(from pass: HistoryPass, _ rows: HistoryWriter) throws(StoreError) {
        for ended in pages {
            let visit = PageVisit(.gone, of: ended.page, depth: ended.depth, pass)
            let key: [UInt8] = pass.keys.row(.page, visit.id)
            // A page that has not changed may be the real one, with which its site answers for missing URLs.
            guard var page: PageRow = try rows.row(key), page.isHeld, page.itemCount > 0 else { continue }
            page.isHeld = false
            rows.put(key, page)
            if areMissing { _ = try ChangeRecorder.record(visit, pass, rows) }
        }
    }
}
