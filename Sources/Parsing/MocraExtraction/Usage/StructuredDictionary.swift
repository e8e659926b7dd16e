import RawStructuredFieldValues

/// Reads a structured field dictionary (RFC 9651).
enum StructuredDictionary {
    /// The most commas and semicolons in a field. The parser's time grows with the square of their number.
    static let separatorsMax = 64

    /// The members whose value is a token. Nil if the text is not a dictionary, or is past the limit.
    static func tokens(in text: String) -> [String: String]? {
        guard text.utf8.count(where: ",;".utf8.contains) <= separatorsMax else { return nil }
        var parser = StructuredFieldValueParser(Array(text.utf8))
        guard let members = try? parser.parseDictionaryFieldValue() else { return nil }
        var tokens: [String: String] = [:]
        for case (let key, .item(let item)) in members {
            if case .token(let token) = item.rfc9651BareItem { tokens[key] = token }
        }
        return tokens
    }
}
