// `mocra log`: lists the fetches of a persistent crawl, even while it runs.
import ArgumentParser
internal import MocraCrawlCommand
internal import MocraEngine

struct LogCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "log",
        abstract: "List a persistent crawl's fetches, oldest first.",
        discussion: """
            Reads the crawl's state directory, even while the crawl runs. With --api, it lists the fetches \
            of all runs that a node or a cluster retains, one run and shard after another. Entries expire \
            after store.retention.crawl_log (30 days by default).
            Example: mocra log --domain example.org --api http://127.0.0.1:8080

            Example: mocra log --last 20
            Example: mocra log --failed --json | jq -r .url
            """)

    @Option(
        help: ArgumentHelp(
            "Crawl state directory (default: the only crawl in .mocra).", valueName: "directory"))
    var state: String?
    @Option(help: ArgumentHelp("Show only the last N fetches.", valueName: "count"))
    var last: Int?
    @Option(help: ArgumentHelp("Show only fetches from this host.", valueName: "host"))
    var host: String?
    @Option(help: ArgumentHelp("Show only fetches from this domain and its subdomains.", valueName: "domain"))
    var domain: String?
    @Flag(help: "Show only failed fetches and error responses.")
    var failed = false
    @Flag(help: "Print one JSON object per fetch.")
    var json = false
    @Option(name: .customLong("run"), help: ArgumentHelp("Show only this run of a node.", valueName: "id"))
    var runID: String?
    @OptionGroup var node: NodeAddress

    /// `MOCRA_API` alone does not hide a local crawl.
    private var isNode: Bool {
        node.access.api != nil
            || state == nil && node.isGiven && (runID != nil || (try? StatePath.find(nil)) == nil)
    }

    func validate() throws {
        guard state == nil || node.access.api == nil else {
            throw ValidationError("--state and --api both select the crawl: use only one")
        }
    }

    func run() async throws {
        if let last, last < 1 {
            throw ExitError(ExitError.wrongUse, "--last: found \(last), accepted: 1 or more")
        }
        let filter = LogFilter(
            host: host?.lowercased(),
            domain: try domain.map { String(try DomainsCommand.name($0).dropFirst(2)) },
            isFailedOnly: failed)
        guard !isNode else { return try await listOnNode(filter) }
        guard runID == nil else {
            throw ExitError(ExitError.wrongUse, "--run selects a run of a node: add --api URL")
        }
        let path = try StatePath.find(state)
        var failure: ExitError?
        do throws(StoreError) {
            let run = try StoredRun(reading: path)
            try run.forEachFetch(last: last, filter) { row in
                do throws(ExitError) {
                    try StandardOutput.write(line(row))
                } catch {
                    failure = error
                }
                return failure == nil
            }
            await run.close()
        } catch {
            throw ExitError(error.exitCode, error.description)
        }
        if let failure { throw failure }
    }

    /// A run that cannot be read does not hide the others.
    private func listOnNode(_ filter: LogFilter) async throws {
        var parameters = ["failed": "\(filter.isFailedOnly)"]
        parameters["host"] = filter.host
        parameters["domain"] = filter.domain
        var latest: [(at: String, line: [UInt8])] = []
        var unread = 0
        var outputFailure: (any Error)?
        for run in try await runs() {
            do {
                try await node.forEachPage(of: "/runs/\(run)/export/fetches", parameters) { page in
                    let lines = page["fetches"].list.map {
                        (at: $0["at"].text ?? "", line: line($0, of: run))
                    }
                    if let last {
                        latest = (latest + lines).sorted { $0.at < $1.at }.suffix(last)
                        return
                    }
                    do {
                        try StandardOutput.write(lines.flatMap(\.line))
                    } catch {
                        outputFailure = error
                        throw error
                    }
                }
            } catch let error as ExitError where outputFailure == nil && runID == nil {
                Terminal.printError("mocra: run \(run): \(error.message ?? "it cannot be read")")
                unread += 1
            }
        }
        try StandardOutput.write(latest.flatMap(\.line))
        guard unread == 0 else {
            throw ExitError(
                ExitError.failed, "the list is incomplete: it lacks \(HumanText.count(unread, "run"))")
        }
    }

    /// Oldest first.
    private func runs() async throws -> [String] {
        if let runID { return [try await node.runID(of: runID)] }
        var ids: [String] = []
        try await node.forEachPage(of: "/runs", ["limit": "1000"]) { page in
            ids += page["runs"].list.filter { $0["starts"].count > 0 }.compactMap { $0["id"].text }
        }
        return ids.reversed()
    }

    private func line(_ fetch: NodeAnswer, of run: String) -> [UInt8] {
        (json ? fetch.json(with: ["text": nil, "run": run]) : Array((fetch["text"].text ?? "").utf8)) + [
            UInt8(ascii: "\n")
        ]
    }

    private func line(_ row: LogRow) -> [UInt8] {
        guard json else { return Array((row.line() + "\n").utf8) }
        var writer = JSONWriter()
        writer.value(row)
        return writer.bytes + [UInt8(ascii: "\n")]
    }
}
