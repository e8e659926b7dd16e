// `mocra log`: lists the fetches of a persistent crawl, even while it runs.
import ArgumentParser
internal import MocraCrawlCommand
internal import MocraEngine

struct LogCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "log",
        abstract: "List a persistent crawl's fetches, oldest first.",
        discussion: """
            Reads the crawl's state directory, even while the crawl runs. Entries expire after \
            store.retention.crawl_log (30 days by default).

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
    @Flag(help: "Show only failed fetches and error responses.")
    var failed = false
    @Flag(help: "Print one JSON object per fetch.")
    var json = false

    func run() async throws {
        if let last, last < 1 {
            throw ExitError(ExitError.wrongUse, "--last: found \(last), accepted: 1 or more")
        }
        let path = try StatePath.find(state)
        var failure: ExitError?
        do throws(StoreError) {
            let run = try StoredRun(reading: path)
            try run.forEachFetch(last: last, host: host?.lowercased(), failedOnly: failed) { row in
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

    private func line(_ row: LogRow) -> [UInt8] {
        guard json else { return Array((row.line() + "\n").utf8) }
        var writer = JSONWriter()
        writer.value(row)
        return writer.bytes + [UInt8(ascii: "\n")]
    }
}
