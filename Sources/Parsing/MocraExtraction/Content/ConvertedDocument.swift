internal import MocraContent
package import MocraFastPath

/// A PDF or office document as HTML.
package struct ConvertedDocument: Sendable {
    private let html: String
    private let titleSelector: String
    private var pageCount = 0
    private var textlessPageCount = 0

    var isScanned: Bool { pageCount == textlessPageCount }

    /// From the output of `pdftotext -bbox-layout`.
    init(pdfLayout layout: [UInt8]) {
        let text = PDFText(layout: layout.span)
        html = text.html
        titleSelector = "title::text"
        pageCount = text.pageCount
        textlessPageCount = text.textlessPageCount
    }

    /// From the output of `pandoc --standalone`, which invents a `title` element where there is no title.
    init(pandocHTML bytes: [UInt8]) {
        html = String(decoding: bytes, as: UTF8.self)
        titleSelector = "#title-block-header > h1"
    }

    package func content(as format: ContentFormat, url: WebURL) -> PageContent {
        let document = HTMLDocument(html, url: url)
        // Images are members of the document's archive, and have no URL.
        let images = TagFilter(excluded: try? HTMLSelector("img"))
        var content = document.content(as: format, .wholePage, tags: images)
        content.metadata = PageMetadata(headline: document.css(titleSelector).texts.first)
        content.pageCount = pageCount
        content.textlessPageCount = textlessPageCount
        return content
    }
}
