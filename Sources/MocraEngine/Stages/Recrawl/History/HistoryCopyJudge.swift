import MocraFastPath

/// Holds every possible copy until the end of a pass, since its canonical page may change or go until then.
struct HistoryCopyJudge: CopyJudge {
    let pass: HistoryPass
    let module: Int
    let context: FeatureContext

    func fate(of copy: HeldCopy) throws(StoreError) -> CopyFate {
        guard context.isInScope(copy.canonical, module: module, isSeed: false) else { return .write }
        if pass.wantsDocuments, pass.revisits == nil { return .hold }
        // In other crawls, a page that has an item keeps it.
        let page = try pass.reader.page(pass.id(of: Request(copy.url), step: 0))
        return page?.itemCount ?? 0 > 0 ? .write : .hold
    }
}
