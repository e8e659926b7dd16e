internal import MocraEngine

extension CrawlState {
    /// Gives the process the crawl's public suffix list: the stored one on a resume, or else a current one.
    func chooseSuffixList(isResumed: Bool) throws -> PinnedSuffixList {
        let budgeted = try CrawlOverrides(state: path).read().filter { $0.value.maxPages != nil }.map(\.key)
        do throws(StoreError) {
            var list = try PinnedSuffixList(of: path)
            if let warning = isResumed ? try list.resume() : list.renew(budgeted: budgeted) {
                Terminal.printError("mocra: warning: \(warning)")
            }
            return list
        } catch {
            throw ExitError(error.exitCode, error.description)
        }
    }

    /// Stores the list last, so that a crash cannot give it to the crawl that this one replaces.
    func begin(_ plan: CrawlPlan, suffixes: PinnedSuffixList?) throws {
        try begin(plan)
        MoveRecord.remove(in: path)
        do throws(StoreError) {
            try suffixes?.save()
        } catch {
            throw ExitError(error.exitCode, error.description)
        }
    }
}
