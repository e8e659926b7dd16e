import ArgumentParser
internal import MocraCrawlCommand
internal import MocraEngine

struct DomainExport: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "export", abstract: "Print all domains as a ranked seed list, in CSV.",
        discussion: """
            `mocra crawl --from` reads the list with its ranks. Domains with equal values share a rank.

            Example: mocra domains export > ranked.csv
            """)

    private static let bufferBytes: Int = 64 << 10

    @Option(
        help: ArgumentHelp(
            "Rank by weight, pages, queued or deferred. A crawl without weights is ranked by pages.",
            valueName: "column"))
    var sort: String = "weight"
    @Option(name: .customLong("run"), help: DomainsCommand.runHelp)
    var runID: String?
    @OptionGroup var crawl: SteeredCrawl

    func run() async throws {
        var bytes = Array("rank,domain,weight,pages,queued,deferred\n".utf8)
        var failure: (any Error)?
        try await crawl.forEachDomain(run: runID, by: try DomainOrder(option: sort)) { rank, each in
            let weight = each.weight.map { "\($0)" } ?? ""
            let counts = "\(each.pages),\(each.queued),\(each.deferred)"
            bytes += "\(rank),\(Self.cell(each.domain)),\(weight),\(counts)\n".utf8
            guard bytes.count >= Self.bufferBytes else { return true }
            do {
                try StandardOutput.write(exchange(&bytes, with: []))
            } catch {
                failure = error
            }
            return failure == nil
        }
        if let failure { throw failure }
        try StandardOutput.write(bytes)
    }

    /// The URL Standard allows commas and quotes in a host.
    private static func cell(_ domain: String) -> String {
        guard domain.utf8.contains(where: ",\"".utf8.contains) else { return domain }
        return "\"" + domain.replacing("\"", with: "\"\"") + "\""
    }
}
