import ArgumentParser
internal import MocraCrawlCommand

/// The two commands that `make run` needs. They build without the node and the cluster.
struct Mini: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mocra-mini", abstract: "Crawl websites. For all other commands, run make build.",
        subcommands: [CrawlCommand.self, DemoSiteCommand.self])
}

@main
enum Main {
    static func main() async { await Program.run(Mini.self) }
}
