extension CrawlWarning {
    /// The warnings about URLs that `--retry-failed` fetches again, which that retry withdraws.
    package static let codesOfRetriedURLs: [String] = [
        "hosts_abandoned", "no_disk_space", "robots_unavailable", "stand_in", "unconfirmed_failures",
    ]
}
