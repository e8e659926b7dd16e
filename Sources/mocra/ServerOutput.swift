// `-o` with a server in the place of a file: a webhook's URL, a table of Postgres, or a topic.
// Must not know the crawl.
internal import MocraEngine
internal import MocraFastPath

/// A server that takes a crawl's items.
enum ServerOutput: Equatable {
    case http(WebURL)
    case postgres(table: String)
    case broker(BrokerOutput)

    /// Nil for the path of a file.
    ///
    /// Errors: `Ending`, for a URL that is none.
    init?(_ output: String) throws {
        let text = output.lowercased()
        if text.hasPrefix("https://") || text.hasPrefix("http://") {
            do throws(URLError) {
                self = .http(try WebURL(output))
            } catch {
                throw Ending(Ending.wrongUse, "-o: the webhook URL is not valid; check its host and port")
            }
        } else if text.hasPrefix("postgres:") {
            let table = String(output.dropFirst("postgres:".count))
            guard !table.isEmpty, !table.hasPrefix("/") else {
                throw Ending(
                    Ending.wrongUse,
                    "-o postgres: requires a table name, as in -o postgres:items; put the connection string"
                        + " in the --output-secret file, or set PGHOST and the other libpq variables")
            }
            self = .postgres(table: table)
        } else if text.hasPrefix("postgresql:") {
            throw Ending(
                Ending.wrongUse,
                "-o does not accept a postgresql: URL; put it in a file that only you can read, and use -o"
                    + " postgres:TABLE --output-secret FILE")
        } else if let broker = try BrokerOutput(output) {
            self = .broker(broker)
        } else {
            return nil
        }
    }

    /// Whether it names a server, not a file.
    static func isOne(_ output: String) -> Bool {
        // A URL that is none names no file either.
        do {
            return try ServerOutput(output) != nil
        } catch {
            return true
        }
    }

    /// `cutsFile` remembers how items were put together, `refusedFile` has those that nobody takes; nil where
    /// nothing is kept.
    func sink(_ plan: CrawlPlan, cutsFile: String?, refusedFile: String?) throws(SinkError) -> any Sink {
        let onTrouble = { @Sendable (reason: String?) in
            Terminal.printError("mocra: " + (reason ?? "the sink is accepting items again"))
        }
        switch self {
        case .http(let url):
            var options = HTTPSink.Options()
            options.headerFile = plan.outputSecret
            options.format = plan.outputArray == true ? .array : .lines
            options.allowsPrivate = plan.allowPrivate
            options.caFile = plan.caFile
            options.cutsFile = cutsFile
            options.refusedFile = refusedFile
            return try HTTPSink(url, options: options, onTrouble: onTrouble)
        case .postgres(let table):
            var options = PostgresSink.Options()
            options.table = table
            options.dsnFile = plan.outputSecret
            options.refusedFile = refusedFile
            return try PostgresSink(options: options, onTrouble: onTrouble)
        case .broker(let broker): return try broker.sink(plan, refusedFile: refusedFile, onTrouble: onTrouble)
        }
    }
}
