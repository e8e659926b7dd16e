// `mocra why`: what a kept crawl knows of a URL, also while it runs.
import ArgumentParser
internal import Foundation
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
        let url: WebURL
        do throws(MocraFastPath.URLError) {
            url = try WebURL(self.url)
        } catch {
            throw Ending(Ending.wrongUse, Redaction.describe(error, in: self.url))
        }
        if state == nil, node.isGiven { return try await askNode(url) }
        let path = try StatePath.find(state, near: [url])
        let histories: [URLHistory]
        var seedsUnread = 0
        do {
            let run = try KeptRun(reading: path)
            histories = try run.history(of: url)
            if histories.isEmpty, let files = try CrawlState.plan(in: path)?.seedFiles {
                seedsUnread = try run.unreadSeedCount(of: files)
            }
            await run.close()
        } catch let error as StoreError {
            throw Ending(error.exitCode, error.description)
        }
        guard seedsUnread == 0 else {
            throw Ending(
                Ending.failed,
                "\(url.href): not found so far, but the crawl has not read its whole seed list (unread seeds:"
                    + " \(seedsUnread)); if it has stopped, resume with `mocra crawl --resume \(path)`")
        }
        guard !histories.isEmpty else {
            throw Ending(
                Ending.failed, "\(url.href): never found by the crawl in \(path) in this exact form")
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
        // A plus stands for a space where a form is read.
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

/// Which state directory is meant.
enum StatePath {
    /// The one that is named; else that of one of `urls`; else the only one in `.mocra`. Of a crawl that
    /// comes again at times, its last run.
    static func find(_ named: String?, near urls: [WebURL] = []) throws -> String {
        if let named {
            if let path = CrawlState.newest(in: named) { return path }
            guard !RunDirectory(named).isShared else {
                throw Ending(
                    Ending.wrongUse,
                    "\(named) links to a node's store that is not there: to copy a run out of its data"
                        + " directory, use `mocra backup snapshot`")
            }
            guard !FileManager.default.fileExists(atPath: RunDirectory(named).shardedMarkerPath) else {
                throw Ending(
                    Ending.wrongUse,
                    "\(named) has only the output of a sharded run: read its state through a node's API, with"
                        + " GET /why, /dlq/messages or /runs/ID/logs")
            }
            let isNode = FileManager.default.fileExists(atPath: named + "/runs")
            let hint = isNode ? "it is a node's data directory, so use --state \(named)/runs/ID" : known
            throw Ending(Ending.wrongUse, "no crawl is stored in \(named): \(hint)")
        }
        if let path = CrawlState.defaultPath(urls).flatMap(CrawlState.newest) { return path }
        let all = CrawlState.all()
        if all.count == 1, let path = CrawlState.newest(in: all[0]) { return path }
        throw Ending(Ending.wrongUse, "which crawl? Name its directory with --state DIR (\(known))")
    }

    /// What there is to choose from.
    static var known: String {
        let all = CrawlState.all()
        return all.isEmpty ? "there is none in .mocra" : ".mocra contains \(all.joined(separator: ", "))"
    }
}
