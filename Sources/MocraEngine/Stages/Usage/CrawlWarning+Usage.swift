import MocraFastPath

extension CrawlWarning {
    /// - Parameter reason: Names the purpose and quotes the rule.
    static func usageReserved(
        _ url: WebURL, reason: String, remedy: String = "mocra why quotes the rule for each"
    ) -> CrawlWarning {
        CrawlWarning(usageReservedCode, example: "\(url.href) is \(reason)", remedy: remedy)
    }

    static func usageUnknown(_ url: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning(usageUnknownCode, example: "\(url.href): \(reason)")
    }

    static func usageFileIgnored(_ url: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning("usage_file_ignored", example: "\(url.href): \(reason)")
    }

    static func usageMalformed(_ url: WebURL, _ what: String) -> CrawlWarning {
        CrawlWarning("usage_malformed", example: "\(url.href): \(what)")
    }
}
