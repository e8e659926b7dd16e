// Reduces a byline to the names in it.

extension Span<UInt8> {
    /// Empty if the byline has none.
    @_lifetime(copy self)
    func authorNames() -> Bytes {
        let bytesMax = 200
        let wordsMax = 16
        guard count <= bytesMax else { return Bytes() }
        let names = extracting(afterLead(language: Bytes(), isByline: true)).withoutTrailer().trimmed(
            of: " ,:|-/")
        guard (1...wordsMax).contains(names.wordCount),
            !names.contains(anyOf: ["://", "{{", "rights reserved"]),
            !names.hasPrefix("www."), !names.trimmed(of: "0123456789 .").isEmpty
        else { return Bytes() }
        switch names {
        case "null", "undefined", "unknown", "none", "posted", "about the author", "name", "via", "login",
            "log in",
            "sign in", "register", "profile", "my account", "default":
            return Bytes()
        default: return names
        }
    }

    /// The length of the words such as "Written by" or "Autor:" that begin a text in the page's language, or
    /// 0.
    func leadLength(language: Bytes) -> Int {
        let rest = afterLead(language: language, isByline: false)
        return rest.isEmpty ? count : rest.lowerBound
    }

    /// `isByline` is set if the markup declares the text to be a byline.
    private func afterLead(language: Bytes, isByline: Bool) -> Range<Int> {
        var lead = firstWord()
        var start = 0
        if lead.isParticiple, self[orZero: lead.count] == " " {
            start = lead.count + 1
            lead = dropFirst(start).firstWord()
        }
        if let languages = lead.languagesAsLead, let rest = afterColon(at: start + lead.count) {
            if languages.utf8CodeUnitCount == 0 || start > 0 { return rest }
            // "Di Stefano" and "Per Olsson" are names, but "di Mario Rossi" and a lone "Por" are not.
            let words = extracting(rest).wordCount
            if isByline {
                let isNameToo = lead.count == 2 || lead.equals("per")
                if words == 0 || !isNameToo || (words > 1 && first.isLowerASCII) { return rest }
            } else if words != 1, language.count == 2 || language[orZero: 2] == "-",
                Bytes(languages).firstIndex(of: language.prefix(2)) != nil
            {
                return rest
            }
        }
        return (isByline ? prefixLength(among: ["文/"]) ?? 0 : 0)..<count
    }

    /// 0xef begins a wide colon.
    @_lifetime(copy self)
    private func firstWord() -> Bytes { prefix { $0 != " " && $0 != ":" && $0 != 0xef } }

    /// Nil unless the word introduces a name. One that lists languages is ambiguous: it is also a name or an
    /// ordinary word.
    private var languagesAsLead: StaticString? {
        switch self {
        case "by", "author", "authors", "autor", "autora", "autore", "autorin", "auteur", "autrice",
            "författare",
            "forfatter", "yazar", "penulis", "Автор", "автор", "作者", "著者", "執筆者", "글쓴이", "بقلم", "מאת":
            ""
        case "von": "de"
        case "par": "fr"
        case "por": "es pt gl"
        case "di": "it"
        case "door": "nl"
        case "av": "sv no nb nn"
        case "af": "da"
        case "przez": "pl"
        case "oleh": "id ms"
        case "per": "ca"
        case "de": "ro"
        default: nil
        }
    }

    /// Whether the word may come before a lead.
    private var isParticiple: Bool {
        switch self {
        case "written", "posted", "published", "submitted", "started", "reviewed", "words", "story",
            "article",
            "post", "geschrieben", "verfasst", "écrit", "Écrit", "publié", "rédigé", "escrito", "publicado",
            "postado", "scritto", "pubblicato", "geschreven", "skrivet", "skrevet", "napisane", "ditulis",
            "scris":
            true
        default: false
        }
    }

    /// What follows the colon or space at a position; nil if the word goes on there.
    private func afterColon(at start: Int) -> Range<Int>? {
        var rest = dropFirst(start)
        let isWide = rest.take("：")
        guard isWide || rest.isEmpty || rest.first == " " || rest.first == ":" else { return nil }
        let fillers: StaticString = isWide ? " \0" : " :\0"
        rest = rest.drop { $0.isOne(of: fillers) }
        return count - rest.count..<count - rest.count + rest.trimmed(of: fillers).count
    }

    /// Cuts off what follows the names, such as a date or a job title.
    @_lifetime(copy self)
    private func withoutTrailer() -> Bytes {
        for at in indices.dropFirst() where self[at] == " " || self[at] >= 0xc0 {
            let isTrailer = dropFirst(at).hasPrefix(anyOf: [
                " | ", " - ", " – ", " — ", "·", "•", " » ", " on ", " updated", " posted", " published",
                " last updated", " / ", " reviewed", " edited by", " wrote", " says",
            ])
            if isTrailer { return prefix(at) }
        }
        guard PageDate(in: self) != nil else { return self }
        // The date starts at the last word from which it can still be read.
        return prefix(
            indices.dropFirst().last { self[$0 - 1] == " " && PageDate(in: dropFirst($0)) != nil } ?? 0)
    }
}
