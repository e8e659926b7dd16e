// `mocra why`: explains what happened to a URL in a persistent crawl, even while it runs.
import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct WhyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "why",
        abstract: "Explain what happened to a URL in a crawl.",
        discussion: """
            Shows where the URL was found, when it was fetched, or why it was skipped. Reads the state \
            directory, even while the crawl runs, or queries a node.

            Example: mocra why https://docs.example.org/private/ --state .mocra/docs.example.org
            Example: mocra why https://docs.example.org/private/ --api http://127.0.0.1:8080
            """)

    @Argument(help: ArgumentHelp("The URL.", valueName: "url"))
    var url: String
    @Option(
        help: ArgumentHelp(
            "The crawl's directory (default: .mocra/HOST of the URL).", valueName: "directory"))
    var state: String?
    @OptionGroup var node: NodeAddress
    @Flag(help: "Print JSON, one object per module that found the URL.")
    var json = false

    func run() async throws {
        let url = try (try? WebURL(self.url)) ?? Seed(argument: self.url).url
        if state == nil, node.isGiven { return try await askNode(url) }
        let path = try StatePath.find(state, near: [url])
        let histories: [URLHistory]
        var seedsUnread = 0
        do {
            let run = try StoredRun(reading: path)
            histories = try run.history(of: url)
            if histories.isEmpty, let files = try CrawlState.plan(in: path)?.seedFiles {
                seedsUnread = try run.unreadSeedCount(of: files)
            }
            await run.close()
        } catch let error as StoreError {
            throw ExitError(error.exitCode, error.description)
        }
        guard seedsUnread == 0 else {
            throw ExitError(
                ExitError.failed,
                "\(url.href): not found so far, but the crawl has not read its whole seed list (unread seeds:"
                    + " \(seedsUnread)); if it has stopped, resume with `mocra crawl --resume \(path)`")
        }
        guard !histories.isEmpty else {
            throw ExitError(
                ExitError.failed, "\(url.href): never found by the crawl in \(path) in this exact form")
        }
        for history in histories {
            if json {
                var writer = JSONWriter()
                writer.value(history)
                print(String(decoding: writer.bytes, as: UTF8.self))
            } else {
                print(history.text())
            }
        }
    }
}

extension WhyCommand {
    private func askNode(_ url: WebURL) async throws {
        var query = URLComponents()
        query.queryItems = [URLQueryItem(name: "url", value: url.href)]
        // The server decodes a plus in a query as a space.
        let text = (query.percentEncodedQuery ?? "").replacing("+", with: "%2B")
        let answer = try await node.ask("/why?" + text)
        for run in answer["runs"].list {
            if json {
                for history in run["histories"].list { history.printRaw() }
            } else {
                print("run \(run["run"].text ?? "")")
                for line in run["texts"].list.compactMap(\.lines).joined() { print(line) }
            }
        }
    }
}
