import MocraEngine
import MocraFastPath

/// The member `metadata` of a document.
enum DocumentMetadata {
    private static let valueBytesMax: Int = 8_192
    private static let tagsMax: Int = 100
    private static let tags = HTMLSelector(literal: "meta[content]")
    private static let icons = HTMLSelector(literal: "link[rel~=icon i][href]")
    /// Firecrawl's names for `meta` elements.
    private static let tagsByField: KeyValuePairs<String, String> = [
        "keywords": "keywords", "robots": "robots", "generator": "generator", "viewport": "viewport",
        "ogTitle": "og:title", "ogDescription": "og:description", "ogUrl": "og:url", "ogAudio": "og:audio",
        "ogVideo": "og:video", "ogDeterminer": "og:determiner", "ogLocale": "og:locale",
        "modifiedTime": "article:modified_time", "articleTag": "article:tag",
        "articleSection": "article:section", "dcDate": "dc.date", "dcDateCreated": "dc.date.created",
        "dcDescription": "dc.description", "dcSubject": "dc.subject", "dcType": "dc.type",
        "dcTermsAudience": "dcterms.audience", "dcTermsCreated": "dcterms.created",
        "dcTermsKeywords": "dcterms.keywords", "dcTermsSubject": "dcterms.subject",
        "dcTermsType": "dcterms.type",
    ]

    /// In a seed's `meta`: its URL as the caller wrote it.
    static let sourceKey: String = "source"

    /// - Parameter metadata: Nil if the page was not read.
    static func write(
        of response: borrowing Response, _ metadata: PageMetadata?, error: String?,
        to writer: inout JSONWriter
    ) {
        var members: [(name: String, value: String?)] = [
            ("title", response.title ?? (response.isHTML ? nil : metadata?.headline)),
            ("description", metadata?.description), ("language", metadata?.language),
            ("author", metadata?.author), ("publishedTime", metadata?.published),
            ("ogImage", metadata?.image), ("ogSiteName", metadata?.siteName),
            ("canonical", metadata?.canonical), ("contentType", response.download.typeField),
            ("error", error),
        ]
        if metadata != nil, response.isHTML { members += declared(in: response.document) }
        let source = response.parent == nil ? response.meta[sourceKey] : nil
        writer.key("metadata")
        writer.beginObject()
        writer.field("sourceURL", source ?? (response.redirectChain.first ?? response.url).href)
        writer.field("url", response.url.href)
        writer.field("statusCode", response.status)
        for case (let name, let value?) in members {
            writer.field(name, String(decoding: value.utf8.prefix(valueBytesMax), as: UTF8.self))
        }
        writer.endObject()
    }

    /// The members for the page's favicon and `meta` elements. Tag names with a colon, such as `og:title`,
    /// are also added unchanged, since they cannot collide with other members.
    private static func declared(in document: HTMLDocument) -> [(name: String, value: String?)] {
        var values: [String: String] = [:]
        for tag in document.css(tags).prefix(tagsMax) {
            guard let name = (tag["property"] ?? tag["name"])?.lowercased(), name.utf8.count <= 100,
                values[name] == nil, let content = tag["content"], !content.isEmpty
            else { continue }
            values[name] = content
        }
        var members: [(name: String, value: String?)] = [("favicon", document.css(icons).urls.first?.href)]
        for (field, tag) in tagsByField { members.append((field, values[tag])) }
        for name in values.keys.sorted() where name.contains(":") { members.append((name, values[name])) }
        return members
    }
}
