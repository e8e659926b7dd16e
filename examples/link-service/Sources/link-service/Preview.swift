import Hummingbird

/// What a chat shows for a link. It reads UTF-8 with patterns; `MocraEngine` has a full HTML parser.
struct Preview: ResponseEncodable {
    let url: String
    let title: String?
    let description: String?

    init(url: String, html bytes: [UInt8]) {
        let html = String(decoding: bytes, as: UTF8.self)
        var meta: [String: Substring] = [:]
        for tag in html.matches(of: /<meta\s[^<>]*>/.ignoresCase()) {
            guard let name = tag.0.firstMatch(of: /\s(?:name|property)="([^"]*)"/),
                let content = tag.0.firstMatch(of: /\scontent="([^"]*)"/)
            else { continue }
            meta[name.1.lowercased()] = content.1
        }
        self.url = url
        title = (meta["og:title"] ?? html.firstMatch(of: /<title[^<>]*>([^<]*)/.ignoresCase())?.1).map(
            Self.text)
        description = (meta["og:description"] ?? meta["description"]).map(Self.text)
    }

    private static func text(_ source: Substring) -> String {
        let references = [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&#39;", "'"), ("&amp;", "&")]
        let words = source.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        return references.reduce(words) { $0.replacing($1.0, with: $1.1) }
    }
}
