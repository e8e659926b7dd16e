extension WarningCode {
    /// Sinks, archives and saved files.
    static let outputs: [WarningCode] = [
        WarningCode(
            "archive_incomplete", .certainLoss,
            cause: "the node has not uploaded the WARC records or tar samples of these pages, and they"
                + " could not be fetched again",
            remedy: "start the node with its data directory, or see the other nodes' logs for the URLs",
            see: "guides/sharding.md#warc-parts-in-s3"),
        WarningCode(
            "archive_pending", .certainLoss,
            cause: "the node was lost before it had uploaded some WARC records or tar shards, and their"
                + " pages have not been fetched again yet",
            remedy: "let the run continue, or start the node with its data directory",
            see: "guides/sharding.md#warc-parts-in-s3"),
        WarningCode(
            "column_mismatch", .note,
            cause: "values do not have their column's type",
            remedy: "read them from the column _other, or declare the field's type",
            see: "guides/sinks.md#parquet"),
        WarningCode(
            "file_failed", .possibleLoss,
            cause: "files were not saved, the first because …",
            remedy: "see the error in their items",
            see: "guides/files.md#in-declared-modules"),
        WarningCode(
            "file_renamed", .note,
            cause: "files got another name because theirs was taken",
            remedy: "use the paths in the items",
            see: "guides/files.md#names"),
        WarningCode(
            "index_unsorted", .note,
            cause: "an archive's index is too large to sort during a stop, and replay tools need it sorted",
            remedy: "resume the crawl until it ends, or run `LC_ALL=C sort -o FILE FILE` on it",
            see: "guides/warc.md#writing-an-archive"),
        WarningCode(
            "items_refused", .certainLoss, severity: .refused,
            cause: "the sink refused items",
            remedy: "fix the cause, then import them from …",
            see: "guides/network-sinks.md#refused-items"),
        WarningCode(
            "items_repeated", .note,
            cause: "a cluster shard was interrupted before the output had confirmed its last items, so these"
                + " may have been written twice",
            remedy: "deduplicate on _mocra_id",
            see: "guides/s3.md#parts-and-manifest"),
        WarningCode(
            "items_undelivered", .certainLoss,
            cause: "the run was cancelled before a sink had confirmed these items, so it may lack them",
            remedy: "to lose no item, pause a run and let its sinks catch up before you cancel it",
            see: "guides/sharding.md#output"),
        WarningCode(
            "media_skipped", .note,
            cause: "--assets leaves out audio and video, which can be huge",
            remedy: "to fetch them, add --save-type audio,video, which also works for WARC output",
            see: "guides/files.md#saving-files"),
        WarningCode(
            "no_disk_space", .certainLoss,
            cause: "large bodies were not stored, because this disk had no space for them above its reserve",
            remedy: "free some space or lower --disk-reserve, and resume with --retry-failed",
            see: "limits.md#large-bodies"),
        WarningCode(
            "no_files_saved", .certainLoss,
            cause: "no response was a file that the options for saving accept",
            remedy: "check that --include, --exclude and --allow-host let the crawl reach the files, and"
                + " that --save-type and --save-match accept them; if there may be none, use --allow-empty"),
        WarningCode(
            "no_items", .certainLoss,
            cause: "pages were read, but gave no item, or no selector matched on any of them",
            remedy: "try the selectors with mocra shell; if the job may be empty, use --allow-empty",
            see: "guides/crawl.md#exit-codes"),
        WarningCode(
            "noindex_files", .note,
            cause: "files were saved although they have the directive …",
            remedy: "to leave such files out, crawl again with --purpose",
            see: "guides/files.md#saving-files"),
        WarningCode(
            "output_directory_lost", .possibleLoss,
            cause: "the earlier files are all gone, and are not written again",
            remedy: "unless you have moved them on purpose, restore them or crawl again with …",
            see: "guides/recrawls.md#outputs"),
        WarningCode(
            "output_incomplete", .certainLoss,
            cause: "an output was added or left out on a resume, a directory of files was removed during"
                + " the crawl, or an upsert table or a Markdown directory missed passes",
            remedy: "read the outputs together. For missed passes, run a pass with --write-unchanged",
            see: "guides/sinks.md#resuming"),
        WarningCode(
            "output_kept", .possibleLoss,
            cause: "no page succeeded, so nothing was written and the earlier output was kept",
            remedy: "for the failures, resume with another -o",
            see: "guides/sinks.md"),
        WarningCode(
            "output_lost", .certainLoss, severity: .refused,
            cause: "its file was deleted, cut or replaced during the run, so earlier items are lost",
            remedy: "submit the job again, and use rotation for files that are shipped during a run",
            see: "guides/sharding.md#output"),
        WarningCode(
            "output_missing", .certainLoss,
            cause: "a node was lost during the run and is not back with its data directory, so its output"
                + " may be missing",
            remedy: "start the node with that directory, or have its pages fetched again",
            see: "guides/sharding.md#files-on-the-node"),
        WarningCode(
            "output_not_refetched", .certainLoss,
            cause: "the node's files have the output of these pages, whose requests cannot be repeated",
            remedy: "start the node with its data directory, or see the other nodes' logs for the URLs",
            see: "guides/sharding.md#files-on-the-node"),
        WarningCode(
            "output_moved", .certainLoss,
            cause: "its file was moved away or emptied, so it lacks the earlier items",
            remedy: "read it together with the earlier file; without that, crawl again",
            see: "guides/sinks.md#resuming"),
        WarningCode(
            "output_restored", .note,
            cause: "the run was restored from a backup and continues under a new name, so it may repeat"
                + " items that were written after the backup",
            remedy: "read it together with the earlier output, and drop the repeated items",
            see: "guides/backup.md#output-after-a-restore"),
        WarningCode(
            "replay_skipped", .possibleLoss,
            cause: "pages that this other module archived were skipped",
            remedy: "replay them with their own --module, or without the other archives",
            see: "guides/warc.md#replaying-an-archive"),
        WarningCode(
            "revisit_unresolved", .certainLoss,
            cause: "revisit records were skipped, because their originals were large, or not among the"
                + " latest responses",
            remedy: "for their rows, replay without --stream and with the archives that have the originals",
            see: "guides/warc.md#streaming-replay"),
        WarningCode(
            "similar_columns", .note,
            cause: "column names differ only in case, which SQL engines ignore",
            remedy: "rename one of the fields",
            see: "guides/sinks.md#csv"),
        WarningCode(
            "tar_shard_lost", .possibleLoss,
            cause: "its node had not uploaded it in time, so its files were queued again, and get second"
                + " items",
            remedy: "drop the items that name this tar shard",
            see: "guides/files.md#tar-shards-on-a-node"),
        WarningCode(
            "tar_types_mixed", .possibleLoss,
            cause: "the files in … have several extensions, and Hugging Face's datasets loads only one",
            remedy: "for that reader, crawl with --tar-member jpg, which gives all files one member name",
            see: "guides/files.md#tar-shards"),
    ]
}
