import MocraFastPath

extension CrawlWarning {
    package static let revisitsBehindCode = "revisits_behind"
    package static let removalsWithheldCode = "removals_withheld"
    package static let changesWithheldCode = "changes_withheld"

    static func itemKeyMissing(_ url: WebURL, module: String) -> CrawlWarning {
        CrawlWarning("item_key_missing", subject: module, example: url.href)
    }

    static func itemKeyConflict(_ url: String, module: String) -> CrawlWarning {
        CrawlWarning("item_key_conflict", subject: module, example: url)
    }

    static func definitionChanged(module: String) -> CrawlWarning {
        CrawlWarning("definition_changed", subject: module)
    }

    static func fullPass(_ api: WebURL, because reason: String) -> CrawlWarning {
        CrawlWarning(
            "full_pass", subject: String(api.host), example: api.href,
            cause: "the pass revisits the unchanged pages too, because \(reason)")
    }

    static func historyElsewhere(module: String) -> CrawlWarning {
        CrawlWarning("history_elsewhere", subject: module)
    }

    /// - Parameter repeatsItems: False if the restore has taken all sinks back in time too.
    static func historyRestored(module: String, repeatsItems: Bool) -> CrawlWarning {
        CrawlWarning(
            "history_restored", subject: module,
            cause: "the history comes from a backup, so "
                + (repeatsItems ? "all items are written again" : "changes are those since the backup"))
    }

    static func removalsWithheld(_ count: Int, host: String, example: String) -> CrawlWarning {
        CrawlWarning(removalsWithheldCode, subject: host, count: count, example: example)
    }

    static func changesWithheld(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(changesWithheldCode, subject: String(url.host), example: url.href)
    }

    static func pageSuspect(_ url: WebURL, cause: String) -> CrawlWarning {
        CrawlWarning(
            "page_suspect", subject: String(url.host), example: url.href,
            cause: "a page turned into \(cause); it counts as failed, and its change was withheld")
    }

    static func historyUpgraded(_ url: WebURL, module: String) -> CrawlWarning {
        CrawlWarning("history_upgraded", subject: module, example: url.href)
    }

    static func listEmptied(_ url: WebURL) -> CrawlWarning {
        pageSuspect(url, cause: "a list without items")
    }

    static func removalsPostponed(_ count: Int, host: String, example: String) -> CrawlWarning {
        CrawlWarning("removals_postponed", subject: host, count: count, example: example)
    }

    static func revisitsBehind(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(revisitsBehindCode, subject: String(url.host), example: url.href)
    }
}
