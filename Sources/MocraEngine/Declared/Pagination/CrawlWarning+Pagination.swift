/// The step that reports one of these adds its name and the page's URL.
extension CrawlWarning {
    static let paginationRepeated: CrawlWarning = CrawlWarning("pagination_repeated")

    static let paginationLimit: CrawlWarning = CrawlWarning(
        "pagination_limit",
        cause: "pagination stopped at the default limit of \(DeclaredPagination.defaultMax) pages")

    static let paginationEmpty: CrawlWarning = CrawlWarning(
        "pagination_failed",
        cause: "pagination ended at a next page that has no items",
        remedy: "inspect it with mocra fetch; the site may ask for a login or a CAPTCHA")

    static func paginationStalled(after pages: Int) -> CrawlWarning {
        CrawlWarning(
            "pagination_failed",
            cause: "pagination stopped after \(pages) consecutive pages with nothing new",
            remedy: "check the step's selectors; set `paginate.max` to continue past such pages")
    }

    static func paginationOverlap(count: Int) -> CrawlWarning {
        CrawlWarning("pagination_overlap", count: count)
    }

    static func paginationGap(count: Int) -> CrawlWarning {
        CrawlWarning("pagination_gap", count: count)
    }

    static func paginationWithoutURL(_ found: String) -> CrawlWarning {
        CrawlWarning(
            "pagination_failed",
            cause: "pagination ended because its selector matched but gave no URL: \(found.debugDescription)",
            remedy: "select the link or submit button itself, or use the page parameter that the script"
                + " sends")
    }
}
