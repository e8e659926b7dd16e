extension WarningCode {
    /// Change detection.
    static let recrawls: [WarningCode] = [
        WarningCode(
            "changes_withheld", .possibleLoss,
            cause: "many pages turned into the same text, as during maintenance or after a logout; their"
                + " changes were withheld",
            remedy: "if that is their new content, crawl again with --confirm-removals",
            see: "guides/recrawls.md#failures"),
        WarningCode(
            "definition_changed", .note,
            cause: "the selectors, content options or module differ from the last pass, so pages are"
                + " fetched in full and their items may count as changed",
            remedy: "the next pass sends conditional requests again",
            see: "guides/recrawls.md#what-counts-as-a-change"),
        WarningCode(
            "full_pass", .note,
            cause: "the site's list of changes could not be used, so the pass revisits every document",
            remedy: "this costs only requests: the result is complete",
            see: "guides/recrawls.md#documents"),
        WarningCode(
            "history_elsewhere", .possibleLoss,
            cause: "the last pass may have run on another node, so items can repeat and removals can be"
                + " missed",
            remedy: "use sharded runs, whose history moves with their cluster shards",
            see: "guides/recrawls.md#nodes-and-clusters"),
        WarningCode(
            "history_restored", .note,
            cause: "the history comes from a backup, so all items are written again, or the changes since"
                + " the backup",
            remedy: "items that appeared and disappeared since then get a removal only if an upsert table"
                + " records their source: otherwise empty your copy, and run one pass with"
                + " write_unchanged",
            see: "guides/recrawls.md#restores"),
        WarningCode(
            "history_upgraded", .note,
            cause: "pages were last read by another version of mocra, so the upgrade alone may be why they"
                + " were written as changed",
            remedy: "this happens at most once for each page",
            see: "guides/recrawls.md#what-counts-as-a-change"),
        WarningCode(
            "item_key_conflict", .possibleLoss,
            cause: "different items have the same key, and only the first of each was compared and written",
            remedy: "list the fields that tell them apart in item_key"),
        WarningCode(
            "item_key_missing", .note,
            cause: "items lack a field of item_key, so they are identified by their page and position",
            remedy: "make the key fields required"),
        WarningCode(
            "page_suspect", .possibleLoss,
            cause: "a page turned into an error, a login form or an empty list, and its change was withheld",
            remedy: "if that is its new content, crawl again with --confirm-removals",
            see: "guides/recrawls.md#failures"),
        WarningCode(
            "removals_postponed", .possibleLoss,
            cause: "items are missing, but pages failed or were left out, so this reading does not count",
            remedy: "fix the errors and the other warnings, or restore the earlier scope",
            see: "guides/recrawls.md#a-modules-items"),
        WarningCode(
            "removals_withheld", .possibleLoss,
            cause: "so many items disappeared at once that the site may be broken; none of them was"
                + " removed",
            remedy: "if they are really gone, crawl again with --confirm-removals (for a job: add it to"
                + " --attach NAME; for a node's module: dispatch with meta.confirm_removals = \"true\")",
            see: "guides/recrawls.md#mass-removals"),
        WarningCode(
            "revisits_behind", .note,
            cause: "pages were fetched more than a whole interval late, because their host's queue is too"
                + " long",
            remedy: "lengthen --revisit, or allow more requests with --delay and --concurrency",
            see: "guides/recrawls.md#continuous-crawls"),
        WarningCode(
            "rows_unowned", .note,
            cause: "the upsert table has rows that another directory wrote for the same crawl, and that"
                + " this one has not found on the site; they stay",
            remedy: "if that directory is gone, crawl again with --adopt-rows (on a node: dispatch with"
                + " meta.adopt_rows = \"true\")",
            see: "guides/recrawls.md#rows-that-the-history-does-not-know"),
        WarningCode(
            "rows_unverified", .note,
            cause: "the upsert table has rows from a lost history whose pages could not be read; they stay",
            remedy: "fix the errors, or delete the rows if their items are gone (the example is a row's"
                + " id)",
            see: "guides/recrawls.md#rows-that-the-history-does-not-know"),
        WarningCode(
            "table_unread", .note,
            cause: "the upsert table could not be read, so rows that the history does not know stay in it",
            remedy: "grant SELECT on the table, or raise the sink's timeout_ms; the next pass tries again",
            see: "guides/recrawls.md#rows-that-the-history-does-not-know"),
    ]
}
