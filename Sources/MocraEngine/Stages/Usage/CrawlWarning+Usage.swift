import MocraFastPath

extension CrawlWarning {
    /// - Parameter reason: Names the purpose and quotes the rule.
    static func usageReserved(
        _ url: WebURL, reason: String, remedy: String = "mocra why quotes the rule for each"
    ) -> CrawlWarning {
        CrawlWarning(
            code: usageReservedCode, example: "\(url.href) is \(reason)",
            cause: "URLs were withheld, because their publishers reserve them against this purpose",
            remedy: remedy)
    }

    static func usageUnknown(_ url: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning(
            code: usageUnknownCode, example: "\(url.href): \(reason)",
            cause: "URLs failed, because their publishers' usage preferences could not be read",
            remedy: "retry them later, or set usage.require_files to false")
    }

    static func usageFileIgnored(_ url: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning(
            code: "usage_file_ignored", example: "\(url.href): \(reason)",
            cause: "files with usage preferences could not be read, and were taken to be absent",
            remedy: "set usage.require_files to true to withhold their sites' pages")
    }

    static func usageMalformed(_ url: WebURL, _ what: String) -> CrawlWarning {
        CrawlWarning(
            code: "usage_malformed", example: "\(url.href): \(what)",
            cause: "usage preferences are malformed, and reserve nothing",
            remedy: "check whether the publisher meant to opt out")
    }
}
