extension WarningCode {
    /// Selectors, values, pagination and documents.
    static let content: [WarningCode] = [
        WarningCode(
            "ambiguous_decimal", .note,
            cause: "a value like 1.234 was read as a decimal",
            remedy: "set locale to confirm or change that",
            see: "guides/extraction.md#conversion-warnings"),
        WarningCode(
            "ambiguous_value", .note,
            cause: "a value has two readings, and was not converted",
            remedy: "set locale or format, or select one element of a split number",
            see: "guides/extraction.md#conversion-warnings"),
        WarningCode(
            "content_left_out", .note,
            cause: "the main content leaves out code or much text",
            remedy: "use --whole-page, or whole_page = true in a module",
            see: "guides/content.md#finding-pages-that-lost-text"),
        WarningCode(
            "content_limit", .possibleLoss, severity: .limit,
            cause: "content was cut off because the page expands far beyond its size",
            remedy: "extract the part that you need with a selector"),
        WarningCode(
            "conversion_failed", .note,
            cause: "the text is not a value of its field's type",
            remedy: "select the value with match, or change the selector or type",
            see: "guides/extraction.md#conversion-warnings"),
        WarningCode(
            "document_unread", .possibleLoss,
            cause:
                "the text of a document is missing, in whole or in part: it is damaged, encrypted, scanned,"
                + " truncated or of another format",
            remedy: "download it with --save, and inspect it",
            see: "guides/content.md#documents"),
        WarningCode(
            "document_incomplete", .possibleLoss,
            cause: "documents of the scrape API may lack content",
            remedy: "see each document's warning",
            see: "guides/scrape-api.md"),
        WarningCode(
            "document_limit", .possibleLoss, hidesPages: true,
            cause: "pdftotext or pandoc reached a limit on time, memory or output",
            remedy: "download the document and run that program on it",
            see: "limits.md#crawling"),
        WarningCode(
            "invalid_embedded_json", .possibleLoss, hidesPages: true,
            cause: "a block was skipped: …",
            remedy: "narrow the selector, or read the block with a regular expression",
            see: "guides/extraction.md#json"),
        WarningCode(
            "no_content", .note,
            cause: "pages have no main content",
            remedy: "use --whole-page, or whole_page = true in a module",
            see: "guides/content.md"),
        WarningCode(
            "outlinks_incomplete", .possibleLoss,
            cause: "pages have too many or too deeply nested links, so their outlinks are incomplete",
            remedy: "keep such pages whole with -o FILE.warc.gz",
            see: "guides/crawl.md#links"),
        WarningCode(
            "pagination_failed", .possibleLoss, hidesPages: true,
            cause: "pagination ended early: the next page could not be fetched, has no URL, or kept having"
                + " nothing new",
            remedy: "inspect the page with mocra fetch, and check `paginate` and the step's selectors",
            see: "guides/lists-and-forms.md#when-pagination-stops"),
        WarningCode(
            "pagination_gap", .possibleLoss, hidesPages: true,
            cause: "pages have fewer items than `paginate.step`, so the rows between them may be missing",
            remedy: "set `paginate.step` to the number of rows on a page",
            see: "guides/lists-and-forms.md#when-pagination-stops"),
        WarningCode(
            "pagination_limit", .possibleLoss, severity: .limit,
            cause: "pagination stopped at the default limit of … pages",
            remedy: "set `paginate.max` in the module",
            see: "guides/lists-and-forms.md#when-pagination-stops"),
        WarningCode(
            "pagination_overlap", .possibleLoss, hidesPages: true,
            cause: "pages overlap, so items were written twice, and others may have moved out of reach",
            remedy: "check `paginate.step`, or sort the list by a value that does not change",
            see: "guides/lists-and-forms.md#when-pagination-stops"),
        WarningCode(
            "pagination_repeated", .note, hidesPages: true,
            cause: "a page only repeated earlier items, which were not written again",
            remedy: "if items are missing, check the selector or parameter in `paginate`, and"
                + " `paginate.in` and `paginate.step`",
            see: "guides/lists-and-forms.md#when-pagination-stops"),
        WarningCode(
            "partial_number", .note,
            cause: "a pattern may have matched only part of a number, or omitted its sign or multiplier."
                + " The match was used",
            remedy: "remove the pattern, or include those parts in it",
            see: "guides/extraction.md#conversion-warnings"),
        WarningCode(
            "tool_missing", .certainLoss,
            cause: "documents have no text, because pdftotext or pandoc is not on PATH or could not start",
            remedy: "install poppler-utils, or pandoc 2.15 or later",
            see: "guides/content.md#documents"),
        WarningCode(
            "selector_failed", .possibleLoss, hidesPages: true,
            cause: "a selector failed, so its field is empty: …",
            remedy: "try it with mocra shell"),
        WarningCode(
            "selector_unmatched", .possibleLoss,
            cause: "the selector found nothing on any page",
            remedy: "try it with mocra shell",
            see: "guides/first-module.md#the-spider"),
        WarningCode(
            "unknown_namespace_prefix", .possibleLoss,
            cause: "an XPath expression uses a prefix that the document does not declare",
            remedy: "bind the prefix with `namespaces`, or use the document's own prefix",
            see: "guides/extraction.md#xml"),
        WarningCode(
            "xml_entity", .possibleLoss,
            cause: "an XML entity was not expanded because it is external, recursive or too large",
            remedy: "check the items for references such as &name;",
            see: "guides/extraction.md#xml"),
    ]
}
