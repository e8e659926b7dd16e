import ArgumentParser
internal import MocraEngine

/// The option for metrics. It belongs to the process, so a crawl does not store it.
struct MetricsOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Serve Prometheus metrics at /metrics, on 127.0.0.1 unless a host is given. A resume needs the"
                + " flag again.", valueName: "[host:]port"))
    var metrics: String?

    /// Starts the server, which lasts as long as the process.
    func serve(isQuiet: Bool) throws {
        guard let text = metrics else { return }
        guard let address = HostAndPort(text.contains(":") ? text : "127.0.0.1:" + text) else {
            throw ExitError(
                ExitError.wrongUse,
                "--metrics: found \(text.debugDescription), accepted: PORT, HOST:PORT or [IPv6]:PORT")
        }
        let server = try MetricsServer(address)
        let metrics = CrawlMetrics.shared
        server.start { metrics.text }
        // Only this line tells which port the system has chosen.
        if !isQuiet || address.port == 0 { Terminal.printError("mocra: metrics are at \(server.url)") }
    }
}
