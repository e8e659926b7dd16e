import ArgumentParser
internal import Foundation
package import MocraEngine

/// The options for main content, which `crawl` and `replay` share.
package struct ContentOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            """
            Add each page's main content: text, markdown or html, with its metadata and a hash. PDFs need \
            pdftotext, and DOCX, ODT and EPUB files need pandoc.
            """, valueName: "format"))
    var content: String?
    @Flag(help: "Keep navigation, footers and the like in the content.")
    var wholePage = false
    @Flag(help: "Favour precision: leave doubtful text out of the content, at the risk of losing some.")
    var precise: Bool = false
    @Flag(help: "Write no item for a page whose content an earlier page had.")
    var dropDuplicates = false
    @Option(
        help: ArgumentHelp(
            "Also write each page to a .md file with front matter. Implies --content markdown.",
            valueName: "directory"))
    var markdownDir: String?
    @Flag(help: "Point the links between the files of --markdown-dir to those files, when the crawl ends.")
    var localLinks: Bool = false
    @Flag(help: "Detect each page's language from its text, for items and WARC files. Needs libcld2.")
    var detectLanguage: Bool = false
    @Flag(help: "Add each HTML page's links as outlinks, with their absolute URL, anchor text and rel.")
    var links: Bool = false
    @Flag(
        help: """
            Write items for pages marked noindex too, for a site's audit. robots.txt and nofollow still \
            apply. Refused with a usage purpose.
            """)
    var keepNoindex: Bool = false

    package init() {}

    package func validate() throws { try LocalPath.check(["--markdown-dir": markdownDir]) }

    package func apply(to crawl: inout CrawlPlan) {
        crawl.content = plan
        crawl.detectsLanguage = detectLanguage ? true : nil
        crawl.writesLinks = links ? true : nil
        crawl.keepsNoindex = keepNoindex ? true : nil
    }

    /// Nil if no option about content was given.
    private var plan: ContentPlan? {
        let plan = ContentPlan(
            format: content ?? markdownDir.map { _ in ContentFormat.markdown.description },
            isWholePage: wholePage, isPrecise: precise ? true : nil,
            dropsDuplicates: dropDuplicates,
            markdownDirectory: markdownDir.map { URL(fileURLWithPath: $0).path },
            localLinks: localLinks ? true : nil)
        return plan == ContentPlan() ? nil : plan
    }
}

/// What a crawl stores of `ContentOptions`.
package struct ContentPlan: Codable, Equatable {
    var format: String?
    var isWholePage = false
    /// Nil if it is off, as in the plans of older versions.
    var isPrecise: Bool?
    var dropsDuplicates = false
    var markdownDirectory: String?
    /// Nil if it is off.
    var localLinks: Bool?

    /// The folder whose files are to link to each other.
    package var linkedFolder: String? { localLinks == true ? markdownDirectory : nil }

    /// Whether a page's result can depend on the pages before it.
    package var dependsOnOrder: Bool { dropsDuplicates || markdownDirectory != nil }

    /// Returns the content settings for a site crawl.
    ///
    /// - Parameter index: Detects duplicate content. Nil if the result is only inspected.
    func content(index: SiteIndex?) throws -> SiteContent {
        guard localLinks != true || markdownDirectory.map({ FilePaths.urlScheme(of: $0) == nil }) == true
        else {
            throw ExitError(
                ExitError.wrongUse, "--local-links requires --markdown-dir with a local directory")
        }
        guard let format else {
            let flag = isWholePage ? "--whole-page" : isPrecise == true ? "--precise" : "--drop-duplicates"
            throw ExitError(ExitError.wrongUse, "\(flag) requires --content")
        }
        var content = SiteContent(format: try ContentFormat(option: format))
        guard markdownDirectory == nil || content.format == .markdown else {
            throw ExitError(ExitError.wrongUse, "--markdown-dir cannot be combined with --content \(format)")
        }
        content.extent = try ContentExtent(wholePageFlag: isWholePage, preciseFlag: isPrecise == true)
        content.markdownDirectory = markdownDirectory
        if dropsDuplicates { content.duplicates = index }
        return content
    }
}

extension ContentExtent {
    package init(wholePageFlag: Bool, preciseFlag: Bool) throws {
        guard !(wholePageFlag && preciseFlag) else {
            throw ExitError(ExitError.wrongUse, "--precise cannot be combined with --whole-page")
        }
        self.init(isWholePage: wholePageFlag, isPrecise: preciseFlag)
    }
}

extension ContentFormat {
    /// Reads the value of `--content`.
    package init(option: String) throws {
        guard let format = ContentFormat(name: option) else {
            throw ExitError(
                ExitError.wrongUse,
                "--content: found \(option.debugDescription), accepted: text, markdown, html"
            )
        }
        self = format
    }
}
