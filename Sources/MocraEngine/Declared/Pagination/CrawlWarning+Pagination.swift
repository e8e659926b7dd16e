/// The step that reports one of these adds its name and the page's URL.
extension CrawlWarning {
    static let paginationRepeated: CrawlWarning = CrawlWarning(
        code: "pagination_repeated",
        cause: "a page only repeated earlier items, which were not written again",
        remedy: "if items are missing, check the selector or parameter in `paginate`, and `paginate.in` and"
            + " `paginate.step`")

    static let paginationLimit: CrawlWarning = CrawlWarning(
        code: "pagination_limit", severity: .limit,
        cause: "pagination stopped at the default limit of \(DeclaredPagination.defaultMax) pages",
        remedy: "set `paginate.max` in the module")

    static let paginationEmpty: CrawlWarning = CrawlWarning(
        code: "pagination_failed",
        cause: "pagination ended at a next page that has no items",
        remedy: "inspect it with mocra fetch; the site may ask for a login or a CAPTCHA")

    static func paginationStalled(after pages: Int) -> CrawlWarning {
        CrawlWarning(
            code: "pagination_stalled",
            cause: "pagination stopped after \(pages) consecutive pages with nothing new",
            remedy: "check the step's selectors; set `paginate.max` to continue past such pages")
    }

    static func paginationOverlap(count: Int) -> CrawlWarning {
        CrawlWarning(
            code: "pagination_overlap", count: count,
            cause: "pages overlap, so items were written twice, and others may have moved out of reach",
            remedy: "check `paginate.step`, or sort the list by a value that does not change")
    }

    static func paginationGap(count: Int) -> CrawlWarning {
        CrawlWarning(
            code: "pagination_gap", count: count,
            cause: "pages have fewer items than `paginate.step`, so the rows between them may be missing",
            remedy: "set `paginate.step` to the number of rows on a page")
    }

    static func paginationWithoutURL(_ found: String) -> CrawlWarning {
        CrawlWarning(
            code: "pagination_no_url",
            cause: "pagination ended because its selector matched but gave no URL: \(found.debugDescription)",
            remedy: "select the link or submit button itself, or use the page parameter that the script sends"
        )
    }
}
