/// Section `jobs`: what the jobs of `mocra crawl --submit` may do on a node.
package struct JobsConfiguration: Sendable, Equatable {
    package var isEnabled: Bool = false
    /// URLs of object stores, in which `{account}` stands for the job's account.
    package var prefixes: [String] = []
    package var uploadBytesMax: Int = 1 << 30
}

extension EngineConfiguration {
    static let jobKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "jobs.enabled", .node, .boolean(\.jobs.isEnabled),
            "Run the jobs that API keys with the role jobs submit. See docs/guides/jobs.md."),
        ConfigurationKey(
            "jobs.prefixes", .node, .texts(\.jobs.prefixes, lengthMax: 4_096),
            "s3:// URLs below which jobs may write outputs and read lists. {account} expands to the"
                + " job's account."),
        ConfigurationKey(
            "jobs.max_upload_size", .node, .number(\.jobs.uploadBytesMax, 1...(1 << 40), .bytes),
            "Total size of the uploads that one account may have waiting for their jobs."),
    ]

    var jobConflicts: [ConfigurationConflict] {
        jobs.prefixes.filter { !$0.hasPrefix("s3://") || !$0.prefix { $0 != "?" }.hasSuffix("/") }.map {
            ConfigurationConflict("jobs.prefixes", RemoteFiles.place(of: $0), "s3:// URLs that end in /")
        }
    }
}
