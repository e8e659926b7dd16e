import Glibc
package import MocraEngine
import MocraFastPath

/// A spider as a worker has described it.
package struct LoadedSpider: Sendable {
    /// The keys for which a spider may bring its own defaults.
    private static let settingKeys: Set<String> = [
        "crawler.request_max_retries", "download_config.max_redirects", "download_config.max_response_size",
        "download_config.timeout", "download_config.user_agent", "frontier.max_depth", "frontier.max_pages",
        "frontier.max_url_length", "politeness.delay_ms", "politeness.per_host_concurrency",
        "politeness.robots",
    ]
    private static let timeoutMs: Int = 60_000

    package private(set) var code: ExternalCode
    /// Configuration keys, with the values that the spider asks for.
    package let settings: [(key: String, value: String)]
    package let feeds: [SpiderFeed]
    package let warnings: [String]

    /// Runs the spider's file in a worker of its own, without calling any callback. This call blocks.
    package init(_ command: SpiderCommand) throws(WorkerError) {
        let description = try Self.describe(command)
        if let other = description.settings.first(where: { !Self.settingKeys.contains($0.name) }) {
            throw WorkerError("a spider cannot set \(other.name)")
        }
        settings = description.settings.map { ($0.name, $0.value) }
        (feeds, warnings) = (description.feeds, description.warnings)
        code = ExternalCode(name: description.name, step: SpiderStep(command, description))
        (code.digest, code.usesCookies) = (description.digest, description.usesCookies)
        code.headers = try description.headers.headerFields()
        code.itemKey = description.itemKey.isEmpty ? nil : description.itemKey
        // The run reports an invalid seed.
        code.seeds = description.seeds.compactMap { try? WebURL($0).withoutCredentials }
        for host in description.hosts {
            do throws(HostPatternError) {
                code.hosts.append(try HostPattern(host))
            } catch {
                throw WorkerError("allowed_domains: \(error)")
            }
        }
    }

    static func checkFile(of command: SpiderCommand) throws(WorkerError) {
        guard unsafe access(command.file, R_OK) != 0 else { return }
        throw WorkerError("\(command.file) cannot be read: \(FileDescriptor.Failure(errno).reason)")
    }

    private static func describe(_ command: SpiderCommand) throws(WorkerError) -> SpiderDescription {
        try checkFile(of: command)
        let process = try WorkerProcess(command, for: .description)
        var inbox = WorkerInbox(process)
        let description = try inbox.description(timeoutMs: timeoutMs)
        process.end()
        if command.settings != nil { try description.requireRevision(for: "--spider-setting") }
        return description
    }
}

extension SpiderDescription {
    /// Refuses a worker that would ignore what the first revision of the protocol has added.
    func requireRevision(for feature: String) throws(WorkerError) {
        guard revision < 1 else { return }
        throw WorkerError("\(feature) needs mocra-crawler 0.4 or later: upgrade it")
    }
}
