import ArgumentParser
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct ScrapeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "scrape",
        abstract: "Print one page's main content as Markdown.",
        discussion: """
            Follows redirects, and does not read robots.txt. PDFs need pdftotext, and DOCX, ODT and EPUB \
            files need pandoc. Exits with code 1 if the page fails or has no content, and with 4 if it is \
            incomplete.

            Example: mocra scrape https://docs.example.org/page > page.md
            """)

    @Argument(help: ArgumentHelp("The page or document.", valueName: "url"))
    var url: String
    @Option(help: ArgumentHelp("The format: markdown, text or html.", valueName: "format"))
    var content = ContentFormat.markdown.description
    @Flag(help: "Keep navigation, footers and the like.")
    var wholePage = false
    @Flag(help: "Print the URL and the page's metadata first, as YAML.")
    var frontMatter = false
    @OptionGroup var options: PageOptions

    func run() async throws {
        let format = try ContentFormat(option: content)
        let fetcher = try options.fetcher()
        let response = Response(try await options.page(url, fetcher))
        await fetcher.shutdown()
        let place = response.url.withoutCredentials
        guard response.isSuccess else {
            throw Ending(Ending.failed, "\(place.href): the server returned status \(response.status)")
        }
        let page: PageContent
        do throws(ContentError) {
            page = try await response.content(format, wholePage: wholePage)
        } catch {
            throw Ending(Ending.failed, "\(place.href): \(error)")
        }
        guard !page.body.isEmpty else {
            let reason = wholePage ? "the page has no text" : "no main content was found; try --whole-page"
            throw Ending(Ending.failed, "\(place.href): \(reason)")
        }
        var bytes = Array(
            (frontMatter ? page.withFrontMatter(url: place, title: response.title) : page.body).utf8)
        if bytes.last != UInt8(ascii: "\n") { bytes.append(UInt8(ascii: "\n")) }
        try StandardOutput.write(bytes)
        if page.isDoubtful {
            Terminal.printError(
                "mocra: warning: the main content leaves out code or much text; to keep it, use --whole-page")
        }
        if response.isTruncated || page.isTruncated {
            throw Ending(
                Ending.limited, "\(place.href): the page is truncated or too large, so its end is missing")
        }
    }
}
