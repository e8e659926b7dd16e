import MocraFastPath

extension CrawlWarning {
    package static let revisitsBehindCode = "revisits_behind"
    package static let removalsWithheldCode = "removals_withheld"
    package static let changesWithheldCode = "changes_withheld"

    static func itemKeyMissing(_ url: WebURL, module: String) -> CrawlWarning {
        CrawlWarning(
            code: "item_key_missing", subject: module, example: url.href,
            cause: "items lack a field of item_key, so they are identified by their page and position",
            remedy: "make the key fields required")
    }

    static func itemKeyConflict(_ url: String, module: String) -> CrawlWarning {
        CrawlWarning(
            code: "item_key_conflict", subject: module, example: url,
            cause: "different items have the same key, and only the first of each was compared and written",
            remedy: "list the fields that tell them apart in item_key")
    }

    static func definitionChanged(module: String) -> CrawlWarning {
        CrawlWarning(
            code: "definition_changed", subject: module,
            cause:
                "the selectors, content options or module differ from the last pass, so pages are fetched in"
                + " full and their items may count as changed",
            remedy: "the next pass sends conditional requests again")
    }

    static func historyElsewhere(module: String) -> CrawlWarning {
        CrawlWarning(
            code: "history_elsewhere", subject: module,
            cause:
                "the last pass may have run on another node, so items can repeat and removals can be missed",
            remedy: "use sharded runs, whose history moves with their shards")
    }

    /// - Parameter repeatsItems: False if the restore has taken all sinks back in time too.
    static func historyRestored(module: String, repeatsItems: Bool) -> CrawlWarning {
        CrawlWarning(
            code: "history_restored", subject: module,
            cause: "the history comes from a backup, so "
                + (repeatsItems ? "all items are written again" : "changes are those since the backup"),
            remedy: "items that appeared and disappeared since then get a removal only if an upsert table"
                + " records their source: otherwise empty your copy, and run one pass with write_unchanged")
    }

    static func removalsWithheld(_ count: Int, host: String, example: String) -> CrawlWarning {
        CrawlWarning(
            code: removalsWithheldCode, subject: host, count: count, example: example,
            cause: "so many items disappeared at once that the site may be broken; none of them was removed",
            remedy: "if they are really gone, crawl again with --confirm-removals (on a node: dispatch with"
                + " meta.confirm_removals = \"true\")")
    }

    static func changesWithheld(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            code: changesWithheldCode, subject: String(url.host), example: url.href,
            cause: "many pages turned into the same text, as during maintenance or after a logout; their"
                + " changes were withheld",
            remedy: "if that is their new content, crawl again with --confirm-removals")
    }

    static func pageSuspect(_ url: WebURL, cause: String) -> CrawlWarning {
        CrawlWarning(
            code: "page_suspect", subject: String(url.host), example: url.href,
            cause: "a page turned into \(cause); it counts as failed, and its change was withheld",
            remedy: "if that is its new content, crawl again with --confirm-removals")
    }

    static func historyUpgraded(_ url: WebURL, module: String) -> CrawlWarning {
        CrawlWarning(
            code: "history_upgraded", subject: module, example: url.href,
            cause: "pages were last read by another version of mocra, so the upgrade alone may be why they"
                + " were written as changed",
            remedy: "this happens at most once for each page")
    }

    static func listEmptied(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            code: "list_emptied", subject: String(url.host), example: url.href,
            cause: "a list that had items has none, so it may be a login or error page; nothing was removed",
            remedy: "if the list is really empty, crawl again with --confirm-removals")
    }

    static func removalsPostponed(_ count: Int, host: String, example: String) -> CrawlWarning {
        CrawlWarning(
            code: "removals_postponed", subject: host, count: count, example: example,
            cause: "items are missing, but pages failed or were left out, so this reading does not count",
            remedy: "fix the errors and the other warnings, or restore the earlier scope")
    }

    static func revisitsBehind(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            code: revisitsBehindCode, subject: String(url.host), example: url.href,
            cause:
                "pages were fetched more than a whole interval late, because their host's queue is too long",
            remedy: "lengthen --revisit, or allow more requests with --delay and --concurrency")
    }
}
