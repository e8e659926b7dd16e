extension WarningCode {
    /// Stores, streams and shards.
    static let runs: [WarningCode] = [
        WarningCode(
            "block_lists_differ", .note,
            cause: "the block lists differ between nodes (…), so a site that only some of them list may"
                + " still be fetched",
            remedy: "give all nodes the same entries in frontier.block_lists",
            see: "guides/sharding.md#limits"),
        WarningCode(
            "module_changed", .note,
            cause: "the run began with version … of the module and continued with …, so its items may come"
                + " from both",
            remedy: "for items of one version, dispatch the run again",
            see: "guides/sharding.md#adding-stopping-and-losing-nodes"),
        WarningCode(
            "not_sharded", .note,
            cause: "the run is on one node, and starts again from its seeds if that node's disk is lost",
            remedy: "move it to the cluster shards with mocra runs ID --stop, and then --move",
            see: "guides/jobs.md#from-a-node-to-the-shards"),
        WarningCode(
            "shard_absent", .possibleLoss, severity: .limit,
            cause: "the store shard was dropped, so its URLs and new links to its hosts are waiting",
            remedy: "run `mocra shard import FILE`, then resume",
            see: "guides/backup.md#store-shards"),
        WarningCode(
            "shard_records_lost", .certainLoss,
            cause: "the broker lost records of the cluster shard, so pages of its domains and their items"
                + " may be missing or repeated",
            remedy: "for a complete result, dispatch the run again",
            see: "guides/sharding.md#a-journal-has-lost-records"),
        WarningCode(
            "store_stalled", .note,
            cause: "RocksDB delayed writes for this many seconds, because flushes or compactions fell"
                + " behind",
            remedy: "put the state on a faster disk, or allow the process more CPUs and memory"),
        WarningCode(
            "suffix_list_changed", .note,
            cause: "the run began with another public suffix list, so some domains' counts and cookies"
                + " start again",
            remedy: "in a cluster, give all nodes the same MOCRA_PUBLIC_SUFFIX_LIST",
            see: "guides/open-crawls.md#public-suffixes"),
        WarningCode(
            "task_page_limit", .possibleLoss, severity: .limit,
            cause: "pages had links beyond their task's limit of … pages",
            remedy: "raise the module's stream.max_pages",
            see: "guides/streams.md#options"),
        WarningCode(
            "tasks_refused", .possibleLoss,
            cause: "tasks were refused",
            remedy: "correct them, and send them again"),
    ]
}
