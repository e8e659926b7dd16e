/// Reads schema.org metadata from JSON-LD.
struct LinkedDataReader: ~Copyable {
    private static let authorsMax = 16
    private static let stringBytesMax = 4096
    private static let nestingMax = 4

    private let json: LinkedData
    /// Following a reference searches the whole script, so these limits keep the cost linear.
    private var entitiesLeft = 64
    private var referencesLeft = 32

    /// Invalid JSON is ignored.
    static func read(_ script: Bytes, into facts: inout DeclaredFacts) {
        guard let json = LinkedData(script) else { return }
        var reader = LinkedDataReader(json: json)
        reader.read(entities: 0, depth: 0, into: &facts)
    }

    private mutating func read(entities value: Int, depth: Int, into facts: inout DeclaredFacts) {
        guard depth <= Self.nestingMax, entitiesLeft > 0 else { return }
        if json.isArray(value) {
            var element = value + 1
            while element < json.end(of: value) {
                read(entities: element, depth: depth + 1, into: &facts)
                element = json.end(of: element)
            }
            return
        }
        entitiesLeft -= 1
        let type = json.source(json.member("@type", of: value)).array
        read(entity: value, type: type.span, into: &facts)
        if let graph = json.member("@graph", of: value) {
            read(entities: graph, depth: depth + 1, into: &facts)
        }
        // The main entities of an FAQPage are its questions, not the page's subject.
        if let main = json.member("mainEntity", of: value), json.isObject(main),
            !type.span.contains("faqpage")
        {
            read(entities: main, depth: depth + 1, into: &facts)
        }
    }

    private mutating func read(entity: Int, type: Bytes, into facts: inout DeclaredFacts) {
        func offer(
            _ name: StaticString, _ part: StaticString = "@value", as fact: DeclaredFacts.Fact,
            _ rank: DeclaredFacts.Rank
        ) {
            guard rank > facts.rank(of: fact), let value = json.member(name, of: entity) else { return }
            let text = text(of: value, part: part)
            facts.offer(text, as: fact, rank)
        }
        if type.contains("website") { offer("name", as: .siteName, .linkedWork) }
        guard let rank = Self.rank(ofType: type) else { return }
        let isNamed =
            json.member("headline", of: entity) == nil ? rank == .linkedWork || type.equals("product") : false
        offer(isNamed ? "name" : "headline", as: .headline, rank)
        if rank > facts.rank(of: .author), let list = json.member("author", of: entity) {
            let names = authors(in: list)
            if !names.isEmpty { facts.set(.author, to: names, rank) }
        }
        offer("datePublished", as: .published, rank)
        offer("dateCreated", as: .published, rank)
        offer("uploadDate", as: .modified, .weak)
        offer("dateModified", as: .modified, rank)
        offer("inLanguage", "alternateName", as: .language, rank)
        offer("description", as: .description, rank)
        offer("publisher", "name", as: .siteName, .linkedPage)
        offer("image", "url", as: .image, rank)
    }

    /// An article or the like outranks the page that carries it. Other types, such as Person, describe
    /// neither.
    private static func rank(ofType type: Bytes) -> DeclaredFacts.Rank? {
        if type.contains(anyOf: [
            "article", "blogposting", "forumposting", "mediaposting", "question", "recipe", "report",
        ]) {
            return .linkedWork
        }
        if type.contains(anyOf: ["page", "product", "review", "howto", "creativework", "blog"]) {
            return .linkedPage
        }
        return type.contains("videoobject") ? .weak : nil
    }

    private mutating func authors(in list: Int) -> [UInt8] {
        var names = ShortText()
        var author = json.isArray(list) ? list + 1 : list
        for _ in 0..<Self.authorsMax where author < json.end(of: list) {
            let byline = text(of: author, part: "name")
            let name = byline.span.authorNames()
            author = json.end(of: author)
            guard !name.isEmpty, name.overlap(with: names.span) < 100 else { continue }
            if !names.span.isEmpty { names.append(Bytes(", ")) }
            names.append(name)
        }
        return names.span.array
    }

    /// Reads a string, or the member `part` of an object or of the object it refers to. A list gives its
    /// first.
    private mutating func text(of value: Int, part: StaticString) -> ShortText {
        var value = first(of: value)
        if let object = value, json.isObject(object) {
            var member = json.member(part, of: object)
            if member == nil { member = referencedMember(part, of: object) }
            value = first(of: member)
        }
        guard let value, json.isString(value), json.source(value).count <= Self.stringBytesMax else {
            return ShortText()
        }
        // Publishers often escape these strings as HTML too.
        let decoded = json.decoded(value)
        return ShortText(value: decoded.span)
    }

    private func first(of value: Int?) -> Int? {
        guard let value, json.isArray(value) else { return value }
        return value + 1 < json.end(of: value) ? value + 1 : nil
    }

    /// A member of the object that has this one's `@id`.
    private mutating func referencedMember(_ name: StaticString, of object: Int) -> Int? {
        let wanted = json.member("@id", of: object)
        guard referencesLeft > 0, !json.source(wanted).isEmpty else { return nil }
        referencesLeft -= 1
        for other in 0..<json.count {
            guard let identifier = json.member("@id", of: other), json.isString(identifier),
                json.source(identifier).isIdentical(with: json.source(wanted)),
                let value = json.member(name, of: other)
            else { continue }
            return value
        }
        return nil
    }
}
