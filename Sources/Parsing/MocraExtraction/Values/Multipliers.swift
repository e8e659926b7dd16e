/// Reads the word that multiplies a number, as in `3 million`, `1.1k` and `12 duizend`.
enum Multipliers {
    /// The words of a language's compact numbers in CLDR.
    private struct Vocabulary: Sendable {
        struct Entry {
            /// 0 if the language's regions disagree.
            var exponent: Int
            /// False if the words may also be a unit.
            var isCertain: Bool
        }

        /// Keys are words joined by "_", in lower case if they have more than two letters.
        var following: [String: Entry] = [:]
        var preceding: Set<String> = []
        /// The certain words, which may be inflected or written together with the next word.
        var stems: [String] = []

        init(_ row: Set<String>) {
            for entry in row {
                let parts = entry.unicodeScalars.split { $0 == "=" || $0 == "~" }.map { String($0) }
                if entry.utf8.first == UInt8(ascii: "<") {
                    preceding.insert(String(parts[0].unicodeScalars.dropFirst()))
                    continue
                }
                let isCertain = entry.utf8.contains(UInt8(ascii: "="))
                following[parts[0]] = Entry(exponent: Int(parts[1]) ?? 0, isCertain: isCertain)
                if isCertain { stems.append(parts[0]) }
            }
        }
    }

    private static let phraseWordsMax = 3
    private static let vocabularies = CLDRTable.multipliers.rows.mapValues(Vocabulary.init)
    /// The longer words of all languages, since a page may declare the wrong one.
    private static let foreignWords = Set(vocabularies.values.flatMap(\.stems).filter { $0.utf8.count > 4 })

    /// Words that are read in any language, unless the page's gives them another value.
    private static let exponents = [
        "k": 3, "thousand": 3, "tsd": 3, "tausend": 3, "тыс": 3, "tys": 3, "千": 3, "万": 4, "萬": 4, "만": 4,
        "lakh": 5, "lakhs": 5, "million": 6, "millions": 6, "millionen": 6, "millones": 6, "mio": 6, "mln": 6,
        "млн": 6, "crore": 7, "crores": 7, "亿": 8, "億": 8, "억": 8, "billion": 9, "bn": 9, "mrd": 9, "млрд": 9,
    ]
    /// Multipliers after an amount of money. Elsewhere they may be units: kelvin, metres, bytes.
    private static let moneyExponents = ["k": 3, "m": 6, "b": 9]
    /// Abbreviations and stems that may multiply the number in any language.
    private static let doubtfulWord = TextPattern(
        literal:
            "^(?:(?:[kmb]|mi|mn|mil|mila|md|mds|mld|cr|lacs?|bin|rb|ribu|jt|juta|tn|tr|tis|тис"
            + "|mill|mia|[kmt](?:eur|usd|chf|sek|nok|dkk|gbp|kr)|ألف|लाख|tỷ)$"
            + "|[mb]il(?:l?i[oaóö]|l[oó]|[hjy])|mille|trill|hundred|dozen|thousand"
            + "|тысяч|милли[оа]|[百千万萬亿億兆천만억조])"
    )

    /// The power of ten that the words around a number stand for. Nil if that is unclear, since the number
    /// could then be read too small.
    static func exponent(before: String, after: String, in language: TextLanguage?) -> Int? {
        let vocabulary = language?.keys.compactMap { vocabularies[$0] }.first
        if let preceding = vocabulary?.preceding, !preceding.isEmpty,
            before.letterRuns.suffix(phraseWordsMax).contains(where: { preceding.contains(key([$0])) })
        {
            return nil
        }
        let rest = after.drop { $0 == " " || $0 == "+" }
        // A fraction or superscript after the digits, as in 1½, makes the number unclear.
        guard rest.first?.isLetter == true else { return rest.first?.isNumber == true ? nil : 0 }
        let words = rest.letterRuns[...]
        if rest[words[0].endIndex...].first?.isNumber == true { return 0 }
        let isAttached = after.first != " "
        let isPrice = isAttached && (before + after).contains(where: \.isCurrencySymbol)
        guard let found = leading(words, vocabulary, isPrice: isPrice) else { return nil }
        if found.exponent == 0 {
            // Other letters attached to a price, as in $1.2T.
            let isSuffix = before.last?.isCurrencySymbol == true && after.first?.isCased == true
            return isSuffix && words[0].count <= 2 ? nil : 0
        }
        // A second multiplier, as in "3 thousand million".
        let next = words.dropFirst(found.wordCount)
        guard let word = next.first, word.utf8.count > 2 else { return found.exponent }
        return leading(next, vocabulary, isPrice: false)?.exponent == 0 ? found.exponent : nil
    }

    /// The multiplier at the start of some words; 0 if there is none, and nil if that is unclear.
    private static func leading(_ words: ArraySlice<Substring>, _ vocabulary: Vocabulary?, isPrice: Bool)
        -> (exponent: Int, wordCount: Int)?
    {
        guard let word = words.first else { return (0, 0) }
        let name = word.lowercased().filter { !"円元원人件".contains($0) }
        let common = (isPrice ? moneyExponents[name] : nil) ?? (word == "K" ? nil : exponents[name])
        for count in (1...min(words.count, phraseWordsMax)).reversed() {
            guard let own = vocabulary?.following[key(words.prefix(count))] else { continue }
            // A German "Billion" is not an English one.
            let isClear = count == 1 && common != nil ? common == own.exponent : own.isCertain
            return isClear ? (own.exponent, count) : nil
        }
        if let common { return (common, 1) }
        let isDoubtful =
            foreignWords.contains(name) || doubtfulWord.firstMatch(in: name) != nil
            || vocabulary?.stems.contains { name.utf8.starts(with: $0.utf8) } == true
        return isDoubtful ? nil : (0, 0)
    }

    /// Case tells `G` from grams, and `mM` from millimetres.
    private static func key(_ words: some Sequence<Substring>) -> String {
        let phrase = words.joined(separator: "_")
        return phrase.unicodeScalars.count <= 2 ? phrase : phrase.lowercased()
    }
}

extension StringProtocol where SubSequence == Substring {
    /// The runs of letters. A run also ends where a script with case meets one without, as in `5k円`.
    var letterRuns: [Substring] {
        var words: [Substring] = []
        var rest = drop { !$0.isLetter }
        while let first = rest.first {
            let word = rest.prefix { $0.isLetter && $0.isCased == first.isCased }
            words.append(word)
            rest = rest[word.endIndex...].drop { !$0.isLetter }
        }
        return words
    }
}
