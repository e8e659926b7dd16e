import ArgumentParser
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct ScrapeCommand: AsyncParsableCommand, BrieflyExplained {
    static let configuration = CommandConfiguration(
        commandName: "scrape",
        abstract: "Print one page's main content as Markdown.",
        discussion: """
            Gives the content and warnings that the scrape API gives, but does not obey robots.txt. PDFs \
            need pdftotext, and DOCX, ODT and EPUB files need pandoc. Exits with code 1 if the page fails or \
            has no content, and with 4 if it is incomplete.

            Example: mocra scrape https://docs.example.org/page > page.md
            """)

    @Argument(help: ArgumentHelp("The page or document, as a URL or a domain.", valueName: "url"))
    var url: String
    @Option(help: ArgumentHelp("Print markdown, text or html.", valueName: "format"))
    var content = ContentFormat.markdown.description
    @Flag(help: "Keep navigation, footers and the like.")
    var wholePage = false
    @Flag(help: "Favour precision: leave doubtful text out of the content, at the risk of losing some.")
    var precise: Bool = false
    @Flag(help: "Print the URL and the page's metadata first, as YAML.")
    var frontMatter = false
    @OptionGroup(title: "Requests") var session: SessionOptions
    @OptionGroup(title: "Requests") var pages: PageOptions
    @OptionGroup var connection: ConnectionOptions

    static let commonOptions = [
        "--content", "--whole-page", "--front-matter", "--render", "--header", "--cookie-file",
        "--user-agent",
        "--proxy", "--allow-private", "--set",
    ]

    private struct Page: Sendable {
        let url: WebURL
        let title: String?
        let isTruncated: Bool
        let content: Result<PageContent, ExitError>
    }

    func run() async throws {
        let (format, seed) = (try ContentFormat(option: content), try Seed(page: url))
        let loader = PageLoader(try RequestSettings(connection, session, pages), home: seed.url)
        let extent = try ContentExtent(wholePageFlag: wholePage, preciseFlag: precise)
        let options = ScrapedContent.Options(extent, PageLoader.remedies)
        let (page, warnings) = try await loader.load(seed.marking(Request(seed.url)), .content) {
            Self.read($0, as: format, options, &$1)
        }
        // Print the warnings first, since they may explain why there is no content.
        for warning in warnings { Terminal.printError("mocra: warning: \(warning)") }
        let content = try page.content.get()
        var bytes = Array(
            (frontMatter ? content.withFrontMatter(url: page.url, title: page.title) : content.body).utf8)
        if bytes.last != UInt8(ascii: "\n") { bytes.append(UInt8(ascii: "\n")) }
        try StandardOutput.write(bytes)
        if page.isTruncated || content.isTruncated {
            throw ExitError(
                ExitError.limited,
                "\(page.url.href): the page is truncated or too large, so its end is missing")
        }
    }

    private static func read(
        _ response: borrowing Response, as format: ContentFormat, _ options: ScrapedContent.Options,
        _ output: inout NodeOutput
    ) -> Page {
        let url = response.url
        func failure(_ reason: String) -> Result<PageContent, ExitError> {
            .failure(ExitError(ExitError.failed, "\(url.href): \(reason)"))
        }
        var content = failure("the server returned status \(response.status)")
        if response.isBodySkipped {
            content = failure("the response is too large (download_config.max_response_size)")
        } else if response.isSuccess {
            do throws(ContentError) {
                let text = try ScrapedContent(response, as: format, options)
                let isEmpty = text.content.body.isEmpty
                content = isEmpty ? failure(text.gap ?? "the page has no text") : .success(text.content)
                if !isEmpty, let gap = text.gap { output.warn(ScrapedContent.warning(gap, at: url)) }
            } catch {
                content = failure("\(error)")
            }
        }
        return Page(url: url, title: response.title, isTruncated: response.isTruncated, content: content)
    }
}
