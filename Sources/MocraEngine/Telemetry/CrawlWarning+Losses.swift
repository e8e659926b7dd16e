extension CrawlWarning {
    /// The codes that leave out no page, file or row that the user asked for.
    /// scripts/generate-warning-reference reads this list.
    private static let lossless: Set<String> = Set(
        """
        ambiguous_decimal ambiguous_value bad_proxy block_list_unreadable block_lists_differ
        block_rules_skipped browser_protection column_mismatch content_left_out conversion_failed
        definition_changed dominant_domain file_renamed filter_combinations growing_url history_restored
        history_upgraded identity_expired identity_unreadable index_unsorted item_key_missing items_repeated
        linked_list_unread list_empty media_skipped mirror module_changed no_content noindex_files
        noindex_pattern not_sharded out_of_scope
        output_restored pagination_repeated partial_number render_dialog render_skipped revisits_behind
        robots_truncated rows_unowned rows_unverified session_ids similar_columns spider_cookie_domain
        spider_env_withheld spider_field_as_text spider_file_kept spider_header_sent spider_header_withheld
        spider_late_change spider_pipelines_restarted spider_shared_context spider_state split_number
        store_stalled suffix_list_changed table_unread usage_file_ignored usage_malformed usage_reserved
        """.split(whereSeparator: \.isWhitespace).map(String.init))

    /// Whether wanted pages, files or rows may be missing. That is assumed of a module's own codes too.
    package var mayMeanLoss: Bool { !Self.lossless.contains(code) }
}
