import Glibc
package import MocraEngine
import MocraFastPath

/// A spider as a worker has described it.
package struct LoadedSpider: Sendable {
    /// The keys for which a spider may bring its own defaults.
    private static let settingKeys: Set<String> = [
        "crawler.request_max_retries", "download_config.max_redirects", "download_config.max_response_size",
        "download_config.timeout", "download_config.user_agent", "frontier.max_depth", "frontier.max_pages",
        "politeness.delay_ms", "politeness.per_host_concurrency", "politeness.robots",
    ]
    private static let timeoutMs: Int = 60_000

    package private(set) var code: ExternalCode
    /// Configuration keys, with the values that the spider asks for.
    package let settings: [(key: String, value: String)]
    package let warnings: [String]

    /// Runs the spider's file in a worker of its own, without calling any callback. This call blocks.
    package init(_ command: SpiderCommand) throws(WorkerError) {
        let description = try Self.describe(command)
        if let other = description.settings.first(where: { !Self.settingKeys.contains($0.name) }) {
            throw WorkerError("a spider cannot set \(other.name)")
        }
        settings = description.settings.map { ($0.name, $0.value) }
        warnings = description.warnings
        code = ExternalCode(name: description.name, step: SpiderStep(command))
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
        let process = try WorkerProcess(command, run: nil)
        var inbox = WorkerInbox(process)
        let deadline = LoopInstant.now().advanced(byMs: timeoutMs)
        var event = WorkerInbox.Event.nothing
        do throws(ProtocolError) {
            while case .nothing = event, LoopInstant.now() < deadline { event = try inbox.next() }
        } catch {
            process.end()
            throw WorkerError("the spider's worker broke the protocol: \(error)")
        }
        if case .ended = event {
            throw WorkerError(
                "\(process.interpreter) \(process.end(graceMs: 1_000)) before it had loaded the spider; if"
                    + " it lacks the package mocra-crawler, install that or choose another Python")
        }
        process.end()
        switch event {
        case .message(.describe(let description), _): return description
        case .message(.error(_, let message), _): throw WorkerError(message)
        case .message: throw WorkerError("the spider's worker broke the protocol: it sent no description")
        case .nothing, .ended:
            throw WorkerError("the spider did not load within \(HumanText.duration(ms: timeoutMs))")
        }
    }
}
