/// What a page states about itself. Each value is one line of at most 2,048 bytes.
package struct StatedMetadata: Sendable {
    package let headline: String?
    package let author: String?
    /// ISO 8601: YYYY-MM-DD, followed by the time if the page states one.
    package let published: String?
    package let language: String?
    package let description: String?
    package let siteName: String?
    /// These two are URLs as the page has them.
    package let canonical: String?
    package let image: String?
}

extension PageTree {
    /// Reads JSON-LD, Open Graph and the page itself. `keep` is the mask of its main content, which most
    /// pages do not need.
    package func metadata(keep: @escaping @autoclosure () -> [UInt8], url: String) -> StatedMetadata {
        let main = MainContent(keep)
        var facts = DeclaredFacts(self)
        let url = Array(url.utf8)
        var rest = url.span.drop { $0 != "/" }
        _ = rest.take("//")
        let host = rest.prefix { $0 != "/" }
        let path = rest.dropFirst(host.count).prefix { $0 != "?" && $0 != "#" }
        let siteName = facts[.siteName]
        let site = Site(name: siteName.span, host: host)
        let headline = HeadlineChooser.choose(in: self, main: main, site: site, facts: facts)
        facts.set(.headline, to: headline.text, .definitive)
        BylineSearch.run(in: self, main: main, heading: headline.heading, site: site, facts: &facts)
        // The date of the last change stands in if the page states no other.
        if facts[.published].isEmpty {
            facts.set(.published, to: PageDate(in: path)?.text ?? facts[.modified], .weak)
        }
        func text(_ fact: DeclaredFacts.Fact) -> String? {
            facts[fact].isEmpty ? nil : String(decoding: facts[fact], as: UTF8.self)
        }
        return StatedMetadata(
            headline: text(.headline), author: text(.author), published: text(.published),
            language: text(.language),
            description: text(.description), siteName: text(.siteName), canonical: text(.canonical),
            image: text(.image))
    }
}

/// A page's main content. Selecting it costs several times as much as the metadata, so ask this last.
final class MainContent {
    private let select: () -> [UInt8]
    private lazy var mask = select()

    init(_ select: @escaping () -> [UInt8]) { self.select = select }

    func has(_ node: Node) -> Bool { mask[Int(node)] != 0 }
}

/// The site that a page belongs to.
struct Site: ~Escapable {
    private let name: Bytes
    private let host: Bytes

    @_lifetime(copy name, copy host)
    init(name: Bytes, host: Bytes) {
        self.name = name
        self.host = host
    }

    /// Whether a text is the site's declared name, or spells part of its host name as "The Example" does of
    /// theexample.org.
    func isNamed(by text: Bytes) -> Bool {
        if text.hasSameWords(as: name) { return true }
        var letters = [63 of UInt8](repeating: 0)
        var count = 0
        for at in text.indices where text[at].isAlphanumeric || text[at] == "." {
            guard count < letters.count else { return false }
            letters[count] = text[at].lowercased
            count += 1
        }
        return count >= 3 && count * 2 > text.count && host.firstIndex(of: letters.span.prefix(count)) != nil
    }
}
