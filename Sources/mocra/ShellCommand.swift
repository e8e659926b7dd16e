// `mocra shell`: one page, and questions about it, line by line.
import ArgumentParser
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct ShellCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "shell",
        abstract: "Try selectors on a page interactively.",
        discussion: """
            Fetches the page, then reads one command per line from the terminal or a pipe. `help` lists \
            the commands, which also show links, headers and robots.txt rules.

            Example: mocra shell https://docs.example.org/
            Example: echo 'css h1::text' | mocra shell https://docs.example.org/
            """)

    @Argument(help: ArgumentHelp("URL of the page.", valueName: "url"))
    var url: String
    @Option(
        help: ArgumentHelp("User agent for robots.txt rules (default: mocra).", valueName: "name"))
    var userAgent = "mocra"
    @OptionGroup var options: PageOptions

    private static let help = """
        css SELECTOR     print the matches; the selector may end in ::text or ::attr(NAME)
        xpath EXPRESSION, json PATH, regex PATTERN
        title, text, links, headers, source
        robots [URL]     check whether robots.txt allows this page or the URL
        fetch URL        load another page; the URL may be relative
        quit
        """

    func run() async throws {
        let fetcher = try options.fetcher()
        do {
            try await run(fetcher)
        } catch {
            await fetcher.shutdown()
            throw error
        }
        await fetcher.shutdown()
    }

    private func run(_ fetcher: Fetcher) async throws {
        let isInteractive = isatty(STDIN_FILENO) == 1
        var page = try await options.page(url, fetcher)
        // Whoever it redirected to gets none of its header fields.
        let home = try WebURL(url).origin
        Self.show(page)
        var isRight = true
        while true {
            if isInteractive { try StandardOutput.write(Array("> ".utf8)) }
            guard let line = readLine() else { break }
            let words = line.split(separator: " ", maxSplits: 1, omittingEmptySubsequences: true)
            guard let word = words.first else { continue }
            let rest = words.count > 1 ? String(words[1]) : ""
            do {
                switch word {
                case "quit", "exit": return
                case "fetch":
                    let target = try? WebURL(rest, base: page.url)
                    page = try await options.page(target?.href ?? rest, fetcher, home: home)
                    Self.show(page)
                case "robots": print(try await robots(rest, page, fetcher, home))
                default:
                    guard let answer = try Self.answer(word, rest, page) else {
                        Terminal.printError("unknown command; available commands:\n" + Self.help)
                        isRight = false
                        continue
                    }
                    for line in answer { print(line) }
                }
            } catch {
                Terminal.printError((error as? Ending)?.message ?? "\(error)")
                isRight = false
            }
        }
        // A script is to know.
        if !isRight, !isInteractive { throw Ending(Ending.failed) }
    }

    private static func show(_ page: FixturePage) {
        let type = Response(page).header("content-type") ?? "no content type"
        Terminal.printError("\(page.url.href): \(page.status), \(type), \(page.body.count) bytes")
    }

    /// The lines that answer a question; nil for one that there is not.
    private static func answer(_ word: Substring, _ rest: String, _ page: FixturePage) throws -> [String]? {
        let response = Response(page)
        let found: [String]
        switch word {
        case "css": found = response.css(rest).texts
        case "xpath": found = response.xpath(rest).texts
        case "json": found = response.json(rest).texts
        case "regex": found = response.regex(rest).texts
        case "title": return [response.title ?? ""]
        case "text": return [response.css("body").texts.first ?? response.text()]
        case "source": return [response.text()]
        case "links": return response.links().map(\.url.href)
        case "headers": return page.headers.map { "\($0.name): \($0.value)" }
        case "help": return [help]
        default: return nil
        }
        if let fault = response.searchFault { throw Ending(Ending.failed, fault.description) }
        if found.isEmpty { Terminal.printError("nothing matches") }
        return found
    }

    private func robots(
        _ text: String, _ page: FixturePage, _ fetcher: Fetcher, _ home: String
    ) async throws -> String {
        let target = text.isEmpty ? page.url : try WebURL(text, base: page.url)
        let file = try await options.page(target.origin + "/robots.txt", fetcher, home: home)
        switch file.status {
        case 200..<300:
            let rules = RobotsRules.parse(file.body.span, productToken: userAgent)
            let delay = rules.crawlDelay.map { "; Crawl-delay is \($0)" } ?? ""
            return "\(target.href): \(rules.allows(target.requestTarget) ? "allowed" : "disallowed")\(delay)"
        case 400..<500: return "\(target.href): allowed, since there is no robots.txt (\(file.status))"
        default: return "\(target.href): not allowed while robots.txt fails (\(file.status))"
        }
    }
}
