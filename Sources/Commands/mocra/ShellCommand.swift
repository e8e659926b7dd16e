// `mocra shell`: fetches a page and runs queries on it interactively.
import ArgumentParser
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct ShellCommand: AsyncParsableCommand, BrieflyExplained {
    static let configuration = CommandConfiguration(
        commandName: "shell",
        abstract: "Try selectors on a page interactively.",
        discussion: """
            Fetches the page, then reads one command per line from the terminal or a pipe. `help` lists \
            the commands, which also suggest selectors and show HTML, links, headers and robots.txt rules.

            Example: mocra shell https://docs.example.org/
            Example: echo 'css:h1::text' | mocra shell https://docs.example.org/
            """)

    @Argument(help: ArgumentHelp("The page, as a URL or a domain.", valueName: "url"))
    var url: String
    @OptionGroup(title: "Requests") var session: SessionOptions
    @OptionGroup(title: "Requests") var pages: PageOptions
    @OptionGroup var connection: ConnectionOptions

    static let commonOptions = [
        "--render", "--header", "--cookie-file", "--user-agent", "--proxy", "--allow-private", "--set",
    ]

    func run() async throws {
        let (seed, settings) = (try Seed(page: url), try RequestSettings(connection, session, pages))
        let loader = PageLoader(settings, home: seed.url)
        var page = try await loader.page(seed.marking(Request(seed.url)))
        Self.show(page)
        var isRight = true
        var editor = LineEditor()
        var query = ShellQuery()
        while let line = try editor.next()?.drop(while: \.isWhitespace) {
            let words = line.split(separator: " ", maxSplits: 1, omittingEmptySubsequences: true)
            guard let word = words.first else { continue }
            let rest = words.count > 1 ? String(words[1]) : ""
            do {
                switch word {
                case "quit", "exit": return
                case "fetch":
                    let target = try (try? WebURL(rest, base: page.url)) ?? Seed(argument: rest).url
                    page = try await loader.page(Request(target.withoutCredentials))
                    Self.show(page)
                case "robots": try Self.write([try await robots(rest, page, settings, home: seed.url)])
                default:
                    guard let answer = try query.run(word, rest, line: line, on: page) else {
                        Terminal.printError("unknown command; available commands:\n" + ShellQuery.help)
                        isRight = false
                        continue
                    }
                    try Self.write(answer)
                }
            } catch {
                Terminal.printError((error as? ExitError)?.message ?? "\(error)")
                isRight = false
            }
        }
        // A script needs the exit code to notice a failed command.
        if !isRight, !editor.isInteractive { throw ExitError(ExitError.failed) }
    }

    private static func show(_ page: FixturePage) {
        let type = Response(page).download.typeField ?? "no content type"
        Terminal.printError("\(page.url.href): \(page.status), \(type), \(page.body.count) bytes")
    }

    /// Prints lines. At a terminal, control characters are replaced, so that a page cannot send escape
    /// sequences.
    private static func write(_ lines: [String]) throws {
        var text = lines.map { $0 + "\n" }.joined()
        if isatty(STDOUT_FILENO) == 1 {
            let scalars = text.unicodeScalars.lazy.filter { $0 != "\r" }.map { scalar in
                scalar.properties.generalCategory == .control && scalar != "\n" && scalar != "\t"
                    ? "\u{FFFD}" : scalar
            }
            text = String(String.UnicodeScalarView(scalars))
        }
        try StandardOutput.write(Array(text.utf8))
    }

    private func robots(
        _ text: String, _ page: FixturePage, _ settings: RequestSettings, home: WebURL
    ) async throws -> String {
        let target = text.isEmpty ? page.url : try WebURL(text, base: page.url)
        var settings = settings
        // Usage preferences must not block the fetch of robots.txt, which declares them.
        settings.configuration.usage.purposes = []
        let request = Request(try WebURL(target.origin + "/robots.txt"))
        let file = try await PageLoader(settings, home: home).page(request)
        let userAgent = settings.configuration.download.effectiveUserAgent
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
