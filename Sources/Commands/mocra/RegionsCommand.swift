import ArgumentParser
internal import MocraCrawlCommand

struct RegionsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "regions", abstract: "Show the health and totals of all regions.",
        discussion: """
            Exits with 1 if a region is unreachable or down.

            Example: mocra regions
            """)

    @OptionGroup var node: NodeOptions

    func run() async throws {
        let answer = try await node.address.ask("/regions", isSlow: true)
        let regions = answer["regions"].list
        if node.json {
            answer.printRaw()
        } else {
            for region in regions { print(Self.line(region)) }
            let missing = answer["unreachable"].texts.joined(separator: ", ")
            print("total  \(answer["totals"].usageLine)" + (missing.isEmpty ? "" : "; without \(missing)"))
        }
        if regions.contains(where: { ["down", "unreachable"].contains($0["status"].text) }) {
            throw ExitError(ExitError.failed)
        }
    }

    private static func line(_ region: NodeAnswer) -> String {
        let start = "\(region["region"].text ?? "")  \(region["status"].text ?? "")"
        if let error = region["error"].text { return "\(start)  \(error)" }
        let totals = region["totals"].isObject ? region["totals"].usageLine : "no totals"
        return "\(start)  \(region["live_nodes"].count) of \(region["nodes"].count) nodes live, \(totals)"
    }
}
