extension WarningCode {
    /// Python spiders and Scrapy projects.
    static let spiders: [WarningCode] = [
        WarningCode(
            "spider_cookie_domain", .note,
            cause: "cookies for a foreign domain or a public suffix go only to their request's host",
            remedy: "set each cookie on a request within its domain",
            see: "guides/scrapy.md#differences"),
        WarningCode(
            "spider_download_failed", .possibleLoss,
            cause: "downloads that the project awaited have failed",
            remedy: "see its log",
            see: "guides/scrapy-projects.md#downloads"),
        WarningCode(
            "spider_env_withheld", .note,
            cause: "the spider reads an environment variable that mocra withholds",
            remedy: "pass it with --spider-env, or list it under env on a node",
            see: "guides/python.md#requests"),
        WarningCode(
            "spider_exception", .possibleLoss,
            cause: "pages have only a part of their output, because the spider raised an exception",
            remedy: "fix the spider, and requeue their dead letters",
            see: "guides/python.md#failures"),
        WarningCode(
            "spider_field_as_text", .note,
            cause: "a value that JSON lacks was written as its str(), or bytes that are not UTF-8 as"
                + " Base64",
            remedy: "convert or remove the field"),
        WarningCode(
            "spider_file_kept", .note,
            cause: "a restarted worker would have overwritten files, which were renamed",
            remedy: "join the parts unless the items were replayed, or append",
            see: "guides/scrapy-projects.md#pipelines-that-keep-state"),
        WarningCode(
            "spider_header_sent", .note,
            cause: "a request sets a header to None, but mocra sends its default value",
            remedy: "give it a value, or remove it from DEFAULT_REQUEST_HEADERS"),
        WarningCode(
            "spider_invalid_url", .possibleLoss,
            cause: "requests were dropped, because they have no valid http or https URL",
            remedy: "skip such links in the spider"),
        WarningCode(
            "spider_item_not_returned", .possibleLoss,
            cause: "process_item returned None or an object that is no item, so the outputs lack its result",
            remedy: "return the item, or raise DropItem"),
        WarningCode(
            "spider_items_dropped", .possibleLoss,
            cause: "a pipeline dropped items of pages that another worker may have processed without"
                + " committing them",
            remedy: "compare the outputs with the pipeline's store, or clear the store and crawl with"
                + " --fresh",
            see: "guides/scrapy-projects.md#pipelines-that-keep-state"),
        WarningCode(
            "spider_late_change", .possibleLoss,
            cause: "a callback changes a value of which requests already have their own copies",
            remedy: "complete the value before the yield, or pass it from each request to the next",
            see: "guides/python.md#items-and-state"),
        WarningCode(
            "spider_meta_ignored", .possibleLoss,
            cause: "a key of meta, such as playwright or download_slot, has no effect",
            remedy: "use the flag or setting that the warning names",
            see: "guides/python.md#reference"),
        WarningCode(
            "spider_no_seeds", .possibleLoss,
            cause: "the spider has no start request",
            remedy: "set start_urls"),
        WarningCode(
            "spider_not_closed", .possibleLoss, severity: .limit,
            cause: "closing the spider failed, so what it writes at the end may be missing",
            remedy: "see its traceback in the log",
            see: "guides/python.md#failures"),
        WarningCode(
            "spider_pipelines_restarted", .note,
            cause: "a new worker restarted the pipelines, which have forgotten the earlier items and may"
                + " get the last ones again",
            remedy: "check what the pipelines count or store",
            see: "guides/scrapy-projects.md#pipelines-that-keep-state"),
        WarningCode(
            "spider_start_failed", .possibleLoss, severity: .limit,
            cause: "the spider's start raised an exception",
            remedy: "fix it, and requeue its dead letter",
            see: "guides/python.md#failures"),
        WarningCode(
            "spider_state", .note,
            cause: "the spider changes this attribute, which survives neither a resume nor several workers",
            remedy: "pass the value along in cb_kwargs",
            see: "guides/python.md#items-and-state"),
    ]
}
